/** Container-specific checks that run before core/destroy.ts removes a container. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { withoutUnfinishedRestore } from '../../core/config/unfinished-restore.ts';
import type { DestroyOptions } from '../../core/driver.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { assertGuestUnlocked, salvageGuest } from '../../core/guest-store.ts';
import { isRunning } from './process.ts';

/** Throws if the container cannot be removed. Runs before the task is created. */
export function assertContainerRemovable(
  services: GuestServices,
  vmid: number,
  { force }: DestroyOptions,
): void {
  const { file } = salvageGuest(services.store, 'lxc', services.settings.node, vmid);
  if (file.properties.protection === '1') {
    throw new RyokanError(
      'state',
      msg`[lxc.protected] can't remove CT ${vmid} - protection mode enabled. Turn off the option 'protection' first`,
    );
  }
  assertGuestUnlocked(withoutUnfinishedRestore(file.properties), 'lxc');
  if (!force && isRunning(services.paths, vmid)) {
    // Telmate's Terraform provider stops the container and retries only if the message ends like this.
    throw new RyokanError(
      'state',
      msg`[lxc.destroyRunning] unable to destroy CT ${vmid} - container is running`,
    );
  }
}
