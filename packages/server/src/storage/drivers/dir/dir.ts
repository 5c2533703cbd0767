/**
 * Driver for the `dir` storage type, which stores volumes as files in a directory. The layout matches Proxmox
 * VE, so both can use the same directory. Images are qcow2 (with snapshots and linked clones), raw (with copies as
 * snapshots) or vmdk.
 */

import type { Stats } from 'node:fs';
import { lstat, rm, rmdir, statfs, unlink } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import {
  type FileContent,
  type FileName,
  fileContents,
  formatImageName,
  type ImageFormat,
  type ImageName,
} from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { errorCode, ignoreNoSpace, type Owner, writeFileAtomic } from '../../../host/files.ts';
import { refusesWrites } from '../../../host/hardware/refuses-writes.ts';
import { findUser, guestUser } from '../../../host/process/users.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { BackupIndex } from '../../backup-index/backup-index.ts';
import { lacksFileSystem, type NodeFolders, OwnFileSystem } from '../../core/activation/own-file-system.ts';
import { backupLogOf } from '../../core/backup-log.ts';
import type { LayeredSnapshots, QemuBlockSource } from '../../core/block-layers.ts';
import { isOn } from '../../core/config/storage-config.ts';
import type {
  AllocateRequest,
  ContentType,
  ImageSource,
  Leftover,
  LinkedCloneOptions,
  ListFilter,
  RenameOptions,
  RollbackOptions,
  SnapshotCopies,
  StorageCapabilities,
  StorageConfig,
  StorageDriver,
  StorageStatus,
  VolumeAttributes,
  VolumeInfo,
} from '../../core/driver.ts';
import { withVolumeRules } from '../../core/volumes.ts';
import type { DatastoreContext } from '../../datastore/integrity/suspect-chunks.ts';
import { readImageHeader } from '../../images/image-header.ts';
import { volumeSizeFor } from '../../images/luks.ts';
import { createImage, type Preallocation, resizeImage } from '../../images/qemu-img.ts';
import { removeStaleStagingFiles } from '../../sources/uploads/staging.ts';
import { LayerSnapshots } from '../layer-snapshots.ts';
import { CopySnapshots } from './copy-snapshots.ts';
import { adoptFile } from './dir-adopt.ts';
import { DirDatastore } from './dir-datastore.ts';
import {
  assertFolderInside,
  chownToGuestUser,
  claim,
  existingFolders,
  exists,
  finalizeFile,
  makeFolder,
  openFoldersToGuestUser,
  statInside,
} from './dir-files.ts';
import { FileLayers, stagedLayerPath } from './dir-layers.ts';
import { DirLayout, folderMode } from './dir-layout.ts';
import { listLeftovers, removeLeftover } from './dir-leftovers.ts';
import { DirList, notesSuffix, protectedSuffix } from './dir-list.ts';
import { ImagePlacement } from './dir-placement.ts';
import { type DirSnapshots, InternalSnapshots, type SnapshotImage } from './dir-snapshots.ts';

const allFormats = ['raw', 'qcow2', 'vmdk', 'luks'] as const satisfies readonly ImageFormat[];

export interface DirOptions {
  /** File owner for images. Defaults to the guest system user, if that user exists. */
  readonly owner?: Owner;
  readonly datastore?: DatastoreContext;
  readonly node?: NodeFolders;
  /** See `FolderDatastoreOptions`. */
  readonly assertResponds?: () => Promise<unknown>;
}

export function createDirDriver(config: StorageConfig, options: DirOptions = {}): StorageDriver {
  return withVolumeRules(config.storage, new DirDriver(config, options));
}

/** Creates a `dir` driver without the checks in volumes.ts, for drivers that are built on top of it. */
export function createPlainDirDriver(config: StorageConfig, options: DirOptions = {}): StorageDriver {
  return new DirDriver(config, options);
}

