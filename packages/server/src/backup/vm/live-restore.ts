/** Live restore starts a VM immediately from a deduplicated backup and copies its disks while it runs. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { isDeduplicated, parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner } from '../../guests/core/guest-store.ts';
import { type Mirror, waitForBlockJobs } from '../../guests/qemu/copy/block-jobs.ts';
import { withQmp } from '../../guests/qemu/lifecycle/power.ts';
import { startVm } from '../../guests/qemu/lifecycle/start.ts';
import { imageNode } from '../../guests/qemu/qmp/block-graph.ts';
import { mustWaitFor } from '../../storage/waiting-for-space.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { RateLimit } from '../../util/rate-limit.ts';
import { type RestoreRequest, restoreAndCommit, withRestoreOptions } from '../restore/restore-guest.ts';
import { commitTemporaryGuest } from '../restore/temporary-guest.ts';
import { withOverlays } from './overlays.ts';
import type { NewDisk } from './restore-vm.ts';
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

/** Starts the VM and streams its disks from the backup. A file that is given by its path is restored as usual. */
export function restoreLive(
  services: GuestServices,
  request: RestoreRequest,
  task: TaskContext,
): Promise<void> {
  const { vmid } = request;
  return withRestoreOptions(services, request, task, (options) => {
    const { source, limit } = options;
    if (typeof source === 'string') return restoreAndCommit(services, vmStrategy, vmid, options, task);
    return withOverlays(services, vmid, { ...options, source }, task, async (restored, disks) => {
      // The VM cannot run without this process yet, so it is removed on failure.
      await commitTemporaryGuest(services, vmStrategy, vmid, restored, task);
      await startVm(services, vmid, {}, task);
      task.log(msg('backup.liveRestore')`the VM is running; its disks are restored meanwhile`);
      await streamDisks(services, vmid, disks, limit, task);
      // The VM no longer depends on the backup.
      task.keep();
    });
  });
}

async function streamDisks(
  services: GuestServices,
  vmid: number,
  disks: readonly NewDisk[],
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
    const mustWait = mustWaitFor(
      services.storage,
      disks.map(({ volid }) => parseVolumeId(volid).storage),
    );
    await waitForBlockJobs(qmp, jobs, ['concluded'], { signal: task.signal, onProgress, mustWait });
    for (const { job } of jobs) await qmp.execute('job-dismiss', { id: job });
  });
}
