/**
 * Backs up a running container without snapshots. Its files are first captured on the node, so that it is not
 * suspended while the backup waits for a network. Without space for that, only a local disk can receive it.
 */
import { statfs } from 'node:fs/promises';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../../guests/core/guest-services.ts';
import { containerCgroup } from '../../../guests/lxc/cgroup.ts';
import { mountOf } from '../../../guests/lxc/copy/fill-volume.ts';
import { stagePath } from '../../../guests/lxc/host-input.ts';
import { thawContainerUndo } from '../../../guests/lxc/lifecycle/freeze.ts';
import { isRunning, monitorProcess } from '../../../guests/lxc/lifecycle/process.ts';
import {
  type ContainerVolume,
  type MountArgsProvider,
  mountVolumes,
  unmountAll,
} from '../../../guests/lxc/volumes/task-mount.ts';
import type { VolumeOwner } from '../../../guests/lxc/volumes/volumes.ts';
import { readMounts } from '../../../host/mount-table.ts';
import { spareInodes } from '../../../storage/core/free-space-reserve.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { ArchiveContainerOptions, TreeSteps } from '../archive-options.ts';
import { withCopiedTree } from '../copied-tree.ts';
import {
  isOnNetwork,
  makeUsable,
  type ScratchFolder,
  scratchFolders,
  usableBytes,
  usableWithTrash,
} from './scratch-space.ts';
import { Spool, spoolMemoryBytes } from './spool.ts';
import { surveyTree } from './survey-tree.ts';

interface LiveContainer {
  readonly owner: VolumeOwner;
  /** Where the container's file systems are mounted. */
  readonly root: string;
  readonly options: ArchiveContainerOptions;
  readonly steps: TreeSteps;
  readonly task: TaskContext;
}

export async function readSuspended(
  owner: VolumeOwner,
  volumes: readonly ContainerVolume[],
  options: ArchiveContainerOptions,
  task: TaskContext,
  steps: TreeSteps,
): Promise<void> {
  const { services, vmid } = owner;
  try {
    const root = await mountVolumes(owner, volumes, task, mountLiveFileSystems(services, vmid));
    const live = { owner, root, options, steps, task };
    if (await (options.isShort ? archiveFromSpool(live) : archiveFromCopy(live))) return;
    if (options.targetFolder === undefined || (await isOnNetwork(options.targetFolder)))
      throw new RyokanError(
        'no-space',
        msg`[backup.noScratchSpace] the node has no space for a temporary copy of the files of CT ${vmid}, so the container would be suspended during the whole upload. Name a folder with --tmpdir, use --mode stop, or move the container to a storage with snapshots`,
      );
    task.log(
      msg`[backup.suspendedThroughout] the node has no space for a temporary copy of the files: the container is suspended until its backup is complete. To avoid this, name a folder with --tmpdir, or move the container to a storage with snapshots`,
    );
    await suspended(live, async () => {
      await steps.choose(root);
      await options.confirmChoice?.();
      await steps.spool(root, steps.output);
    });
  } finally {
    await unmountAll(services.paths, vmid);
  }
}

/** Returns false if there is not enough free space. */
async function archiveFromCopy(live: LiveContainer): Promise<boolean> {
  const { owner, root, options, steps, task } = live;
  const { filter, size, inodes } = await surveyTree({ root, ids: owner.ids, signal: task.signal }, options);
  const copyAndChoose = (lastPass: () => Promise<void>) =>
    suspended(live, () => lastPass().then(() => steps.choose(root)));
  const { services } = owner;
  const copyTo = async (place: string) => {
    const request = { root, place, filter, size, rate: options.limit.rate };
    await withCopiedTree(owner, request, task, copyAndChoose, async (copy) => {
      await unmountAll(services.paths, owner.vmid);
      await steps.archive({ root: copy.path, copy });
    });
    return true;
  };
  // The usual places get the copy whenever it fits, because compression may make the backup much smaller.
  const shares = ({ path, holdsBackup }: ScratchFolder) =>
    holdsBackup && path !== options.scratch && path !== services.paths.root ? 2 : 1;
  const fits = async (folder: ScratchFolder) =>
    (await usableBytes(folder)) >= size * shares(folder) && spareInodes(await statfs(folder.path)) >= inodes;
  const logTooSmall = ({ path: place }: ScratchFolder) =>
    task.log(
      msg`[backup.scratchTooSmall] '${place}' has too little free space for a temporary copy of the files (${readableSize(size)})`,
    );
  const tooSmall: ScratchFolder[] = [];
  for await (const folder of scratchFolders(services, options)) {
    if (await fits(folder)) return copyTo(folder.path);
    logTooSmall(folder);
    tooSmall.push(folder);
  }
  // The trash gives way only if no folder has the space otherwise.
  let total = spoolMemoryBytes;
  for (const folder of tooSmall) {
    await makeUsable(services, folder, size * shares(folder));
    if (await fits(folder)) return copyTo(folder.path);
    total += (await usableWithTrash(services, folder)) / shares(folder);
  }
  // Unlike a copy, a spool can span several file systems, and needs only one inode on each.
  return size <= total && archiveFromSpool(live);
}

