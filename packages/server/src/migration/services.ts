/** The services that the daemon needs to check and start a migration. */
import type { Membership } from '../cluster/membership.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import type { Tasks } from '../tasks/tasks.ts';

export interface MigrationServices extends GuestServices {
  readonly membership: Membership;
  readonly tasks: Tasks;
}
