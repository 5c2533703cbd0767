/**
 * Looks for users of a disk that no config of this cluster shows, such as a VM of a Proxmox VE host on the same share.
 * That QEMU takes no file locks, so a guest on another host shows only through Ceph or through its writes.
 */
import { createHash } from 'node:crypto';
import { stat } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { errorCode } from '../../host/files.ts';
import { ExecError, run } from '../../host/process/exec.ts';
import { commandLine } from '../../host/process/procfs.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { readableTime } from '../../util/readable-time.ts';
import { waitUntil } from '../../util/wait-until.ts';
import { networkFileSystemOf } from '../core/activation/network-paths.ts';
import { isShared } from '../core/config/storage-config.ts';
import type { StorageConfig, StorageDriver } from '../core/driver.ts';
import type { StorageManager } from '../core/manager.ts';
import { isHeldExclusively } from '../hardware/disks/read.ts';
import { type Holder, type HolderSearch, indexLocalHolders } from './local-holders.ts';

/** Longer than the 30 s for which Linux keeps written data in its cache. */
export const watchSeconds = 35;
/** A running guest with nothing to do still writes its logs within this time. */
const recentSeconds = 15 * 60;
/** udev and listings open a disk for a moment. */
const briefUse = { intervalMs: 250, timeoutMs: 2000 };

type Storages = Pick<StorageManager, 'driver' | 'config'>;

export interface DiskActivity {
  /** The process, mount or client that has the disk open. */
  readonly user?: AnyText | undefined;
  /** A client with a lock, which has either failed or is only cut off from the storage. */
  readonly lockHolder?: string | undefined;
  /** Seconds since the epoch. Block devices and subvolumes do not record it. */
  readonly lastWrite?: number | undefined;
}

export const isRecentWrite = (time: number | undefined): time is number =>
  time !== undefined && Date.now() / 1000 - time < recentSeconds;

export const mayHaveOtherHosts = async (config: StorageConfig): Promise<boolean> =>
  isShared(config) ||
  (config.properties.path !== undefined && (await networkFileSystemOf(config.properties.path)) !== undefined);

/** Returns undefined for an inactive volume, and for one that QEMU reaches over the network. */
async function locate(driver: StorageDriver, name: string) {
  if (!driver.capabilities.localPath) return undefined;
  const path = driver.path(name);
  try {
    return { path, stats: await stat(path) };
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return undefined;
    throw error;
  }
}

/** The quick part of the search, for listings. It neither opens nor activates the disk. */
export async function readDiskActivity(
  storages: Storages,
  volid: string,
  holdersOf: HolderSearch,
): Promise<DiskActivity> {
  const { storage, name } = parseVolumeId(volid);
  const driver = await storages.driver(storage);
  const local = await locate(driver, name);
  const [holder] = local ? await holdersOf(local.path) : [];
  const { clients = [], lockHolders = [], lastWrite } = (await driver.usage?.(name)) ?? {};
  return {
    user: holder?.name ?? clients[0],
    lockHolder: lockHolders[0],
    lastWrite: local?.stats.isFile() ? Math.floor(local.stats.mtimeMs / 1000) : lastWrite,
  };
}

/** Returns what writes to a file or device: a process or mount here, or a QEMU elsewhere that takes locks. */
export async function findWriter(path: string, signal?: AbortSignal): Promise<AnyText | undefined> {
  const writer = (await (await indexLocalHolders())(path)).find(({ isWriter }) => isWriter);
  return writer?.name ?? findLock(path, signal);
}

async function findLock(path: string, signal?: AbortSignal): Promise<AnyText | undefined> {
  const stats = await stat(path);
  if (stats.isDirectory()) return undefined;
  if (stats.isBlockDevice() && (await isHeldExclusively(path)))
    return msg`[storage.userMount] a mount or another device`;
  const image = { driver: stats.isBlockDevice() ? 'host_device' : 'file', filename: path };
  // The raw driver tolerates other writers. blkdebug can refuse them without writing or parsing anything.
  const probe = { driver: 'blkdebug', 'unshare-child-perms': ['write'], image };
  try {
    await run('qemu-img', ['info', `json:${JSON.stringify(probe)}`], signal && { signal });
  } catch (error) {
    if (!(error instanceof ExecError)) throw error;
    if (/Failed to get .* lock/.test(error.stderr))
      return msg`[storage.userLock] a program that has locked it, possibly on another host`;
    // A disk that cannot be opened, or is on a share without locks, must still be removable.
  }
  return undefined;
}

/**
 * Returns a value that changes when another host writes to the image. A block device has no modification time, so its
 * start is read past the page cache. That part holds the multiple-mount protection of a container's file system.
 */
export async function writeStamp(path: string, signal: AbortSignal): Promise<string> {
  if (!(await stat(path)).isBlockDevice())
    return (await run('stat', ['--dereference', '--cached=never', '--format=%y %s', path], { signal }))
      .stdout;
  const hash = createHash('sha256');
  await run('dd', [`if=${path}`, 'iflag=direct', 'bs=4M', 'count=16', 'status=none'], {
    signal,
    async onData(bytes) {
      hash.update(bytes);
    },
  });
  return hash.digest('hex');
}

