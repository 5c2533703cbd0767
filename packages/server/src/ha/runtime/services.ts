/** The services that the HA manager and agent depend on in a real cluster. */
import type { Membership } from '../../cluster/membership.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import type { NodeSettings } from '../../host/node-settings.ts';
import type { Tasks } from '../../tasks/tasks.ts';

export interface HaRuntimeServices extends GuestServices {
  readonly settings: NodeSettings;
  readonly membership: Membership;
  readonly tasks: Tasks;
}