class DirDriver implements StorageDriver {
  readonly capabilities: StorageCapabilities;
  private readonly storage: string;
  private readonly properties: Readonly<Record<string, string>>;
  private readonly layout: DirLayout;
  private readonly fileSystem: OwnFileSystem;
  private readonly contents: DirList;
  private readonly index: BackupIndex;
  private readonly owner: Owner | undefined;
  private readonly placement: ImagePlacement;
  private readonly snapshots: DirSnapshots;
  private readonly copies: CopySnapshots;
  readonly layers?: LayeredSnapshots;
  readonly finishRename?: (name: string, to: string) => Promise<void>;
  readonly datastore: DirDatastore;

  constructor(config: StorageConfig, options: DirOptions) {
    const { path, format, shared, 'content-dirs': contentDirs } = config.properties;
    if (!path?.startsWith('/')) {
      throw new RyokanError(
        'state',
        msg`[storage.noPath] storage '${config.storage}' has no absolute path in storage.cfg`,
      );
    }
    this.storage = config.storage;
    this.properties = config.properties;
    this.layout = new DirLayout(path, contentDirs);
    this.fileSystem = new OwnFileSystem(config, this.layout, options.node);
    this.index = new BackupIndex(options.node?.indexFolder ?? options.node?.dataFolder, config.storage);
    this.contents = new DirList(this.layout, this.index);
    this.datastore = new DirDatastore(this.layout.folder('backup'), {
      isTarget: isOn(config.properties.deduplicate),
      ...options.datastore,
      assertResponds: options.assertResponds,
      assertMounted: () => this.fileSystem.assertPresent('backup'),
      immutableDays: Number(config.properties['immutable-days'] ?? 0),
    });
    this.owner = options.owner ?? findUser(guestUser);
    this.placement = new ImagePlacement(this.layout, this.fileSystem, this.owner);
    const layered = isOn(config.properties['snapshot-as-volume-chain']);
    const layers = new LayerSnapshots(new FileLayers(this.owner));
    this.snapshots = layered ? layers : new InternalSnapshots();
    this.copies = new CopySnapshots(this.owner);
    if (layered) this.layers = layers.live((name) => this.liveImage(name));
    if (layered) this.finishRename = (name, to) => this.followRename(name, to);
    this.capabilities = {
      content: ['images', 'rootdir', ...fileContents],
      imageFormats: [...allFormats].sort((a, b) => Number(b === format) - Number(a === format)),
      flatNames: false,
      localPath: true,
      shared: isOn(shared),
      snapshot: ['qcow2'],
      copiedSnapshot: ['raw'],
      liveSnapshot: layered ? 'layers' : 'qemu',
      rollbackToNewestOnly: false,
      linkedClone: ['raw', 'qcow2', 'vmdk'],
      snapshotClone: [],
      independentClones: [],
      resize: true,
      directIo: true,
      thin: true,
      incrementalSend: false,
      attributes: ['backup'],
    };
  }

  async activate(): Promise<void> {
    await this.prepareFolders().catch(async (error: unknown) => {
      // If the disk was unmounted meanwhile, this error names its mount point.
      if (errorCode(error) === 'ENOENT') await this.fileSystem.assertPresent();
      throw error;
    });
  }

  private async prepareFolders(): Promise<void> {
    const { root } = this.layout;
    const contents = ['images', ...fileContents] as const;
    // Find the folders before checking the mount. Otherwise, a disk that is unmounted right after the check would seem
    // to lack them, and they would be created on the system disk.
    const existing = await existingFolders([root, ...contents.map((content) => this.layout.folder(content))]);
    await this.fileSystem.activate(() =>
      !existing.has(root) && this.mayCreate('create-base-path')
        ? makeFolder(root, root, 0o755)
        : statfs(root),
    );
    if (!this.mayCreate('create-subdirs')) return;
    for (const content of contents) {
      if (content === 'backup' && (await this.lacksBackupDisk())) continue;
      const folder = this.layout.folder(content);
      if (existing.has(folder)) await assertFolderInside(root, folder);
      // A full storage must stay available, so that the user can delete from it.
      else await makeFolder(root, folder, folderMode(content)).catch(ignoreNoSpace);
    }
  }

  async deactivate(): Promise<void> {}

