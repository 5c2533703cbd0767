/**
 * Caches copies of volumes into which an image has just been unpacked, so that the next container gets a clone or a
 * sparse copy. An entry is a folder in the storage's own file system, where blocks can be shared. No volume depends on
 * it, so it can be deleted at any time.
 */
import { readlinkSync } from 'node:fs';
import {
  lstat,
  mkdir,
  readdir,
  readFile,
  rename,
  rm,
  statfs,
  symlink,
  utimes,
  writeFile,
} from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { errorCode, readDirOrEmpty, syncFolder } from '../../../host/files.ts';
import { run } from '../../../host/process/exec.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { waitUntil } from '../../../util/wait-until.ts';
import { fileVersion } from '../../backup-index/file-version.ts';
import { copySparse } from '../../images/sparse-copy.ts';
import {
  isSubvolume,
  isSubvolumeReadOnly,
  limitSubvolume,
  removeWithSubvolumes,
  replaceSubvolume,
  snapshotSubvolume,
  usageOf,
} from '../../tools/btrfs.ts';
import { ownStagingPath, removeAbandonedStaging } from '../uploads/staging.ts';
import type { ImageInfo } from './image.ts';

type Paths = { readonly root: string };
type Task = Pick<TaskContext, 'signal'>;

export interface UnpackedImage {
  readonly image: ImageInfo;
  /** Includes blocks that are shared with volumes. */
  readonly bytes: number;
}

interface EntryRecord extends UnpackedImage {
  /** The `copyVersion` of each volume's copy when it was saved. */
  readonly versions: readonly string[];
}

/** A new file has no version for up to 2 s, depending on the resolution of its timestamps. */
const versionTimeoutMs = 3000;
const retentionMs = 7 * 86_400_000;
/** The cache takes at most this share of a file system. */
const maxShare = 0.1;
/** Above the headroom of the trash, so that the cache gives way before the trash loses anything. */
const minFree = { share: 0.2, maxBytes: 32 * 1024 ** 3 };

const recordName = 'image.json';
const entryName = /^[0-9a-f]{64}$/;

/** Has a link to the cache of each storage that has one, so that no other storage is touched. */
const linkFolder = ({ root }: Paths): string => join(root, 'unpacked-images');

export const storagesWithUnpackedImages = (paths: Paths): string[] => readDirOrEmpty(linkFolder(paths));

/** Returns the bytes that the cache may take, if `bytes` more are written to the file system. */
async function allowedBytes(folder: string, bytes: number): Promise<number> {
  const { blocks, bavail, bsize } = await statfs(folder);
  const isShort = bavail * bsize - bytes < Math.min(blocks * bsize * minFree.share, minFree.maxBytes);
  return isShort ? 0 : blocks * bsize * maxShare;
}

/** The entry for `key`, which must be a SHA-256 of everything that determines the content of the volumes. */
export class UnpackedImageEntry {
  private readonly folder: string;
  private readonly path: string;

  constructor(
    private readonly paths: Paths,
    private readonly storage: { readonly id: string; readonly path: string },
    key: string,
  ) {
    this.folder = join(storage.path, '.unpacked-images');
    this.path = join(this.folder, key);
  }

  /** Returns undefined if the entry does not exist, or has changed and is therefore removed. Otherwise it counts as used. */
  async find(): Promise<UnpackedImage | undefined> {
    if (!(await lstat(this.path).catch(() => undefined))) return undefined;
    await utimes(this.path, new Date(), new Date()).catch(() => {});
    const record = await readRecord(this.path);
    if (record && (await isUnchanged(this.path, record).catch(() => false))) return record;
    await this.remove();
    return undefined;
  }

  /** Replaces the content of new volumes, which must not be mounted. Images are not synced. */
  async load(volumePaths: readonly string[], { signal }: Task): Promise<void> {
    for (const [index, path] of volumePaths.entries()) {
      const source = join(this.path, String(index));
      if (await isSubvolume(path)) await replaceBySnapshot(path, source);
      else await copySparse(source, path, { signal, keepsReserve: true });
    }
  }

  /** Returns true if the storage has space to spare for an entry of this size. */
  async fits(bytes: number): Promise<boolean> {
    return bytes <= (await allowedBytes(this.storage.path, bytes));
  }

