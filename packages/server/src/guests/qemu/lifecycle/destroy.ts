/** VM-specific checks that run before core/destroy.ts removes a VM. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { withoutUnfinishedRestore } from '../../core/config/unfinished-restore.ts';
import type { DestroyOptions } from '../../core/driver.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { assertGuestUnlocked, salvageGuest } from '../../core/guest-store.ts';
import { isRunning } from './process.ts';

/** Throws if the VM cannot be destroyed. Runs before the task is created. */
export function assertVmRemovable(
  services: GuestServices,
  vmid: number,
  { skiplock, force }: DestroyOptions,
): void {
  const { file } = salvageGuest(services.store, 'qemu', services.settings.node, vmid);
  if (file.properties.protection === '1') {
    throw new RyokanError(
      'state',
      msg`[qemu.protected] can't remove VM ${vmid} - protection mode enabled: switch the protection option off first`,
    );
  }
  // As in Proxmox VE, a hibernated VM can be removed. Only root could unlock it, and a start may be impossible.
  if (!skiplock && file.properties.lock !== 'suspended')
    assertGuestUnlocked(withoutUnfinishedRestore(file.properties));
  if (!force && isRunning(services.paths, vmid))
    throw new RyokanError(
      'state',
      msg`[qemu.destroyRunning] VM ${vmid} is running - destroy failed: stop it first`,
    );
}
