/** Creates, clones, snapshots and resizes the subvolume images of a `btrfs` storage. See btrfs-layout.ts. */
import { chmod, mkdir, readdir, rm, rmdir } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { errorCode, type Owner, syncFolder } from '../../../host/files.ts';
import { run } from '../../../host/process/exec.ts';
import { isSyncPoint } from '../../copy/streams/snapshot-streams.ts';
import type { AllocateRequest } from '../../core/driver.ts';
import { createImage, type Preallocation, resizeImage } from '../../images/qemu-img.ts';
import {
  ownStagingPath,
  removeAbandonedStaging,
  removeStaleStagingFiles,
} from '../../sources/uploads/staging.ts';
import {
  assertNoNestedFiles,
  createSubvolume,
  deleteSubvolume,
  isSubvolume,
  limitSubvolume,
  moveSubvolume,
  renameNoReplace,
  replaceSubvolume,
  setSubvolumeReadOnly,
  snapshotSubvolume,
  subvolumeId,
  usageOf,
} from '../../tools/btrfs.ts';
import { exists, finalizeFile, makeFolder, notFound, takeImageName } from '../dir/dir-files.ts';
import { type DirLayout, folderMode } from '../dir/dir-layout.ts';
import { noSnapshot, snapshotExists } from '../dir/dir-snapshots.ts';
import {
  contentPath,
  type SubvolumeFormat,
  type SubvolumeImage,
  snapshotPath,
  subvolumePath,
} from './btrfs-layout.ts';

export interface NewSubvolume extends Pick<AllocateRequest, 'onStaged' | 'onPlaced' | 'reserved'> {
  readonly vmid: number;
  readonly format: SubvolumeFormat;
  /** File name of the new image. Defaults to the next free disk number. */
  readonly name?: string | undefined;
}

export interface BtrfsOptions {
  /** File owner for VM images. */
  readonly owner: Owner | undefined;
  readonly preallocation: Preallocation | undefined;
  /** Disables copy-on-write and checksums, so that images are overwritten in place. */
  readonly nocow: boolean;
}

export class BtrfsVolumes {
  constructor(
    private readonly layout: DirLayout,
    private readonly options: BtrfsOptions,
  ) {}

  /** Returns the image if its subvolume exists, and rejects with 'not-found' otherwise. */
  async find(image: SubvolumeImage): Promise<SubvolumeImage> {
    if (await isSubvolume(image.subvolume)) return image;
    throw notFound(image.name);
  }

  /**
   * Creates an empty image of `size` bytes. A container subvolume is unlimited if `size` is 0 or the file
   * system has quotas disabled.
   */
  create(request: NewSubvolume, size: number): Promise<string> {
    return this.place(request, async (path) => {
      await createSubvolume(path);
      if (request.format === 'subvol') {
        await limitSubvolume(path, size);
        return;
      }
      await chmod(path, 0o711);
      // Set NOCOW before creating the file, because it has no effect on a file that already contains data.
      if (this.options.nocow) await run('chattr', ['+C', path]);
      const file = contentPath(path, 'raw');
      await createImage(file, { format: 'raw', size, preallocation: this.options.preallocation });
      await finalizeFile(file, 0o600, this.options.owner);
    });
  }

  /** Creates a copy-on-write clone of `source`, or of its snapshot if `snapshot` is given. */
  async copy(source: SubvolumeImage, snapshot: string | undefined, request: NewSubvolume): Promise<string> {
    const from = snapshot === undefined ? source.subvolume : await this.findSnapshot(source, snapshot);
    if (snapshot === undefined && source.format === 'subvol') await assertNoNestedFiles(from);
    return this.place(request, (path) => this.copyTree(from, path, source.format));
  }

