/** The services that backups and restores depend on. */
import type { AccessControl } from '../../access/access-control.ts';
import type { Membership } from '../../cluster/membership.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import type { Tasks } from '../../tasks/tasks.ts';

export interface BackupServices extends GuestServices {
  readonly membership: Membership;
  readonly access: AccessControl;
  readonly tasks: Tasks;
}
