/** Imports the pool of a `zfspool` storage, and mounts and unmounts its datasets. */
import { readdir, realpath, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { ensureDir, errorCode, readTextIfPresent, writeFileAtomic } from '../../host/files.ts';
import { readMounts } from '../../host/mount-table.ts';
import { failedWith, zfs, zfsRows } from '../tools/zfs.ts';

/** An import scans all disks, so a failed one is not repeated for every status query. */
const importRetryMs = 30_000;

/**
 * Imports a pool by the GUID that it had when this node last used it. The name is no proof, because a guest can
 * create a pool with the same name on its own disk.
 */
export class PoolImport {
  private readonly guidFile: string | undefined;
  private failure: { readonly error: RyokanError; readonly at: number } | undefined;

  constructor(
    private readonly pool: string,
    stateFolder: string | undefined,
  ) {
    this.guidFile = stateFolder && join(stateFolder, `${pool}.guid`);
  }

  async ensureImported(): Promise<void> {
    if (this.guidFile === undefined) return;
    const known = readTextIfPresent(this.guidFile)?.trim();
    const guid = await this.importedGuid();
    if (guid === undefined) return known && /^\d+$/.test(known) ? this.importByGuid(known) : undefined;
    if (guid === known) return;
    // A full system disk must not take the pool offline. The next activation tries again.
    await this.record(this.guidFile, guid).catch(() => {});
  }

  private async record(path: string, guid: string): Promise<void> {
    await ensureDir(dirname(path));
    await writeFileAtomic(path, `${guid}\n`);
  }

  private async importedGuid(): Promise<string | undefined> {
    try {
      return (await zfsRows('zpool', ['guid'], [this.pool]))[0]?.guid;
    } catch (error) {
      if (failedWith(error, /no such pool/)) return undefined;
      throw error;
    }
  }

  private async importByGuid(guid: string): Promise<void> {
    if (this.failure && performance.now() - this.failure.at < importRetryMs) throw this.failure.error;
    try {
      // -N mounts nothing. Without -f, ZFS refuses a pool that another host may be using.
      await zfs('zpool', ['import', '-N', '-o', 'cachefile=none', guid]);
    } catch (cause) {
      // Another process may have imported the pool meanwhile.
      if ((await this.importedGuid()) !== undefined) return;
      const error = new RyokanError(
        'state',
        msg`[storage.poolImport] the ZFS pool '${this.pool}' cannot be imported: ${textOf(cause)}. Check its disks with 'zpool import'`,
        { cause },
      );
      this.failure = { error, at: performance.now() };
      throw error;
    }
  }
}

const mountStates = (datasets: readonly string[]) =>
  zfsRows('zfs', ['name', 'mountpoint', 'mounted', 'canmount'], datasets);

/**
 * Mounts a dataset and its parents, top down, and returns its mount point. A parent that was mounted later would
 * hide the volumes below it. A directory with content is never covered, because it may belong to the host.
 */
export async function mountWithParents(dataset: string): Promise<string | undefined> {
  const names = dataset.split('/').map((_, depth, parts) => parts.slice(0, depth + 1).join('/'));
  const rows = (await mountStates(names)).sort((a, b) => a.name.length - b.name.length);
  const own = rows.at(-1)?.mountpoint;
  if (!own?.startsWith('/')) return undefined;
  for (const { name, mountpoint, mounted, canmount } of rows) {
    if (mounted !== 'no' || canmount !== 'on' || !`${own}/`.startsWith(`${mountpoint}/`)) continue;
    // VM disks need no mount, so a failure must not take the storage offline.
    if (await isEmptyOrMissing(mountpoint)) await zfs('zfs', ['mount', name]).catch(() => {});
  }
  return own;
}

const isEmptyOrMissing = (folder: string): Promise<boolean> =>
  readdir(folder).then(
    (names) => names.length === 0,
    (error: unknown) => errorCode(error) === 'ENOENT',
  );

/** Mounts a container volume at `path`. Otherwise the container or its backup would see an empty directory. */
export async function mountVolume(dataset: string, path: string): Promise<void> {
  const [state] = await mountStates([dataset]);
  if (!state) return;
  // The administrator may provide the path through a legacy mount, a bind mount or a symlink.
  if (state.mountpoint !== path && !(state.mounted === 'yes' && (await isMountedAt(dataset, path)))) {
    throw new RyokanError(
      'state',
      msg`[storage.datasetMountPoint] the ZFS dataset '${dataset}' has the mount point '${state.mountpoint}' instead of '${path}'. Correct its property 'mountpoint'`,
    );
  }
  if (state.mounted !== 'no') return assertNotCovered(dataset, path);
  await zfs('zfs', ['mount', dataset]).catch((error: unknown) => {
    if (!failedWith(error, /already mounted/)) throw error;
  });
}

async function isMountedAt(dataset: string, path: string): Promise<boolean> {
  const real = await realpath(path).catch(() => path);
  return (await readMounts()).some(({ source, point }) => source === dataset && point === real);
}

/** If a parent was mounted later, ZFS still reports the dataset as mounted, but `path` is a directory of the parent. */
async function assertNotCovered(dataset: string, path: string): Promise<void> {
  const [own, parent] = await Promise.all([path, `${path}/..`].map((at) => stat(at).catch(() => undefined)));
  if (!own || own.dev !== parent?.dev) return;
  throw new RyokanError(
    'state',
    msg`[storage.datasetCovered] another mount hides the ZFS dataset '${dataset}' at '${path}'. Unmount both and mount them again, the parent first`,
  );
}

/**
 * ZFS mounts a snapshot at `path`, below `.zfs/snapshot`, when it is first read. If that fails, the directory reads as
 * empty without an error (https://github.com/openzfs/zfs/issues/9461), and a backup or clone would have no files.
 */
export async function assertSnapshotMounted(snapshot: string, path: string): Promise<void> {
  if (!(await isEmptyOrMissing(path))) return;
  const [own, parent] = await Promise.all([path, dirname(path)].map((at) => stat(at).catch(() => undefined)));
  // A missing directory fails visibly when it is used.
  if (!own || own.dev !== parent?.dev) return;
  throw new RyokanError(
    'state',
    msg`[storage.snapshotNotMounted] ZFS did not mount the snapshot '${snapshot}' at '${path}'. Stop the container, then unmount its dataset and mount it again. Until then, back it up in mode 'suspend'`,
  );
}

/** Leaves a legacy mount alone, because `mountVolume` could not restore it. */
export async function unmountVolume(dataset: string): Promise<void> {
  const [state] = await mountStates([dataset]);
  if (state?.mounted === 'yes' && state.mountpoint.startsWith('/')) await zfs('zfs', ['unmount', dataset]);
}