  async resize(image: SubvolumeImage, size: number): Promise<void> {
    if (image.format === 'raw') return resizeImage(contentPath(image.subvolume, 'raw'), 'raw', size);
    if (await limitSubvolume(image.subvolume, size)) return;
    throw new RyokanError(
      'unsupported',
      msg`[storage.noQuota] the size of '${image.name}' cannot be limited, as quotas are not enabled on its btrfs file system`,
    );
  }

  async remove(image: SubvolumeImage): Promise<void> {
    for (const name of await this.snapshotNames(image)) await deleteSubvolume(snapshotPath(image, name));
    await deleteSubvolume(image.subvolume);
    await removeAbandonedStaging(dirname(image.subvolume));
    // This fails, as intended, if the directory still holds other images.
    await rmdir(dirname(image.subvolume)).catch(() => {});
  }

  /** Returns the snapshot names, oldest first. */
  async snapshots(image: SubvolumeImage): Promise<string[]> {
    const names = (await this.snapshotNames(image)).filter((name) => !isSyncPoint(name));
    const aged = await Promise.all(
      names.map(async (name) => ({ name, id: await subvolumeId(snapshotPath(image, name)) })),
    );
    return aged.sort((a, b) => a.id - b.id).map(({ name }) => name);
  }

  async snapshotCreate(image: SubvolumeImage, snapshot: string): Promise<void> {
    const path = snapshotPath(image, snapshot);
    if (await isSubvolume(path)) throw snapshotExists({ name: image.name, path: image.subvolume }, snapshot);
    if (image.format === 'subvol') await assertNoNestedFiles(image.subvolume);
    await snapshotSubvolume(image.subvolume, path, { readOnly: true });
    await this.copyLimit(image.subvolume, path, image.format);
    await syncFolder(dirname(path));
  }

  async snapshotDelete(image: SubvolumeImage, snapshot: string): Promise<void> {
    await deleteSubvolume(await this.findSnapshot(image, snapshot));
  }

  /**
   * Rolls back to a snapshot. Works even if the image itself is missing, so an interrupted rollback can be
   * retried.
   */
  async snapshotRollback(image: SubvolumeImage, snapshot: string): Promise<void> {
    const from = await this.findSnapshot(image, snapshot);
    await this.stage(image.vmid, async (staged) => {
      await this.copyTree(from, join(staged, 'new'), image.format);
      await replaceSubvolume(image.subvolume, join(staged, 'new'));
      await syncFolder(dirname(image.subvolume));
    });
  }

  /** Returns the path of a snapshot. Rejects with 'not-found' if it does not exist. */
  async findSnapshot(image: SubvolumeImage, snapshot: string): Promise<string> {
    const path = snapshotPath(image, snapshot);
    if (!(await isSubvolume(path))) throw noSnapshot(snapshot);
    return path;
  }

  async makeBase(image: SubvolumeImage): Promise<string> {
    await this.dropSyncPoints(image);
    const file = image.file.replace(/^(vm|subvol)-/, (prefix) => (prefix === 'vm-' ? 'base-' : 'basevol-'));
    const path = subvolumePath(this.layout, { vmid: image.vmid, file });
    if (!(await renameNoReplace(image.subvolume, path))) throw exists(`${image.vmid}/${file}`);
    await setSubvolumeReadOnly(path);
    return `${image.vmid}/${file}`;
  }

  async rename(image: SubvolumeImage, request: NewSubvolume): Promise<string> {
    const { vmid, format } = request;
    await this.makeImageFolder(vmid, format);
    await this.dropSyncPoints(image);
    const file = await this.claim(image.subvolume, request, request.onPlaced, moveSubvolume);
    await this.followRename(image, { vmid, file });
    return `${vmid}/${file}`;
  }