/** Returns false, without having written to the destination, if there is not enough free space. */
async function archiveFromSpool(live: LiveContainer): Promise<boolean> {
  const { owner, root, options, steps, task } = live;
  const folders: ScratchFolder[] = [];
  for await (const folder of scratchFolders(owner.services, options)) folders.push(folder);
  // Another round is needed if a part of the last backup turns out to be unreadable.
  for (;;) {
    const spool = new Spool(folders, spoolMemoryBytes, (folder, bytes) =>
      makeUsable(owner.services, folder, bytes),
    );
    try {
      await suspended(live, () => steps.choose(root).then(() => steps.spool(root, spool)));
      if ((await options.confirmChoice?.()) === false) continue;
      await unmountAll(owner.services.paths, owner.vmid);
      for await (const bytes of spool.read()) {
        task.signal.throwIfAborted();
        await options.limit.throttle(bytes.length, task.signal);
        await steps.output.write(bytes);
        task.progress(Math.min(0.99, steps.output.taken / spool.taken), `CT ${owner.vmid}`);
      }
      return true;
    } catch (error) {
      if (spool.isFull && !task.signal.aborted) return false;
      throw error;
    } finally {
      await spool.close();
    }
  }
}

async function suspended(
  { owner: { services, vmid }, options: { hooks }, task }: LiveContainer,
  work: () => Promise<void>,
): Promise<void> {
  await hooks?.beforePause();
  const workAndAnnounce = () => work().then(() => hooks?.beforeResume());
  try {
    // The container may shut down during the first copy pass.
    await (isRunning(services.paths, vmid) ? whileFrozen(services, vmid, task, workAndAnnounce) : work());
  } finally {
    await hooks?.afterResume();
  }
}

async function whileFrozen(
  services: GuestServices,
  vmid: number,
  task: TaskContext,
  work: () => Promise<void>,
): Promise<void> {
  const cgroup = containerCgroup(vmid, services.settings.controlGroup);
  // The container is already suspended, so do not thaw it afterward.
  if (cgroup.frozen()) return work();
  task.undo(thawContainerUndo, { vmid });
  const begin = performance.now();
  try {
    await cgroup.freeze(task.signal);
    await work();
  } finally {
    cgroup.thaw();
  }
  task.log(
    msg`[backup.suspendedFor] the container was suspended for ${Math.round((performance.now() - begin) / 1000)} seconds`,
  );
}

/**
 * Mounts the same file system instances that the running container uses, so that the backup includes data
 * that has not been flushed to disk.
 */
function mountLiveFileSystems(services: GuestServices, vmid: number): MountArgsProvider {
  return async ({ key, value }, target) => {
    const monitor = monitorProcess(services.paths, vmid)?.pid;
    const mounts = monitor === undefined ? [] : await readMounts(monitor);
    const { format } = await services.storage.info(value.volume);
    if (format === 'subvol')
      return [...(await mountOf(format, await services.storage.path(value.volume), 'ro')), target];
    const live = mounts.find(({ point }) => point === stagePath(key));
    if (!live)
      throw new RyokanError(
        'state',
        msg`[backup.notMounted] '${key}' of the running container is not mounted`,
      );
    // The kernel refuses a second mount that would switch the file system between read-only and read-write.
    return ['-o', `${live.isReadOnlyFileSystem ? 'ro' : 'rw'},nodev,nosuid,noatime`, live.source, target];
  };
}