  /** Copies the volumes, which must not be mounted. Does nothing if they do not fit. */
  async save(volumePaths: readonly string[], record: UnpackedImage, { signal }: Task): Promise<void> {
    const stats = await Promise.all(volumePaths.map((path) => lstat(path)));
    const bytes = Math.max(record.bytes, stats.reduce((sum, { blocks }) => sum + blocks, 0) * 512);
    if (!(await this.fits(bytes))) return;
    // The files of a subvolume include setuid programs.
    await mkdir(this.folder, { recursive: true, mode: 0o700 });
    await this.link();
    const staged = ownStagingPath(this.folder);
    try {
      await mkdir(staged);
      const copies: string[] = [];
      for (const [index, path] of volumePaths.entries()) {
        const copy = join(staged, String(index));
        if (await isSubvolume(path)) await snapshotSubvolume(path, copy, { readOnly: true });
        else await copySparse(path, copy, { signal, keepsReserve: true });
        copies.push(copy);
      }
      await run('sync', ['--', ...copies]);
      const versions = await Promise.all(copies.map((copy) => waitForVersion(copy, signal)));
      if (versions.includes(undefined)) return;
      const text = JSON.stringify({ ...record, bytes, versions });
      await writeFile(join(staged, recordName), text, { flush: true });
      await syncFolder(staged);
      await rename(staged, this.path).catch((error: unknown) => {
        // Another task has been faster.
        if (errorCode(error) !== 'ENOTEMPTY') throw error;
      });
    } finally {
      await removeWithSubvolumes(staged);
    }
    await this.link();
    await trimUnpackedImages(this.paths, this.storage.id);
  }

  remove(): Promise<void> {
    return removeEntry(this.path);
  }

  private async link(): Promise<void> {
    if (folderOf(this.paths, this.storage.id) === this.folder) return;
    await mkdir(linkFolder(this.paths), { recursive: true, mode: 0o700 });
    const fresh = ownStagingPath(this.paths.root);
    await symlink(this.folder, fresh);
    await rename(fresh, join(linkFolder(this.paths), this.storage.id));
  }
}

/**
 * Deletes the entries of a storage that have expired or exceed its limit, the least recently used first. Deletes all if
 * the storage would be short of space after `bytes` have been written. Returns true if it has deleted any.
 */
export async function trimUnpackedImages(paths: Paths, storage: string, bytes = 0): Promise<boolean> {
  const folder = folderOf(paths, storage);
  // The file system may not be mounted.
  if (folder === undefined || !(await lstat(folder).catch(() => undefined))) return false;
  await removeAbandonedStaging(folder);
  const entries = [];
  for (const name of (await readdir(folder)).filter((other) => entryName.test(other))) {
    const path = join(folder, name);
    const usedAtMs = (await lstat(path).catch(() => undefined))?.mtimeMs ?? 0;
    entries.push({ path, usedAtMs, size: (await readRecord(path))?.bytes ?? Infinity });
  }
  let left = await allowedBytes(folder, bytes);
  let hasDeleted = false;
  for (const { path, usedAtMs, size } of entries.sort((a, b) => b.usedAtMs - a.usedAtMs)) {
    if (size <= left && Date.now() - usedAtMs < retentionMs) left -= size;
    else {
      await removeEntry(path);
      hasDeleted = true;
    }
  }
  if ((await readdir(folder)).length === 0) await rm(join(linkFolder(paths), storage), { force: true });
  return hasDeleted;
}

function folderOf(paths: Paths, storage: string): string | undefined {
  try {
    return readlinkSync(join(linkFolder(paths), storage));
  } catch {
    return undefined;
  }
}

const readRecord = (entry: string): Promise<EntryRecord | undefined> =>
  readFile(join(entry, recordName), 'utf8')
    .then((text) => JSON.parse(text) as EntryRecord)
    .catch(() => undefined);

/** A subvolume cannot change while it is read-only. Returns undefined if a change could go unnoticed. */
async function copyVersion(path: string): Promise<string | undefined> {
  if (!(await isSubvolume(path))) return fileVersion(await lstat(path));
  return (await isSubvolumeReadOnly(path)) ? 'read-only' : undefined;
}

const waitForVersion = (path: string, signal: AbortSignal): Promise<string | undefined> =>
  waitUntil(() => copyVersion(path), { timeoutMs: versionTimeoutMs, intervalMs: 10, signal });

async function isUnchanged(entry: string, { versions }: EntryRecord): Promise<boolean> {
  const present = await Promise.all(versions.map((_, index) => copyVersion(join(entry, String(index)))));
  return present.every((version, index) => version === versions[index]);
}

/** Renames the entry first, so that no task finds a part of it. */
async function removeEntry(path: string): Promise<void> {
  const staged = ownStagingPath(dirname(path));
  await rename(path, staged).catch((error: unknown) => {
    if (errorCode(error) !== 'ENOENT') throw error;
  });
  await removeWithSubvolumes(staged);
}

async function replaceBySnapshot(subvolume: string, source: string): Promise<void> {
  const staged = ownStagingPath(dirname(subvolume));
  const fresh = join(staged, 'new');
  await mkdir(staged, { mode: 0o700 });
  try {
    await snapshotSubvolume(source, fresh);
    await limitSubvolume(fresh, (await usageOf(subvolume))?.limit ?? 0);
    await replaceSubvolume(subvolume, fresh);
    await syncFolder(dirname(subvolume));
  } finally {
    await removeWithSubvolumes(staged);
  }
}
