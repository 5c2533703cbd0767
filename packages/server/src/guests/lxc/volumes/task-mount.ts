/** Mounts a stopped container's volumes on the host while a task works on their files. */

import { mkdir, rmdir } from 'node:fs/promises';
import { posix } from 'node:path';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { lxcVolumeKeys } from '@ryokan/api/schema/lxc-config.ts';
import { msg } from '@ryokan/api/text.ts';
import { errorCode } from '../../../host/files.ts';
import { type Mount, readMounts } from '../../../host/mount-table.ts';
import { syncFileSystem, withRepeatedFlush } from '../../../host/native/write-back.ts';
import type { DataPaths } from '../../../host/paths.ts';
import { run } from '../../../host/process/exec.ts';
import type { ConfigProperties } from '../../core/config/config-file.ts';
import { explainingFullStorage } from '../../core/free-space.ts';
import type { ChangeContext } from '../../core/guest-services.ts';
import { assertNoWriteConflict } from '../../core/snapshots/shared-disks.ts';
import { lxcRunPaths } from '../run-paths.ts';
import { ContainerTree } from '../setup/tree.ts';
import { translateOwners } from './idmapped-mounts.ts';
import { parseVolume, type VolumeValue, volumeKind } from './volume-value.ts';
import { mountArguments, type VolumeOwner } from './volumes.ts';

export const unmountUndo = 'lxc.unmount';

/** A storage volume in a container config. */
export interface ContainerVolume {
  readonly key: string;
  readonly value: VolumeValue;
}

/**
 * Returns the container's storage volumes in mount order, parents first. Host directories and devices are
 * excluded. `mountPaths` overrides the `mp` of volumes, by key. It does not change the order, which must be that of a
 * start, because the order decides which volume hides another.
 */
export function containerVolumes(
  values: ConfigProperties,
  mountPaths: Readonly<Record<string, string>> = {},
): ContainerVolume[] {
  const depth = ({ value }: ContainerVolume) => (value.mp ?? '').split('/').filter(Boolean).length;
  return lxcVolumeKeys
    .filter((key) => values[key] !== undefined)
    .map((key) => ({ key, value: parseVolume(key, values[key] ?? '') }))
    .filter(({ value }) => volumeKind(value) === 'volume')
    .sort((a, b) => depth(a) - depth(b))
    .map(({ key, value }) => ({ key, value: mountPaths[key] ? { ...value, mp: mountPaths[key] } : value }));
}

/**
 * Mounts the root file system and the mount point volumes, calls `work` with the root path, and always
 * unmounts them afterward. Host directories are not mounted, because they do not belong to the container and
 * must not be populated. Rejects if what `work` has written does not reach the storage.
 */
export async function withMounted<T>(
  owner: VolumeOwner,
  values: ConfigProperties,
  context: Pick<ChangeContext, 'undo'>,
  work: (root: string) => Promise<T>,
): Promise<T> {
  return withVolumes(owner, containerVolumes(values), context, work);
}

/** Long enough that a small container needs no flush but the last. */
const earlyFlushPauseMs = 200;

/**
 * Like `withMounted`, but for the given volumes. With `flushesEarly`, the disk writes while `work` still produces data, which
 * leaves little for the last flush.
 */
export async function withVolumes<T>(
  owner: VolumeOwner,
  volumes: readonly ContainerVolume[],
  context: Pick<ChangeContext, 'undo'>,
  work: (root: string) => Promise<T>,
  { flushesEarly = false } = {},
): Promise<T> {
  const fail = (cause: unknown): never => {
    throw new RyokanError(
      'failed',
      msg`[lxc.flushFailed] the files of CT ${owner.vmid} could not be written. Check that its storage works and has free space (${textOf(cause)})`,
      { cause },
    );
  };
  const write = async (root: string) => {
    const points = flushesEarly ? await ownFileSystems(root) : [];
    const flush = async () => {
      for (const point of points) await syncFileSystem(point).catch(fail);
    };
    const result = await (points.length > 0
      ? withRepeatedFlush(flush, earlyFlushPauseMs, () => work(root))
      : work(root));
    // An image on a full storage accepts all writes, and loses them when the kernel writes them back.
    await flushVolumes(root).catch(fail);
    return result;
  };
  const volids = volumes.map(({ value }) => value.volume);
  return explainingFullStorage(owner.services, volids, () => whileMounted(owner, volumes, context, write));
}

/** Omits subvolumes, because flushing one also flushes the data of the other guests on its storage. */
async function ownFileSystems(root: string): Promise<string[]> {
  return (await mountsBelow(root))
    .filter((mount) => mount.root === '/' && ['ext4', 'xfs'].includes(mount.type))
    .map(({ point }) => point);
}