  /** Moves the snapshots of an image that has been renamed to `to`. Idempotent. */
  async followRename(image: SubvolumeImage, to: Pick<SubvolumeImage, 'vmid' | 'file'>): Promise<void> {
    const subvolume = subvolumePath(this.layout, to);
    const snapshots = await this.snapshotNames(image).catch((error: unknown) => {
      // Once the image has left, any other operation may remove its directory if that is empty.
      if (errorCode(error) === 'ENOENT') return [];
      throw error;
    });
    for (const name of snapshots)
      if (!(await moveSubvolume(snapshotPath(image, name), snapshotPath({ subvolume }, name))))
        throw exists(`${to.vmid}/${to.file}@${name}`);
    if (snapshots.length > 0) await syncFolder(dirname(subvolume));
    await rmdir(dirname(image.subvolume)).catch(() => {});
  }

  /** Builds an image in a staging directory and renames it into place once it is complete. */
  private async place(request: NewSubvolume, make: (path: string) => Promise<void>): Promise<string> {
    const { vmid, format, onStaged, onPlaced } = request;
    await this.makeImageFolder(vmid, format);
    return this.stage(vmid, async (staged) => {
      onStaged?.(staged);
      const path = join(staged, 'new');
      await make(path);
      return `${vmid}/${await this.claim(path, request, onPlaced)}`;
    });
  }

  private async claim(
    from: string,
    nameRequest: NewSubvolume,
    onPlaced?: (name: string) => void,
    move = renameNoReplace,
  ): Promise<string> {
    return takeImageName(this.layout, nameRequest, async (file) => {
      const path = subvolumePath(this.layout, { vmid: nameRequest.vmid, file });
      if (!(await move(from, path))) return false;
      onPlaced?.(`${nameRequest.vmid}/${file}`);
      await syncFolder(dirname(path));
      return true;
    });
  }

  /**
   * Runs `work` with a temporary directory next to the images of `vmid`. Its contents are never listed as
   * images.
   */
  async stage<T>(vmid: number, work: (staged: string) => Promise<T>): Promise<T> {
    const folder = this.layout.imageFolder(vmid);
    await removeStaleStagingFiles(folder);
    await removeAbandonedStaging(folder);
    const staged = ownStagingPath(folder);
    await mkdir(staged, { mode: 0o700 });
    try {
      return await work(staged);
    } finally {
      for (const name of await readdir(staged)) await deleteSubvolume(join(staged, name));
      await rm(staged, { recursive: true });
      await rmdir(folder).catch(() => {});
    }
  }

  /**
   * Creates a guest's image directory. A container's directory is accessible only to root, because the
   * container's files may include setuid programs that any host user could otherwise run.
   */
  private async makeImageFolder(vmid: number, format: SubvolumeFormat): Promise<void> {
    const folder = this.layout.imageFolder(vmid);
    await makeFolder(this.layout.root, folder, folderMode('images'));
    if (format === 'subvol') await chmod(folder, 0o700);
  }

  private async copyTree(from: string, to: string, format: SubvolumeFormat): Promise<void> {
    await snapshotSubvolume(from, to);
    await this.copyLimit(from, to, format);
  }

  /**
   * Copies the quota limit to a snapshot or clone. A snapshot has its own quota group, so the copied limit
   * records the subvolume's size limit at the time of the snapshot.
   */
  private async copyLimit(from: string, to: string, format: SubvolumeFormat): Promise<void> {
    const limit = format === 'subvol' ? (await usageOf(from))?.limit : undefined;
    if (limit) await limitSubvolume(to, limit);
  }

  private async dropSyncPoints(image: SubvolumeImage): Promise<void> {
    for (const name of (await this.snapshotNames(image)).filter(isSyncPoint))
      await deleteSubvolume(snapshotPath(image, name));
  }

  private async snapshotNames(image: SubvolumeImage): Promise<string[]> {
    const prefix = `${basename(image.subvolume)}@`;
    const folder = dirname(image.subvolume);
    const snapshots: string[] = [];
    for (const name of await readdir(folder))
      if (name.startsWith(prefix) && (await isSubvolume(join(folder, name))))
        snapshots.push(name.slice(prefix.length));
    return snapshots;
  }
}
