/** English strings for the guest pages and wizards, loaded together with those pages. */
import { agent } from './en/agent.ts';
import { application } from './en/application.ts';
import { backups } from './en/backups.ts';
import { cloudinit } from './en/cloudinit.ts';
import { container } from './en/container.ts';
import { containerSwitches } from './en/container-switches.ts';
import { containerWizard } from './en/container-wizard.ts';
import { devices } from './en/devices.ts';
import { firewall } from './en/firewall.ts';
import { guestChecks } from './en/guest-checks.ts';
import { guestProtection } from './en/guest-protection.ts';
import { hardware } from './en/hardware.ts';
import { importing } from './en/import.ts';
import { launch } from './en/launch.ts';
import { mappings } from './en/mappings.ts';
import { missingDisks } from './en/missing-disks.ts';
import { powerJobs } from './en/power-jobs.ts';
import { reclaim } from './en/reclaim.ts';
import { snapshots } from './en/snapshots.ts';
import { stack } from './en/stack.ts';
import { templates } from './en/templates.ts';
import { wizard } from './en/wizard.ts';

export const enGuests = {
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