async function whileMounted<T>(
  owner: VolumeOwner,
  volumes: readonly ContainerVolume[],
  context: Pick<ChangeContext, 'undo'>,
  work: (root: string) => Promise<T>,
): Promise<T> {
  try {
    return await work(await mountVolumes(owner, volumes, context));
  } finally {
    await unmountAll(owner.services.paths, owner.vmid);
  }
}

/** Mounts a single volume for work that writes no files, such as a trim, which must also succeed on a full storage. */
export async function withVolume<T>(
  owner: VolumeOwner,
  { key, value }: ContainerVolume,
  context: Pick<ChangeContext, 'undo'>,
  work: (path: string) => Promise<T>,
): Promise<T> {
  const { mp: _mp, ...alone } = value;
  return whileMounted(owner, [{ key, value: alone }], context, work);
}

/** Returns the mount(8) arguments that mount a volume on `target`. */
export type MountArgsProvider = (volume: ContainerVolume, target: string) => Promise<string[]>;

/**
 * Mounts a container's volumes and returns the mount point of the first one. The caller must unmount them.
 * The container must be stopped unless `mountArgs` is given.
 */
export async function mountVolumes(
  { services, vmid, ids }: VolumeOwner,
  volumes: readonly ContainerVolume[],
  context: Pick<ChangeContext, 'undo'>,
  mountArgs: MountArgsProvider = async ({ key, value }, target) => {
    // A second mount replays the journal. On the same node it is safe, because the kernel shares the superblock.
    const isRunning = () => false;
    await assertNoWriteConflict(services, value.volume, { vmid, type: 'lxc', format: 'raw', isRunning });
    return mountArguments({ services }, key, { ...value, ro: false }, target);
  },
): Promise<string> {
  const { mount: root } = lxcRunPaths(services.paths, vmid);
  await unmountAll(services.paths, vmid);
  context.undo(unmountUndo, { vmid });
  await mkdir(root, { recursive: true, mode: 0o755 });
  for (const { key, value } of volumes) {
    // Resolve the path within the tree, because it may contain symlinks that point outside.
    const target = value.mp === undefined ? root : await mountTarget(new ContainerTree(root, ids), value.mp);
    await run('mount', await mountArgs({ key, value }, target));
    await translateOwners({ pid: process.pid, path: target, key }, ids, value.idmap);
  }
  return root;
}

/**
 * Returns the host path of a mount point's directory, which is created if necessary. It is missing if it belongs to a
 * parent mount point that the backup excludes. A snapshot is read-only, so a tmpfs then takes the parent's place.
 */
async function mountTarget(tree: ContainerTree, path: string): Promise<string> {
  try {
    return tree.folderOnNode(path);
  } catch (error) {
    if (errorCode(error) !== 'EROFS') throw error;
  }
  let parent = posix.resolve('/', path);
  while (parent !== '/' && tree.kind(parent) !== 'folder') parent = posix.dirname(parent);
  const covered = tree.attributes(parent);
  if (!covered || tree.list(parent).length > 0)
    throw new RyokanError(
      'unsupported',
      msg`[lxc.mountFolderMissing] the directory for the mount point '${path}' cannot be created, because the volume that contains '${parent}' is mounted read-only. Back up the container once in mode 'stop', which creates it`,
    );
  const options = `size=1m,mode=${covered.mode.toString(8)},uid=${covered.uid},gid=${covered.gid}`;
  await run('mount', ['-t', 'tmpfs', '-o', options, 'tmpfs', tree.folderOnNode(parent)]);
  return tree.folderOnNode(path);
}

const mountsBelow = async (root: string): Promise<Mount[]> =>
  (await readMounts()).filter(({ point }) => point === root || point.startsWith(`${root}/`));

/** Returns the mount points at or below `root`, in mount order. */
export async function mountedVolumes(root: string): Promise<string[]> {
  return (await mountsBelow(root)).map(({ point }) => point);
}

/**
 * Writes the cached data of the volumes at or below `root` to disk, and rejects if any write has failed. Unmounting is
 * not enough: it reports no write errors, and it does not flush a bind mount.
 */
export async function flushVolumes(root: string): Promise<void> {
  await run('sync', ['--file-system', ...new Set([root, ...(await mountedVolumes(root))])]);
}

/** Unmounts everything that a task has mounted for a container, if anything. */
export async function unmountAll(paths: DataPaths, vmid: number): Promise<void> {
  const { mount } = lxcRunPaths(paths, vmid);
  for (const path of (await mountedVolumes(mount)).reverse()) {
    try {
      await run('umount', [path]);
    } catch (cause) {
      throw new RyokanError(
        'failed',
        msg`[lxc.unmountFailed] '${path}' could not be unmounted. Check whether a program uses it`,
        {
          cause,
        },
      );
    }
  }
  await rmdir(mount).catch(() => {});
}