  async status(): Promise<StorageStatus> {
    await this.fileSystem.assertPresent();
    const { bsize, blocks, bfree, bavail, files, ffree } = await statfs(this.layout.root);
    return {
      total: blocks * bsize,
      used: (blocks - bfree) * bsize,
      available: bavail * bsize,
      active: true,
      ...(files > 0 && ffree <= files ? { inodes: 1 - ffree / files } : {}),
      ...((await this.isReadOnly()) ? { readOnly: true } : {}),
    };
  }

  /** Checks the folder of the disks, or else of the backups. It can have its own file system or permissions. */
  private async isReadOnly(): Promise<boolean> {
    const { content: allowed = 'images,backup' } = this.properties;
    for (const content of ['images', 'backup'] as const) {
      const folder = this.layout.folder(content);
      const isUsed = allowed.replace('rootdir', 'images').includes(content);
      if (isUsed && (await lstat(folder).catch(() => undefined))) return refusesWrites(folder);
    }
    return refusesWrites(this.layout.root);
  }

  async list(filter: ListFilter = {}): Promise<VolumeInfo[]> {
    const files = await this.contents.list(filter);
    // The file system may have been unmounted since the activation. Its volumes are then unknown, not absent.
    await this.fileSystem.assertPresent(filter.content);
    if (filter.content !== undefined && filter.content !== 'backup') return files;
    return [...files, ...(await this.datastore.list(filter, this.index))];
  }

  async info(name: string): Promise<VolumeInfo> {
    const unlessUnmounted = async (error: unknown): Promise<never> => {
      await this.fileSystem.assertPresent(name.startsWith('backup/') ? 'backup' : undefined);
      throw error;
    };
    if (this.datastore.has(name)) return this.datastore.info(name).catch(unlessUnmounted);
    const { volume, path, stats } = await this.find(name).catch(unlessUnmounted);
    return volume.kind === 'image'
      ? this.contents.image(volume, path, stats)
      : this.contents.file(volume, path, stats);
  }

  async allocate({ vmid, name, size, onStaged, onPlaced, ...request }: AllocateRequest): Promise<string> {
    const format = request.format as ImageFormat;
    const preallocation = this.properties.preallocation as Preallocation | undefined;
    const make = (path: string) => {
      onStaged?.(path);
      const encrypted = format === 'luks';
      const bytes = volumeSizeFor(format, size);
      return createImage(path, { format: encrypted ? 'raw' : format, size: bytes, preallocation });
    };
    return this.placement.create(vmid, format, { name, reserved: request.reserved }, make, onPlaced);
  }

  async remove(name: string): Promise<void> {
    if (this.datastore.has(name)) return this.datastore.remove(name);
    const { volume, path } = await this.find(name);
    if (volume.kind === 'image') {
      const layers = await this.snapshotsOf(name).companions({ name, path });
      // Remove the staged overlay first, so that the volume still exists and removal can be retried if this
      // fails.
      await rm(stagedLayerPath({ path }), { force: true });
      await unlink(path);
      for (const layer of layers) await unlink(layer);
      // This fails, as intended, if the directory still holds other images.
      await rmdir(this.layout.imageFolder(volume.vmid)).catch(() => {});
      return;
    }
    await unlink(path);
    if (volume.content !== 'backup') return;
    await rm(path + notesSuffix, { force: true });
    await rm(backupLogOf(path), { force: true });
  }

  leftovers(): Promise<Leftover[]> {
    return listLeftovers(this.layout);
  }

  removeLeftover(name: string): Promise<void> {
    return removeLeftover(this.layout, name);
  }

  path(name: string): string {
    return this.layout.locate(name).path;
  }

  blockSource(name: string): QemuBlockSource {
    return { driver: 'file', filename: this.path(name) };
  }

  /**
   * Gives the guest user ownership of an image and its backing chain. Images created by Proxmox VE are owned
   * by root, but guests do not run as root in Ryokan.
   */
  async prepare(name: string): Promise<void> {
    const { volume, path } = this.layout.locate(name);
    if (volume.kind !== 'image' || volume.format === 'subvol' || !this.owner) return;
    // The loop below stops at an image that the guest user already owns, such as a new linked clone.
    if (volume.base) await this.prepare(formatImageName(volume.base));
    const isInside = (file: string) =>
      statInside(this.layout.folder('images'), file, name).then(
        () => true,
        () => false,
      );
    let next = path;
    while (await isInside(next)) {
      await openFoldersToGuestUser(this.layout.folder('images'), next, this.owner);
      if (!(await chownToGuestUser(next, this.owner))) break;
      const header = await readImageHeader(next, 'qcow2').catch(() => undefined);
      next = header?.backingFile === undefined ? '' : resolve(dirname(next), header.backingFile);
    }
  }

