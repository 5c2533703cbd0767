/** Copies a volume that a running guest writes to. The Kubernetes CSI driver takes its snapshots this way. */
import { type CopyRequest, copyVolume } from '../../../storage/copy/local-copy.ts';
import { findVolumeUsers, isAttached } from '../../../storage/deletion/volume-users.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { GuestDriver } from '../driver.ts';
import { guestLock } from '../guest-lock.ts';
import type { GuestServices } from '../guest-services.ts';
import { assertLocalGuestUnlocked, salvageGuest } from '../guest-store.ts';

/**
 * Like `copyVolume`, but if a running guest of the driver's type writes to the source, that guest makes the copy at a
 * single point in time.
 */
export async function copyVolumeThroughWriter(
  services: GuestServices,
  driver: GuestDriver,
  request: CopyRequest,
  task: TaskContext,
): Promise<void> {
  const { liveCopy } = driver.volumes;
  const vmid = findWriter(services, driver, request.source)?.vmid;
  if (!liveCopy || vmid === undefined) return copyVolume(services, request, task);
  await guestLock(services, driver.type, vmid, task, async () => {
    // The guest may have stopped or given up the disk while this task waited for the lock.
    const writer = findWriter(services, driver, request.source);
    if (writer?.vmid !== vmid) return copyVolume(services, request, task);
    assertLocalGuestUnlocked(services, driver.type, vmid);
    await copyVolume(services, request, task, (volid) =>
      liveCopy.fill(services, vmid, writer.key, volid, task),
    );
  });
}

/**
 * Returns the running guest of this node that has the volume as a writable disk. Returns undefined if another guest has
 * it attached too, because the copy would miss the writes of that guest.
 */
function findWriter(
  services: GuestServices,
  { type, lifecycle, volumes }: GuestDriver,
  volid: string,
): { vmid: number; key: string } | undefined {
  const [user, other] = findVolumeUsers(services, volid).filter(
    (candidate) =>
      candidate.isSameVolume &&
      !candidate.isUncertain &&
      candidate.section === undefined &&
      isAttached(candidate),
  );
  if (other || user?.key === undefined || user.node !== services.settings.node) return undefined;
  const { vmid, key, node } = user;
  if (!lifecycle.isRunning(services.paths, vmid)) return undefined;
  const text = salvageGuest(services.store, type, node, vmid).file.properties[key] ?? '';
  return volumes.liveCopy?.isWritable(key, text) ? { vmid, key } : undefined;
}
