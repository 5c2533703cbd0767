/** Copies a volume that a running VM writes to. The Kubernetes CSI driver takes its snapshots this way. */
import { qemuDriveKeys } from '@ryokan/api/schema/qemu-config.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { type CopyRequest, copyVolume } from '../../../storage/copy.ts';
import { findVolumeUsers, isAttached } from '../../../storage/deletion/volume-users.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { guestLock } from '../../core/guest-lock.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { assertLocalGuestUnlocked, salvageGuest } from '../../core/guest-store.ts';
import { isCdrom, salvageDrive } from '../drive-value.ts';
import { isRunning } from '../lifecycle/process.ts';
import { copyLive } from './live-clone.ts';

/** Like `copyVolume`, but lets the QEMU that writes to the source make the copy, at a single point in time. */
export async function copyVolumeThroughWriter(
  services: GuestServices,
  request: CopyRequest,
  task: TaskContext,
): Promise<void> {
  const vmid = findWriter(services, request.source)?.vmid;
  if (vmid === undefined) return copyVolume(services, request, task);
  await guestLock(services, 'qemu', vmid, task, async () => {
    // The VM may have stopped or given up the disk while this task waited for the lock.
    const writer = findWriter(services, request.source);
    if (writer?.vmid !== vmid) return copyVolume(services, request, task);
    assertLocalGuestUnlocked(services, 'qemu', vmid);
    await copyVolume(services, request, task, async (volid) => {
      const plan = { key: writer.key, storage: parseVolumeId(volid).storage };
      const { size } = await services.storage.info(volid);
      await copyLive(services, vmid, [{ plan, target: { volid, size } }], undefined, task);
    });
  });
}

/**
 * Returns the running VM of this node that has the volume as a writable disk. Returns undefined if another guest has
 * it attached too, because a mirror would miss the writes of that guest.
 */
function findWriter(services: GuestServices, volid: string): { vmid: number; key: string } | undefined {
  const { store, paths, settings } = services;
  const [user, other] = findVolumeUsers(services, volid).filter(
    (candidate) => candidate.isSameVolume && candidate.section === undefined && isAttached(candidate),
  );
  const key = qemuDriveKeys.find((candidate) => candidate === user?.key);
  if (!user || other || !key || user.node !== settings.node || !isRunning(paths, user.vmid)) return undefined;
  const drive = salvageDrive(
    key,
    salvageGuest(store, 'qemu', user.node, user.vmid).file.properties[key] ?? '',
  );
  return !drive || isCdrom(drive) || drive.ro || drive.snapshot ? undefined : { vmid: user.vmid, key };
}