  async resize(name: string, size: number, isOpen = false): Promise<void> {
    const { volume, path } = await this.findImage(name);
    if (volume.format === 'vmdk') {
      throw new RyokanError(
        'unsupported',
        msg`[storage.imageFormat] storage '${this.storage}' does not support ${'growing'} in format '${'vmdk'}'; possible: ${'raw, qcow2'}`,
      );
    }
    const { format } = volume;
    if (!isOpen) await resizeImage(path, format === 'luks' ? 'raw' : format, volumeSizeFor(format, size));
  }

  async snapshotCreate(name: string, snapshot: string, draft?: string): Promise<void> {
    await this.snapshotsOf(name).create(await this.findSnapshotted(name), snapshot, draft);
  }

  async snapshotDelete(name: string, snapshot: string): Promise<void> {
    await this.snapshotsOf(name).delete(await this.findSnapshotted(name), snapshot);
  }

  async snapshotRollback(name: string, snapshot: string, options?: RollbackOptions): Promise<void> {
    await this.snapshotsOf(name).rollback(await this.findSnapshotted(name), snapshot, options);
  }

  async snapshotList(name: string): Promise<string[]> {
    return this.snapshotsOf(name).list(await this.findSnapshotted(name));
  }

  async snapshotCopies(name: string): Promise<SnapshotCopies> {
    return this.copies.describe(await this.findSnapshotted(name));
  }

  async snapshotSource(name: string, snapshot: string): Promise<ImageSource> {
    return this.snapshotsOf(name).source(await this.findSnapshotted(name), snapshot);
  }

  async makeBase(name: string): Promise<string> {
    const { volume, path, stats } = await this.findImage(name);
    await this.assertNoLayers(name, path);
    const file = volume.file.replace(/^vm-/, 'base-');
    const { parent } = await this.contents.image(volume, path, stats);
    const base: ImageName = { ...volume, file, isBase: true };
    const baseName = formatImageName(base);
    if (!(await claim(path, this.layout.imagePath(base)))) throw exists(baseName);
    await finalizeFile(this.layout.imagePath(base), 0o440, this.owner);
    return parent === undefined ? baseName : `${parent}/${baseName}`;
  }

  async linkedClone(base: string, vmid: number, options: LinkedCloneOptions = {}): Promise<string> {
    const { volume } = await this.findImage(base);
    const backing = { file: this.layout.backingFileOf(volume), format: volume.format };
    const make = (path: string) => {
      options.onStaged?.(path);
      return createImage(path, { format: 'qcow2', backing });
    };
    const onPlaced = (volumeName: string) => options.onPlaced?.(`${formatImageName(volume)}/${volumeName}`);
    const name = await this.placement.create(vmid, 'qcow2', {}, make, onPlaced);
    // Check the base again. A concurrent removal may have deleted it before this clone became visible.
    await this.findImage(base).catch(async (error: unknown) => {
      await unlink(this.path(name));
      throw error;
    });
    return `${formatImageName(volume)}/${name}`;
  }

  async rename(name: string, vmid: number, options: RenameOptions = {}): Promise<string> {
    const { volume, path, stats } = await this.findImage(name);
    const hasLayers = (await this.snapshots.companions({ name, path })).length > 0;
    if (!options.withSnapshots) await this.assertNoLayers(name, path);
    const { parent } = await this.contents.image(volume, path, stats);
    const named = (volumeName: string) => (parent === undefined ? volumeName : `${parent}/${volumeName}`);
    const onPlaced = (volumeName: string) => options.onPlaced?.(named(volumeName));
    await makeFolder(this.layout.root, this.layout.imageFolder(vmid), folderMode('images'));
    const move = (to: string, placed: () => void) => this.copies.claim({ name, path }, to, placed);
    const file = await this.placement.claimName(vmid, volume.format, options, move, onPlaced);
    if (hasLayers) await this.followRename(name, `${vmid}/${file}`);
    await rmdir(this.layout.imageFolder(volume.vmid)).catch(() => {});
    return named(`${vmid}/${file}`);
  }

