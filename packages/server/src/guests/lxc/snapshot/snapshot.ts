/** Takes a container snapshot that captures all volumes at the same point in time. */

import type { TaskContext } from '../../../tasks/task.ts';
import type { GuestDisk, PendingSnapshot, SnapshotRequest } from '../../core/driver.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { driverOf } from '../../core/snapshots/operations.ts';
import { withContainerFrozen } from './hold.ts';

export async function takeContainerSnapshot(
  services: GuestServices,
  vmid: number,
  request: SnapshotRequest,
  { disks, enter }: PendingSnapshot,
  task: TaskContext,
): Promise<void> {
  await enter({});
  await withContainerFrozen(services, vmid, task, () => snapshotVolumes(services, disks, request.name));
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
