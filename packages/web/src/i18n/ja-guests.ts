/** Japanese strings for the guest pages and wizards, loaded together with those pages. */
import { agent } from './ja/agent.ts';
import { application } from './ja/application.ts';
import { backups } from './ja/backups.ts';
import { cloudinit } from './ja/cloudinit.ts';
import { container } from './ja/container.ts';
import { containerSwitches } from './ja/container-switches.ts';
import { containerWizard } from './ja/container-wizard.ts';
import { devices } from './ja/devices.ts';
import { firewall } from './ja/firewall.ts';
import { guestChecks } from './ja/guest-checks.ts';
import { guestProtection } from './ja/guest-protection.ts';
import { hardware } from './ja/hardware.ts';
import { importing } from './ja/import.ts';
import { launch } from './ja/launch.ts';
import { mappings } from './ja/mappings.ts';
import { missingDisks } from './ja/missing-disks.ts';
import { powerJobs } from './ja/power-jobs.ts';
import { reclaim } from './ja/reclaim.ts';
import { snapshots } from './ja/snapshots.ts';
import { stack } from './ja/stack.ts';
import { templates } from './ja/templates.ts';
import { wizard } from './ja/wizard.ts';

export const jaGuests = {
  ...agent,
  ...application,
  ...backups,
  ...cloudinit,
  ...container,
  ...containerSwitches,
  ...containerWizard,
  ...devices,
  ...firewall,
  ...guestProtection,
  ...guestChecks,
  ...hardware,
  ...importing,
  ...launch,
  ...mappings,
  ...missingDisks,
  ...powerJobs,
  ...reclaim,
  ...snapshots,
  ...stack,
  ...templates,
  ...wizard,
} as const;