  async adopt(
    content: ContentType,
    fileName: string,
    sourcePath: string,
    task?: TaskContext,
  ): Promise<string> {
    await this.fileSystem.assertPresent(content);
    return adoptFile(this.layout, content as FileContent, fileName, sourcePath, task);
  }

  async setAttributes(name: string, attributes: VolumeAttributes): Promise<void> {
    if (this.datastore.has(name)) return this.datastore.setAttributes(name, attributes);
    const { path } = await this.find(name);
    const { notes } = attributes;
    if (notes === '') await rm(path + notesSuffix, { force: true });
    else if (notes !== undefined) await writeFileAtomic(path + notesSuffix, notes, { mode: 0o600 });
    if (attributes.protected === true) await writeFileAtomic(path + protectedSuffix, '', { mode: 0o600 });
    if (attributes.protected === false) await rm(path + protectedSuffix, { force: true });
  }

  async stagingFolder(content: FileContent): Promise<string> {
    await this.fileSystem.assertPresent(content);
    const folder = this.layout.folder(content);
    await makeFolder(this.layout.root, folder, folderMode(content));
    await removeStaleStagingFiles(folder);
    return folder;
  }

  private async followRename(name: string, to: string): Promise<void> {
    // Only qcow2 images have layers.
    if (!name.endsWith('.qcow2')) return;
    const path = this.path(name);
    // The directory is gone if all layers have left it, but their backing file names may still be the old ones.
    await makeFolder(this.layout.root, dirname(path), folderMode('images'));
    await this.snapshots.followRename?.({ name, path }, await this.findSnapshotted(to));
    await rmdir(dirname(path)).catch(() => {});
  }

  private async find(
    name: string,
  ): Promise<{ readonly volume: ImageName | FileName; readonly path: string; readonly stats: Stats }> {
    const { volume, path } = this.layout.locate(name);
    return { volume, path, stats: await statInside(this.layout.root, path, name) };
  }

  private async findImage(
    name: string,
  ): Promise<{ readonly volume: ImageName; readonly path: string; readonly stats: Stats }> {
    const { volume, path, stats } = await this.find(name);
    if (volume.kind !== 'image')
      throw new RyokanError('unsupported', msg`[storage.notImage] volume '${name}' is not a disk image`);
    return { volume, path, stats };
  }

  private snapshotsOf(name: string): DirSnapshots {
    return name.endsWith('.raw') ? this.copies : this.snapshots;
  }

  private async findSnapshotted(name: string): Promise<SnapshotImage> {
    const { path } = await this.findImage(name);
    return { name, path };
  }

  /**
   * Resolves the image of a running guest. Tolerates a missing file, because an interrupted snapshot may have
   * renamed it.
   */
  private async liveImage(name: string): Promise<SnapshotImage> {
    try {
      return await this.findSnapshotted(name);
    } catch (error) {
      if (!(error instanceof RyokanError) || error.code !== 'not-found') throw error;
      return { name, path: this.path(name) };
    }
  }

  /**
   * Throws if the image has snapshots in files of their own. They belong to the image by their names, so it cannot
   * be renamed without them.
   */
  private async assertNoLayers(name: string, path: string): Promise<void> {
    if ((await this.snapshotsOf(name).companions({ name, path })).length === 0) return;
    throw new RyokanError('state', msg`[storage.hasSnapshots] '${name}' has snapshots. Remove them first`);
  }

  private lacksBackupDisk(): Promise<boolean> {
    return this.fileSystem.assertPresent('backup').then(() => false, lacksFileSystem);
  }

  private mayCreate(property: 'create-base-path' | 'create-subdirs'): boolean {
    const value = this.properties[property] ?? this.properties.mkdir;
    return value === undefined || isOn(value);
  }
}
