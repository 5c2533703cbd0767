/** Lets the user of a new VM log in over SSH with the cloud-init password, which most cloud images refuse. */
import { guestLock } from '../../guests/core/guest-lock.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { updateGuestConfigFile } from '../../guests/core/guest-store.ts';
import { recordCreationDefault } from '../../guests/core/identity.ts';
import type { TaskContext } from '../../tasks/task.ts';

/** Only for a random password. A clone of the VM does not inherit the setting. */
export function allowVmPasswordLogin(
  services: GuestServices,
  vmid: number,
  task: TaskContext,
): Promise<void> {
  return guestLock(services, 'qemu', vmid, task, () =>
    updateGuestConfigFile(services, vmid, task.user, (file) => {
      const properties = { ...file.properties };
      recordCreationDefault(properties, 'pwauth');
      return { ...file, properties };
    }),
  );
}
