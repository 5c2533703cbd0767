/** Gives the clone of a container template the user's login and its own SSH host keys. */
import { guestLock } from '../../guests/core/guest-lock.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { readGuest } from '../../guests/core/guest-store.ts';
import { resetIdentity } from '../../guests/lxc/copy/clone.ts';
import type { TaskContext } from '../../tasks/task.ts';

export function setContainerLogin(
  services: GuestServices,
  vmid: number,
  login: { readonly sshKeys: string | undefined; readonly password: string | undefined },
  task: TaskContext,
): Promise<void> {
  return guestLock(services, 'lxc', vmid, task, () => {
    const { properties } = readGuest(services.store, 'lxc', services.settings.node, vmid).file;
    return resetIdentity(services, vmid, properties, task, { ...login, origin: 'new' });
  });
}
