/**
 * Live restore starts a VM immediately from a deduplicated backup and copies its disks while it runs. The disks hold
 * the only copy of what the guest writes meanwhile, so a failed live restore keeps the VM and can be resumed.
 */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { isDeduplicated, parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { addToPool } from '../../../access/pools.ts';
import type { ConfigProperties } from '../../../guests/core/config/config-file.ts';
import type { GuestDisk } from '../../../guests/core/driver.ts';
import { type GuestLock, guestLock } from '../../../guests/core/guest-lock.ts';
import type { GuestServices } from '../../../guests/core/guest-services.ts';
import { guestOwner, lockOf, readGuest } from '../../../guests/core/guest-store.ts';
import { withQmp } from '../../../guests/qemu/lifecycle/power.ts';
import { assertVmStartable, startVm } from '../../../guests/qemu/lifecycle/start.ts';
import { mustWaitFor } from '../../../storage/copy/waiting-for-space.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { RateLimit } from '../../../util/rate-limit.ts';
import { restoreRecords, updateBackupState } from '../../core/guest-state.ts';
import { volumesIn } from '../../core/replaced-volumes.ts';
import { withBackup, withStoredBackup } from '../../core/source.ts';
import type { RestorePlan } from '../../core/strategy.ts';
import { convertOverlays } from '../../vm/convert-overlays.ts';
import { whileServed, withOverlays } from '../../vm/overlays.ts';
import { stateDiskKeys } from '../../vm/restore-vm.ts';
import { stopLiveRestore, stopLiveRestoreUndo } from '../../vm/stop-live-restore.ts';
import { disksDigest } from '../../vm/stored-disks.ts';
import { vmStrategy } from '../../vm/strategy.ts';
import { streamDisks } from '../../vm/stream-disks.ts';
import { configToRestore } from '../preflight.ts';
import { settleLiveRestores } from '../replaced-guest.ts';
import { commitRestore, restoreAndCommit, restoreGuest, withRestoreOptions } from '../restore-guest.ts';
import type { RestoreRequest } from '../restore-request.ts';
import { findShortage } from '../target-space.ts';

/**
 * Throws if a live restore is not possible. The VM runs before the restore is complete, so the backup must support
 * random access. `archive` is a path or a volume ID.
 */
export function assertLiveRestorable(archive: string): void {
  if (!isDeduplicated(archive)) {
    throw new RyokanError(
      'unsupported',
      msg`[backup.notLive] live-restore requires a deduplicated backup. Restore this archive without it, or set 'deduplicate' on the storage for the next backups`,
    );
  }
}

/**
 * Returns whether the VM has an unfinished live restore of a backup with this name, on any storage. The task compares
 * the content before it resumes.
 */
export function canResumeLiveRestore(
  { store, settings }: GuestServices,
  vmid: number,
  archive: string,
): boolean {
  const { liveRestore } = restoreRecords(store, vmid);
  if (!liveRestore || guestOwner(store, vmid)?.node !== settings.node || !isDeduplicated(archive))
    return false;
  // The restore that has reserved the VMID has not created the VM yet.
  if (lockOf({ store, settings }, vmid) === 'create') return false;
  // The record also remains if the user has removed the incomplete disks, or a crash came before they were attached.
  if (liveRestore.volumes.length > 0 && overlaysOf({ store, settings }, vmid).length === 0) return false;
  return parseVolumeId(liveRestore.archive).name === parseVolumeId(archive).name;
}

/**
 * Starts the VM and streams its disks from the backup. A file that is given by its path is restored as usual, and so
 * is a template, which cannot run.
 */
export async function restoreLive(
  services: GuestServices,
  request: RestoreRequest,
  pool: string | undefined,
  task: TaskContext,
): Promise<void> {
  const { vmid, archive, limitFor } = request;
  const streamed = canResumeLiveRestore(services, vmid, archive)
    ? await resumeLiveRestore(services, request, task)
    : await beginLiveRestore(services, request, pool, task);
  await settleLiveRestores(services, task, [vmid]);
  await convertOverlays(services, vmid, streamed, limitFor, task);
}

async function beginLiveRestore(
  services: GuestServices,
  request: RestoreRequest,
  pool: string | undefined,
  task: TaskContext,
): Promise<GuestDisk[]> {
  const { vmid, archive } = request;
  const properties = await withBackup(services.storage, archive, async (source) => ({
    ...(await configToRestore(source, 'qemu', task.signal)),
    ...request.changes,
  }));
  if (properties.template === '1') {
    await restoreGuest(services, request, task);
    return [];
  }
  if (!(await canRunFromBackup(services, request, properties, task))) {
    await restoreGuest(services, request, task);
    if (pool !== undefined) await addToPool(services.store, pool, vmid, task.user);
    await guestLock(services, 'qemu', vmid, task, (lock) => startVm(services, lock, {}, task));
    return [];
  }
  // Overlays start empty, so a lack of space would only show once the storage is full and the VM has been replaced.
  const assertFits = async (plan: RestorePlan) => {
    if (lockOf(services, vmid) === 'create') return;
    const shortage = await findShortage(services.storage, (await plan.estimate?.()) ?? []);
    if (shortage) throw shortage;
  };
  let streamed: GuestDisk[] = [];
  await withRestoreOptions(services, request, task, (options, lock) => {
    const { source, limit, beforeAllocate = assertFits } = options;
    if (typeof source === 'string') return restoreAndCommit(services, vmStrategy, vmid, options, task);
    const overlayOptions = { ...options, source, beforeAllocate };
    return withOverlays(services, vmid, overlayOptions, task, async (restored, disks) => {
      // The record comes first, so that no crash leaves a VM whose incomplete disks pass for complete ones.
      const volumes = disks.map(({ volid }) => volid);
      await updateBackupState(services.store, vmid, {
        liveRestore: { archive, digest: disksDigest(source), volumes },
      });
      await commitRestore(services, vmStrategy, vmid, restored, { ...options, isLive: true }, task).catch(
        async (error: unknown) => {
          if (overlaysOf(services, vmid).length === 0)
            await updateBackupState(services.store, vmid, { liveRestore: undefined });
          throw error;
        },
      );
      // The VM is kept even if the rest fails, and a pool user needs access to resume or delete it.
      if (pool !== undefined) await addToPool(services.store, pool, vmid, task.user);
      streamed = await runFromBackup(services, lock, request, limit, task);
    });
  });
  return streamed;
}

/** Returns false and logs the reason if the VM can only start after an ordinary restore. */
async function canRunFromBackup(
  services: GuestServices,
  { vmid, storage }: RestoreRequest,
  properties: ConfigProperties,
  task: TaskContext,
): Promise<boolean> {
  if (overlaysOf(services, vmid).length > 0) {
    task.log(
      msg`[backup.liveAfterOther] VM ${vmid} starts after the restore, because its present disks still depend on another backup`,
    );
    return false;
  }
  const disks = vmStrategy.writer
    .coverage(properties)
    .included.filter(({ key }) => !stateDiskKeys.includes(key));
  for (const id of storage === undefined ? storagesOf(disks) : [storage]) {
    if ((await services.storage.driver(id)).capabilities.imageFormats.includes('qcow2')) continue;
    task.log(
      msg`[backup.liveAfterRestore] VM ${vmid} starts after the restore, because running from a backup needs qcow2 images, which storage '${id}' does not support`,
    );
    return false;
  }
  return true;
}

function resumeLiveRestore(
  services: GuestServices,
  request: RestoreRequest,
  task: TaskContext,
): Promise<GuestDisk[]> {
  const { vmid, archive } = request;
  return withStoredBackup(services.storage, archive, (source) =>
    guestLock(services, 'qemu', vmid, task, async (lock) => {
      // The task that held the lock may have completed the restore.
      const { liveRestore } = restoreRecords(services.store, vmid);
      if (!liveRestore || !canResumeLiveRestore(services, vmid, archive)) return [];
      if (liveRestore.digest !== disksDigest(source))
        throw new RyokanError(
          'parameter',
          msg`[backup.liveOtherBackup] '${archive}' has other data or another encryption key than the backup from which the live restore of VM ${vmid} started. Resume from '${liveRestore.archive}' or an identical copy`,
        );
      assertVmStartable(services, vmid, false);
      const limit = new RateLimit(request.limitFor(storagesOf(overlaysOf(services, vmid))));
      return whileServed(services, vmid, source, () => runFromBackup(services, lock, request, limit, task));
    }),
  );
}

/** Returns the disks that are still backed by the backup. */
function overlaysOf(
  { store, settings }: Pick<GuestServices, 'store' | 'settings'>,
  vmid: number,
): GuestDisk[] {
  const { properties } = readGuest(store, 'qemu', settings.node, vmid).file;
  const volumes = restoreRecords(store, vmid).liveRestore?.volumes ?? [];
  return volumesIn(vmStrategy.driver, properties).filter(({ volid }) => volumes.includes(volid));
}

const isDetached = ({ key }: GuestDisk) => key.startsWith('unused');

const storagesOf = (disks: readonly GuestDisk[]) => disks.map(({ volid }) => parseVolumeId(volid).storage);

/** Returns the disks that no longer depend on the backup. The caller must serve the backup. */
async function runFromBackup(
  services: GuestServices,
  lock: GuestLock,
  { vmid, archive }: RestoreRequest,
  limit: RateLimit,
  task: TaskContext,
): Promise<GuestDisk[]> {
  task.log(
    msg`[backup.liveResumeHint] if this task does not complete, VM ${vmid} is stopped and keeps the data that it has written. Keep the backup, and resume with: qmrestore ${archive} ${vmid} --live-restore 1`,
  );
  const disks = overlaysOf(services, vmid).filter((disk) => !isDetached(disk));
  try {
    await startVm(services, lock, {}, task);
    // Replace the undo steps of the start, which would kill QEMU before it has flushed the guest's writes.
    task.keep({ name: stopLiveRestoreUndo, args: { vmid } });
    task.log(msg`[backup.liveRestore] the VM is running; its disks are restored meanwhile`);
    const keys = disks.map(({ key }) => key);
    await withQmp(services, vmid, (qmp) =>
      streamDisks(qmp, keys, limit.rate, {
        signal: task.signal,
        onProgress: (fraction) => task.progress(fraction, msg`[task.restoring] restoring`),
        mustWait: mustWaitFor(services.storage, storagesOf(disks)),
      }),
    );
  } catch (cause) {
    // Stop QEMU while the backup is still being served, so that the guest does not see more read errors.
    await stopLiveRestore(services, vmid, task);
    task.signal.throwIfAborted();
    throw new RyokanError(
      'failed',
      msg`[backup.liveRestoreFailed] the live restore is incomplete: ${textOf(cause)}. VM ${vmid} is stopped and keeps the data that it has written. Resume with: qmrestore ${archive} ${vmid} --live-restore 1`,
      { cause },
    );
  }
  task.keep();
  // A disk that was detached after an earlier failure can still be completed once it is attached again.
  const volumes = overlaysOf(services, vmid)
    .filter(isDetached)
    .map(({ volid }) => volid);
  const { liveRestore } = restoreRecords(services.store, vmid);
  await updateBackupState(services.store, vmid, {
    liveRestore: liveRestore && volumes.length > 0 ? { ...liveRestore, archive, volumes } : undefined,
  });
  return disks;
}