export class DiskInUseError extends RyokanError {
  constructor(
    volid: string,
    readonly user: AnyText,
  ) {
    super(
      'state',
      msg`[storage.diskHasUser] '${volid}' was kept, because it is in use by ${user}. Stop that guest or program first`,
    );
  }
}

/** Throws 'state' if anything has the disk open. */
export async function assertNoDiskUser(storages: Storages, volid: string): Promise<DiskActivity> {
  const { storage, name } = parseVolumeId(volid);
  const local = await locate(await storages.driver(storage), name);
  let activity: DiskActivity = {};
  const isFree = async () => {
    activity = await readDiskActivity(storages, volid, await indexLocalHolders());
    if (local && !activity.user) activity = { ...activity, user: await findLock(local.path) };
    return !activity.user;
  };
  await waitUntil(isFree, briefUse);
  if (activity.user) throw new DiskInUseError(volid, activity.user);
  return activity;
}

/** Throws 'state' at any sign of a user. For a disk that may belong to another host. */
export async function assertLongIdle(storages: Storages, volid: string): Promise<void> {
  const { lockHolder, lastWrite } = await assertNoDiskUser(storages, volid);
  if (lockHolder) throw new DiskInUseError(volid, lockHolder);
  if (isRecentWrite(lastWrite))
    throw new RyokanError(
      'state',
      msg`[storage.diskWrittenRecently] '${volid}' was kept, because it was written at ${readableTime(lastWrite)}, so a guest on another host may be using it. Check that host, and try again after ${recentSeconds / 60} minutes without writes`,
    );
}

/**
 * Throws 'state' if the disk is open, or if another host writes to it. A recent write may be that of a guest here, so
 * the disk is then watched instead of refused. Tests replace `watch`.
 */
export async function assertDiskIdle(
  storages: Storages,
  volid: string,
  task: Pick<TaskContext, 'log' | 'signal'>,
  watch = (): Promise<void> => sleep(watchSeconds * 1000, undefined, { signal: task.signal }),
): Promise<void> {
  const { lastWrite } = await assertNoDiskUser(storages, volid);
  const { storage, name } = parseVolumeId(volid);
  const config = storages.config(storage);
  // Ceph has named all clients of the image.
  if (config.type === 'rbd' || !(await mayHaveOtherHosts(config))) return;
  if (lastWrite !== undefined && !isRecentWrite(lastWrite)) return;
  const driver = await storages.driver(storage);
  // Preparing a file would change its owner while another host may be using it.
  if (driver.capabilities.localPath && !(await locate(driver, name))) await driver.prepare?.(name);
  const local = await locate(driver, name);
  if (local ? local.stats.isDirectory() : lastWrite === undefined) return;
  const stamp = async () =>
    local ? writeStamp(local.path, task.signal) : (await driver.usage?.(name))?.lastWrite;
  const before = await stamp();
  task.log(
    msg`[storage.watchingDisk] watching '${volid}' for ${watchSeconds} seconds for writes of other hosts`,
  );
  await watch();
  if ((await stamp()) !== before) throw new DiskInUseError(volid, recentWriter());
}

const recentWriter = () => msg`[storage.userWriter] a host or program that has just written to it`;

/** Looks for a lock, and for writes during that search. Only a file that has changed causes a wait. */
async function findRemoteUser(path: string): Promise<AnyText | undefined> {
  const stamp = () => writeStamp(path, new AbortController().signal);
  const before = await stamp();
  const lock = await findLock(path);
  const after = await stamp();
  if (lock || after === before) return lock;
  // The change may have been the last write of the guest that has just stopped here.
  await sleep(briefUse.timeoutMs);
  return (await stamp()) === after ? undefined : recentWriter();
}

/**
 * Throws 'state' if a program that this node has not started has a guest's image file open. The guest's own processes
 * and mounts may still be closing it. The storages of block devices refuse to remove an open one themselves.
 */
export async function assertNoForeignUser(
  { storage: storages, paths }: { readonly storage: Storages; readonly paths: { readonly run: string } },
  volids: readonly string[],
): Promise<void> {
  const isOwn = ({ pid }: Holder) =>
    pid === undefined ||
    pid === process.pid ||
    commandLine(pid).some((word) => word.includes(`${paths.run}/`));
  let holdersOf: HolderSearch | undefined;
  for (const volid of volids) {
    const { storage, name } = parseVolumeId(volid);
    // The removal reports a missing volume or an unreachable storage.
    const find = async () => locate(await storages.driver(storage), name);
    const local = await find().catch(() => undefined);
    if (!local?.stats.isFile()) continue;
    holdersOf ??= await indexLocalHolders();
    const writers = (await holdersOf(local.path)).filter(({ isWriter }) => isWriter);
    const isLockTelling = writers.length === 0 && (await mayHaveOtherHosts(storages.config(storage)));
    const user = isLockTelling
      ? await findRemoteUser(local.path)
      : writers.find((writer) => !isOwn(writer))?.name;
    if (user) throw new DiskInUseError(volid, user);
  }
}
