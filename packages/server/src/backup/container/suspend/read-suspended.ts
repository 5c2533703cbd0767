/**
 * Backs up a running container without snapshots. Its files are first captured on the node, so that it is not
 * suspended while the backup waits for a network. Without space for that, only a local disk can receive it.
 */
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
import type { TaskContext } from '../../../tasks/task.ts';
import type { ArchiveContainerOptions, TreeSteps } from '../archive-options.ts';
import { CompressedSpool } from './compressed-spool.ts';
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
import { TwoPasses } from './two-passes.ts';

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
    if (await (options.isShort ? archiveFromSpool(live) : archiveInTwoPasses(live))) return;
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

/** Returns false, without having written to the destination, if there is not enough free space. */
async function archiveInTwoPasses(live: LiveContainer): Promise<boolean> {
  const { owner, root, options, steps, task } = live;
  const tree = { root, ids: owner.ids, signal: task.signal };
  const survey = await surveyTree(tree, options);
  const folders = await foldersFor(live, survey.size);
  if (!folders) return false;
  if (survey.hasLongPath) return archiveFromSpool(live);
  const passes = new TwoPasses(tree, survey, (spool, listed) => steps.spool(root, spool, listed));
  const [all, changed] = [newSpool(live, folders), newSpool(live, folders)];
  const copy = new CompressedSpool(all);
  try {
    task.log(msg`[backup.copiesFiles] copying the files of the running container to '${folders[0].path}'`);
    await passes.readRunning(copy, async (bytes) => {
      await options.limit.throttle(bytes, task.signal);
      task.progress(Math.min(1, copy.taken / (survey.size || 1)) / 2, `CT ${owner.vmid}`);
    });
    await copy.finish();
    await suspended(live, async () => {
      await steps.choose(root);
      await passes.readChanges(changed, await steps.chosenPaths());
    });
    await options.confirmChoice?.();
    await writeOut(live, passes.merge(copy.read(), changed.read()), passes.mergedBytes, 0.5);
    return true;
  } catch (error) {
    if (task.signal.aborted || !(all.isFull || changed.isFull)) throw error;
  } finally {
    await copy.close();
    await changed.close();
  }
  // The space may still suffice for one version of each file.
  return changed.isFull && archiveFromSpool(live);
}

/** Returns the folders in the order in which to fill them, or undefined if together they cannot hold `size` bytes. */
async function foldersFor(
  { owner: { services }, options, task }: LiveContainer,
  size: number,
): Promise<readonly [ScratchFolder, ...ScratchFolder[]] | undefined> {
  // The usual places get the copy whenever it fits, because compression may make the backup much smaller.
  const shares = ({ path, holdsBackup }: ScratchFolder) =>
    holdsBackup && path !== options.scratch && path !== services.paths.root ? 2 : 1;
  const folders = await allScratchFolders(services, options);
  // The trash gives way only if no folder has the space otherwise.
  for (const folder of folders) {
    if ((await usableBytes(folder)) >= size * shares(folder))
      return [folder, ...folders.filter((other) => other !== folder)];
    task.log(
      msg`[backup.scratchTooSmall] '${folder.path}' has too little free space for a temporary copy of the files (${readableSize(size)})`,
    );
  }
  let total = spoolMemoryBytes;
  for (const folder of folders) total += (await usableWithTrash(services, folder)) / shares(folder);
  const [first, ...others] = folders;
  return first && size <= total ? [first, ...others] : undefined;
}

async function allScratchFolders(
  services: GuestServices,
  options: ArchiveContainerOptions,
): Promise<ScratchFolder[]> {
  const folders: ScratchFolder[] = [];
  for await (const folder of scratchFolders(services, options)) folders.push(folder);
  return folders;
}

const newSpool = ({ owner }: LiveContainer, folders: readonly ScratchFolder[]): Spool =>
  new Spool(folders, spoolMemoryBytes, (folder, bytes) => makeUsable(owner.services, folder, bytes));

/** Returns false, without having written to the destination, if there is not enough free space. */
async function archiveFromSpool(live: LiveContainer): Promise<boolean> {
  const { owner, root, options, steps, task } = live;
  const folders = await allScratchFolders(owner.services, options);
  // Another round is needed if a part of the last backup turns out to be unreadable.
  for (;;) {
    const spool = newSpool(live, folders);
    try {
      await suspended(live, () => steps.choose(root, true).then(() => steps.spool(root, spool)));
      if ((await options.confirmChoice?.()) === false) continue;
      await writeOut(live, spool.read(), spool.taken);
      return true;
    } catch (error) {
      if (spool.isFull && !task.signal.aborted) return false;
      throw error;
    } finally {
      await spool.close();
    }
  }
}

/** Sends the captured archive to the destination. `progress` is the fraction of the work that is already done. */
async function writeOut(
  { owner, options, steps: { output }, task }: LiveContainer,
  archive: AsyncIterable<Buffer>,
  totalBytes: number,
  progress = 0,
): Promise<void> {
  await unmountAll(owner.services.paths, owner.vmid);
  for await (const bytes of archive) {
    task.signal.throwIfAborted();
    await options.limit.throttle(bytes.length, task.signal);
    await output.write(bytes);
    task.progress(
      Math.min(0.99, progress + ((1 - progress) * output.taken) / totalBytes),
      `CT ${owner.vmid}`,
    );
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
