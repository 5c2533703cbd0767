/**
 * Live restore starts a VM immediately from a deduplicated backup. The new disks are empty overlays backed by
 * the backup, which this process serves over NBD. QEMU reads from the backup any block that is not in the
 * overlay yet.
 */
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { isDeduplicated, parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { type Mirror, waitForBlockJobs } from '../../guests/qemu/copy/block-jobs.ts';
import { withQmp } from '../../guests/qemu/lifecycle/power.ts';
import { startVm } from '../../guests/qemu/lifecycle/start.ts';
import { imageNode } from '../../guests/qemu/qmp/block-graph.ts';
import { run } from '../../host/process/exec.ts';
import type { StoredBackup } from '../../storage/datastore/datastore.ts';
import type { StoredDisk } from '../../storage/datastore/stored-disk.ts';
import { NbdServer } from '../../storage/nbd/server.ts';
import { mustWaitFor } from '../../storage/waiting-for-space.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { diskIn, disksIn } from '../restore/source.ts';
import { dropGuestUndo } from '../restore/temporary-guest.ts';
import { type NewDisk, type RestoreVmOptions, restoreVm } from './restore-vm.ts';

/** Throws unless the backup supports live restore. `archive` is a path or a volume ID. */
export function assertLiveRestorable(archive: string): void {
  if (isDeduplicated(archive)) return;
  throw new RyokanError(
    'unsupported',
    msg(
      'backup.notLive',
    )`live-restore requires a deduplicated backup. Restore this archive without it, or set 'deduplicate' on the storage for the next backups`,
  );
}

export interface LiveRestoreOptions extends Omit<RestoreVmOptions, 'layOver'> {
  readonly source: StoredBackup;
}

/**
 * Creates the VM with overlays on its backup and runs `work` while the backup is being served. The caller
 * must hold the guest lock.
 */
export async function withOverlaidGuest(
  services: GuestServices,
  vmid: number,
  options: LiveRestoreOptions,
  task: TaskContext,
  work: (disks: readonly NewDisk[]) => Promise<void>,
): Promise<void> {
  const { source } = options;
  const served = new Map<string, StoredDisk>();
  for (const device of disksIn(source).keys()) served.set(device, await diskIn(source, device));
  // Create the socket next to the VM's own sockets, where its QEMU process is allowed to access it.
  const socket = join(services.paths.qemuRun, `${vmid}.restore`);
  const server = await NbdServer.listen(socket, served);
  try {
    const disks: NewDisk[] = [];
    const layOver = async (disk: NewDisk) => {
      const image = await services.storage.path(disk.volid);
      const nbd = { driver: 'nbd', export: disk.device, server: { type: 'unix', path: socket } };
      const backing = `json:${JSON.stringify({ driver: 'raw', file: nbd })}`;
      await run('qemu-img', ['rebase', '-u', '-f', 'qcow2', '-F', 'raw', '-b', backing, image]);
      disks.push(disk);
    };
    await restoreVm(services, vmid, { ...options, layOver }, task);
    // The config has been committed, but the VM cannot run without this process, so remove it on failure.
    task.undo(dropGuestUndo, { vmid });
    await work(disks);
  } finally {
    server.close();
  }
}

/** Starts the VM and streams its disks from the backup while it runs. */
export async function restoreLive(
  services: GuestServices,
  vmid: number,
  options: LiveRestoreOptions,
  task: TaskContext,
): Promise<void> {
  await withOverlaidGuest(services, vmid, options, task, async (disks) => {
    await startVm(services, vmid, {}, task);
    task.log(msg('backup.liveRestore')`the VM is running; its disks are restored meanwhile`);
    await withQmp(services, vmid, async (qmp) => {
      const { rate } = options.limit;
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
    // The VM no longer depends on the backup.
    task.keep();
  });
}
