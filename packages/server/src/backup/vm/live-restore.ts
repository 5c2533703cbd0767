/**
 * Live restore starts a VM immediately from a deduplicated backup and copies its disks while it runs. The disks hold
 * the only copy of what the guest writes meanwhile, so a failed live restore keeps the VM and can be resumed.
 */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { isDeduplicated, parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { addToPool } from '../../access/pools.ts';
import type { GuestDisk } from '../../guests/core/driver.ts';
import { guestLock } from '../../guests/core/guest-lock.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner, readGuest } from '../../guests/core/guest-store.ts';
import { type Mirror, waitForBlockJobs } from '../../guests/qemu/copy/block-jobs.ts';
import { withQmp } from '../../guests/qemu/lifecycle/power.ts';
import { assertVmStartable, startVm } from '../../guests/qemu/lifecycle/start.ts';
import { imageNode } from '../../guests/qemu/qmp/block-graph.ts';
import { mustWaitFor } from '../../storage/waiting-for-space.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { RateLimit } from '../../util/rate-limit.ts';
import { backupState, updateBackupState } from '../guest-state.ts';
import { configToRestore } from '../restore/preflight.ts';
import { volumesIn } from '../restore/replaced-volumes.ts';
import {
  commitRestore,
  type RestoreRequest,
  restoreAndCommit,
  restoreGuest,
  withRestoreOptions,
} from '../restore/restore-guest.ts';
import { withBackup, withStoredBackup } from '../restore/source.ts';
import { whileServed, withOverlays } from './overlays.ts';
import { stopLiveRestore, stopLiveRestoreUndo } from './stop-live-restore.ts';
import { disksDigest } from './stored-disks.ts';
import { vmStrategy } from './strategy.ts';

/**
 * Throws if a live restore is not possible. The VM runs before the restore is complete, so the backup must support
 * random access and cannot replace an existing guest. `archive` is a path or a volume ID.
 */
export function assertLiveRestorable({ store }: GuestServices, vmid: number, archive: string): void {
  if (!isDeduplicated(archive)) {
    throw new RyokanError(
      'unsupported',
      msg(
        'backup.notLive',
      )`live-restore requires a deduplicated backup. Restore this archive without it, or set 'deduplicate' on the storage for the next backups`,
    );
  }
  if (!guestOwner(store, vmid)) return;
  throw new RyokanError(
    'parameter',
    msg('backup.liveReplaces')`live-restore makes a new VM. Choose a VMID that is not in use`,
  );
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
  const { liveRestore } = backupState(store, vmid);
  if (!liveRestore || guestOwner(store, vmid)?.node !== settings.node || !isDeduplicated(archive))
    return false;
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
  const { vmid, archive } = request;
  if (canResumeLiveRestore(services, vmid, archive)) return resumeLiveRestore(services, request, task);
  const { template } = await withBackup(services.storage, archive, async (source) => ({
    ...(await configToRestore(source, 'qemu', task.signal)),
    ...request.changes,
  }));
  if (template === '1') return restoreGuest(services, request, task);
  await withRestoreOptions(services, request, task, (options) => {
    const { source, limit } = options;
    if (typeof source === 'string') return restoreAndCommit(services, vmStrategy, vmid, options, task);
    return withOverlays(services, vmid, { ...options, source }, task, async (restored, disks) => {
      await commitRestore(services, vmStrategy, vmid, restored, {}, task);
      const volumes = disks.map(({ volid }) => volid);
      await updateBackupState(services.store, vmid, {
        liveRestore: { archive, digest: disksDigest(source), volumes },
      });
      // The VM is kept even if the rest fails, and a pool user needs access to resume or delete it.
      if (pool !== undefined) await addToPool(services.store, pool, vmid, task.user);
      await runFromBackup(services, request, limit, task);
    });
  });
}

function resumeLiveRestore(
  services: GuestServices,
  request: RestoreRequest,
  task: TaskContext,
): Promise<void> {
  const { vmid, archive } = request;
  return withStoredBackup(services.storage, archive, (source) =>
    guestLock(services, 'qemu', vmid, task, async () => {
      // The task that held the lock may have completed the restore.
      const { liveRestore } = backupState(services.store, vmid);
      if (!liveRestore || !canResumeLiveRestore(services, vmid, archive)) return;
      if (liveRestore.digest !== disksDigest(source))
        throw new RyokanError(
          'parameter',
          msg(
            'backup.liveOtherBackup',
          )`'${archive}' has other data or another encryption key than the backup from which the live restore of VM ${vmid} started. Resume from '${liveRestore.archive}' or an identical copy`,
        );
      assertVmStartable(services, vmid, false);
      const limit = new RateLimit(request.limitFor(storagesOf(overlaysOf(services, vmid))));
      await whileServed(services, vmid, source, () => runFromBackup(services, request, limit, task));
    }),
  );
}

/** Returns the disks that are still backed by the backup. */
function overlaysOf({ store, settings }: GuestServices, vmid: number): GuestDisk[] {
  const { properties } = readGuest(store, 'qemu', settings.node, vmid).file;
  const volumes = backupState(store, vmid).liveRestore?.volumes ?? [];
  return volumesIn(vmStrategy.driver, properties).filter(({ volid }) => volumes.includes(volid));
}

const isDetached = ({ key }: GuestDisk) => key.startsWith('unused');

const storagesOf = (disks: readonly GuestDisk[]) => disks.map(({ volid }) => parseVolumeId(volid).storage);

/** The caller must hold the guest lock and serve the backup. */
async function runFromBackup(
  services: GuestServices,
  { vmid, archive }: RestoreRequest,
  limit: RateLimit,
  task: TaskContext,
): Promise<void> {
  task.log(
    msg(
      'backup.liveResumeHint',
    )`if this task does not complete, VM ${vmid} is stopped and keeps the data that it has written. Keep the backup, and resume with: qmrestore ${archive} ${vmid} --live-restore 1`,
  );
  try {
    await startVm(services, vmid, {}, task);
    // Replace the undo steps of the start, which would kill QEMU before it has flushed the guest's writes.
    task.keep();
    task.undo(stopLiveRestoreUndo, { vmid });
    task.log(msg('backup.liveRestore')`the VM is running; its disks are restored meanwhile`);
    const disks = overlaysOf(services, vmid).filter((disk) => !isDetached(disk));
    await streamDisks(services, vmid, disks, limit, task);
  } catch (cause) {
    // Stop QEMU while the backup is still being served, so that the guest does not see more read errors.
    await stopLiveRestore(services, vmid, task);
    task.signal.throwIfAborted();
    throw new RyokanError(
      'failed',
      msg(
        'backup.liveRestoreFailed',
      )`The live restore is incomplete: ${textOf(cause)}. VM ${vmid} is stopped and keeps the data that it has written. Resume with: qmrestore ${archive} ${vmid} --live-restore 1`,
      { cause },
    );
  }
  task.keep();
  // A disk that was detached after an earlier failure can still be completed once it is attached again.
  const volumes = overlaysOf(services, vmid)
    .filter(isDetached)
    .map(({ volid }) => volid);
  const { liveRestore } = backupState(services.store, vmid);
  await updateBackupState(services.store, vmid, {
    liveRestore: liveRestore && volumes.length > 0 ? { ...liveRestore, archive, volumes } : undefined,
  });
}

/** A flush can take a long time on slow storage. */
const flushTimeoutMs = 600_000;

async function streamDisks(
  services: GuestServices,
  vmid: number,
  disks: readonly GuestDisk[],
  { rate }: RateLimit,
  task: TaskContext,
): Promise<void> {
  await withQmp(services, vmid, async (qmp) => {
    const speed = rate === undefined ? {} : { speed: Math.ceil(rate / disks.length) };
    const jobs: Mirror[] = [];
    for (const { key } of disks) {
      const job = `restore-${key}`;
      const { name: device } = await imageNode(qmp, key);
      await qmp.execute('block-stream', { 'job-id': job, device, 'auto-dismiss': false, ...speed });
      jobs.push({ job, nodes: [] });
    }
    const onProgress = (fraction: number) => task.progress(fraction, msg('task.restoring')`restoring`);
    const mustWait = mustWaitFor(services.storage, storagesOf(disks));
    await waitForBlockJobs(qmp, jobs, ['concluded'], { signal: task.signal, onProgress, mustWait });
    for (const { job } of jobs) await qmp.execute('job-dismiss', { id: job });
    // The job removes the backing file from the image, but leaves the tables that map the copied clusters in QEMU's
    // cache. Until they are flushed, a crash would turn the restored data into zeros. QMP has no flush command.
    for (const { key } of disks) {
      const { name } = await imageNode(qmp, key);
      await qmp.execute(
        'human-monitor-command',
        { 'command-line': `qemu-io ${name} flush` },
        { timeout: flushTimeoutMs },
      );
    }
  });
}
