/** Takes a container snapshot that captures all volumes at the same point in time. */

import type { TaskContext } from '../../../tasks/task.ts';
import type { GuestDisk } from '../../core/driver.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { driverOf } from '../../core/snapshots/operations.ts';
import { type SnapshotRequest, takeSnapshot } from '../../core/snapshots/snapshot.ts';
import { lxcDriver } from '../driver.ts';
import { withContainerFrozen } from './hold.ts';

export async function takeContainerSnapshot(
  services: GuestServices,
  vmid: number,
  request: SnapshotRequest,
  task: TaskContext,
): Promise<void> {
  await takeSnapshot(
    services,
    lxcDriver,
    vmid,
    request,
    async (disks, enter) => {
      await enter({});
      await withContainerFrozen(services, vmid, task, () => snapshotVolumes(services, disks, request.name));
    },
    task,
  );
}

/** Takes a storage-level snapshot of each volume, regardless of whether the container is running. */
export async function snapshotVolumes(
  services: GuestServices,
  disks: readonly GuestDisk[],
  snapshot: string,
): Promise<void> {
  for (const { volid } of disks) {
    const { driver, name } = await driverOf(services, volid);
    await driver.snapshotCreate(name, snapshot);
  }
}
