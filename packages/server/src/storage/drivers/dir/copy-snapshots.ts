/**
 * Snapshots of raw images. Each is an independent copy next to its image, such as `vm-100-disk-0.raw@monday`. That is
 * not a valid volume name, so programs that do not know these snapshots neither list nor attach them.
 */
import { link, lstat, readdir, rename, rm, unlink } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { errorCode, type Owner, syncFolder } from '../../../host/files.ts';
import type { ImageSource, RollbackOptions, SnapshotCopies } from '../../core/driver.ts';
import { ignoreMissing } from '../../datastore/damage.ts';
import { copySparse, supportsReflinks } from '../../images/sparse-copy.ts';
import { claim, finalizeFile, isSameFile, linkErrors } from './dir-files.ts';
import { stagedLayerPath } from './dir-layers.ts';
import { type DirSnapshots, noSnapshot, type SnapshotImage, snapshotExists } from './dir-snapshots.ts';

const copyPath = (imagePath: string, snapshot: string): string => `${imagePath}@${snapshot}`;

/** Returns the image and the snapshot that a file name stands for, or undefined if it is not such a copy. */
export function parseCopyName(file: string): { image: string; snapshot: string } | undefined {
  const [, image, snapshot] = /^([^.].*\.raw)@([a-zA-Z][\w-]*)$/.exec(file) ?? [];
  return image && snapshot ? { image, snapshot } : undefined;
}

export class CopySnapshots implements DirSnapshots {
  constructor(private readonly owner: Owner | undefined) {}

  async list({ path }: SnapshotImage): Promise<string[]> {
    const copies = (await readdir(dirname(path))).sort().map(parseCopyName);
    return copies.flatMap((copy) => (copy?.image === basename(path) ? [copy.snapshot] : []));
  }

  async describe(image: SnapshotImage): Promise<SnapshotCopies> {
    const bytes: Record<string, number> = {};
    for (const snapshot of await this.list(image))
      bytes[snapshot] =
        ((await lstat(copyPath(image.path, snapshot)).catch(ignoreMissing))?.blocks ?? 0) * 512;
    return { bytes, usesReflinks: await supportsReflinks(dirname(image.path)) };
  }

  async create(image: SnapshotImage, snapshot: string, draft?: string): Promise<void> {
    if ((await this.list(image)).includes(snapshot)) throw snapshotExists(image, snapshot);
    const staged = draft ?? stagedLayerPath(image);
    try {
      if (draft === undefined) await copyAfresh(image.path, staged, true);
      await finalizeFile(staged, 0o600, undefined);
      if (!(await claim(staged, copyPath(image.path, snapshot)))) throw snapshotExists(image, snapshot);
    } finally {
      await rm(staged, { force: true });
    }
  }

  async delete(image: SnapshotImage, snapshot: string): Promise<void> {
    await unlink(await this.require(image, snapshot));
    await syncFolder(dirname(image.path));
  }

  /** The image is replaced in one step, so an interrupted rollback leaves it as it was. */
  async rollback(image: SnapshotImage, snapshot: string, options: RollbackOptions = {}): Promise<void> {
    const copy = await this.require(image, snapshot);
    const folder = dirname(image.path);
    const staged = stagedLayerPath(image);
    const replacement = options.mayConsume ? copy : staged;
    try {
      if (replacement === staged) await copyAfresh(copy, staged, false);
      await finalizeFile(replacement, 0o600, this.owner);
      if (options.keepAs !== undefined) await keep(image.path, join(folder, basename(options.keepAs)));
      await rename(replacement, image.path);
    } finally {
      await rm(staged, { force: true });
    }
    await syncFolder(folder);
  }

  async source(image: SnapshotImage, snapshot: string): Promise<ImageSource> {
    return { source: { driver: 'file', filename: await this.require(image, snapshot) }, format: 'raw' };
  }

  async companions(image: SnapshotImage): Promise<string[]> {
    return (await this.list(image)).map((snapshot) => copyPath(image.path, snapshot));
  }

  /**
   * Like `claim`, for an image with its snapshots. They have both names while the image moves, so a crash can only
   * leave surplus links. Without hard links, they follow the image.
   */
  async claim(image: SnapshotImage, path: string, onPlaced: () => void): Promise<boolean> {
    const snapshots = await this.list(image);
    if (snapshots.length === 0) return claim(image.path, path, onPlaced);
    if ((await lstat(path).catch(ignoreMissing)) && !(await isSameFile(image.path, path))) return false;
    const moves = snapshots.map((name) => [copyPath(image.path, name), copyPath(path, name)] as const);
    const linked: string[] = [];
    let isClaimed = false;
    try {
      for (const [from, to] of moves) if (await tryLink(from, to)) linked.push(to);
      await syncFolder(dirname(path));
      isClaimed = await claim(image.path, path, onPlaced);
    } finally {
      // After a failure, the image may already have lost its old name.
      if (!isClaimed && (await lstat(image.path).catch(ignoreMissing)))
        for (const to of linked) await unlink(to);
    }
    if (!isClaimed) return false;
    for (const [from, to] of moves) await (linked.includes(to) ? unlink(from) : rename(from, to));
    await syncFolder(dirname(path));
    return true;
  }

  private async require(image: SnapshotImage, snapshot: string): Promise<string> {
    const path = copyPath(image.path, snapshot);
    if (!(await lstat(path).catch(ignoreMissing))?.isFile()) throw noSnapshot(snapshot);
    return path;
  }
}

/** After a crash, the staging file can be a second link to a finished snapshot, which must not be overwritten. */
async function copyAfresh(source: string, staged: string, keepsReserve: boolean): Promise<void> {
  await rm(staged, { force: true });
  await copySparse(source, staged, { keepsReserve });
}

/** Returns false if the file system has no hard links. */
async function tryLink(from: string, to: string): Promise<boolean> {
  try {
    await link(from, to);
  } catch (error) {
    if (linkErrors.includes(errorCode(error))) return false;
    if (errorCode(error) !== 'EEXIST' || !(await isSameFile(from, to))) throw error;
  }
  return true;
}

/** If `kept` exists, an earlier attempt has saved the discarded state, and the image may be rolled back already. */
async function keep(image: string, kept: string): Promise<void> {
  if (await lstat(kept).catch(ignoreMissing)) return;
  if (!(await tryLink(image, kept))) await rename(image, kept);
  await syncFolder(dirname(kept));
}
