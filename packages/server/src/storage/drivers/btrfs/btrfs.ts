/**
 * Driver for the `btrfs` storage type, a directory on a btrfs file system. Raw images and container file
 * trees are subvolumes, so their snapshots and clones share unchanged data (see btrfs-layout.ts). Everything
 * else is stored as plain files, as on a `dir` storage.
 */

import { lstat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import type { FileContent } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Owner } from '../../../host/files.ts';
import { findUser, guestUser } from '../../../host/process/users.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { SnapshotStreams } from '../../copy/streams/snapshot-streams.ts';
import { OwnFileSystem } from '../../core/activation/own-file-system.ts';
import type { QemuBlockSource } from '../../core/block-layers.ts';
import { isOn } from '../../core/config/storage-config.ts';
import type {
  AllocateRequest,
  ContentType,
  ImageSource,
  Leftover,
  LinkedCloneOptions,
  RenameOptions,
  StorageCapabilities,
  StorageConfig,
  StorageDriver,
  StorageStatus,
  VolumeAttributes,
  VolumeInfo,
} from '../../core/driver.ts';
import { withVolumeRules } from '../../core/volumes.ts';
import type { Datastore } from '../../datastore/datastore.ts';
import type { Preallocation } from '../../images/qemu-img.ts';
import { isBtrfs, isSubvolume } from '../../tools/btrfs.ts';
import { createPlainDirDriver, type DirOptions } from '../dir/dir.ts';
import { chownToGuestUser, openFoldersToGuestUser } from '../dir/dir-files.ts';
import { DirLayout } from '../dir/dir-layout.ts';
import { listLeftovers, removeLeftover } from '../dir/dir-leftovers.ts';
import { contentPath, locateSubvolume, type SubvolumeImage, subvolumeFormats } from './btrfs-layout.ts';
import { infoOfSubvolume, listSubvolumes } from './btrfs-list.ts';
import { btrfsSnapshotStreams } from './btrfs-streams.ts';
import { BtrfsVolumes } from './btrfs-volumes.ts';

export function createBtrfsDriver(config: StorageConfig, options: DirOptions = {}): StorageDriver {
  return withVolumeRules(config.storage, new BtrfsDriver(config, options));
}

class BtrfsDriver implements StorageDriver {
  readonly capabilities: StorageCapabilities;
  readonly datastore?: Datastore;
  readonly snapshotStreams: SnapshotStreams;
  private readonly storage: string;
  /** `dir` driver that handles every volume that is not a subvolume. */
  private readonly files: StorageDriver;
  private readonly layout: DirLayout;
  private readonly volumes: BtrfsVolumes;
  private readonly fileSystem: OwnFileSystem;
  private readonly owner: Owner | undefined;

  constructor(config: StorageConfig, options: DirOptions) {
    const { path = '', 'content-dirs': contentDirs, preallocation, nocow, format } = config.properties;
    this.storage = config.storage;
    this.files = createPlainDirDriver(config, options);
    if (this.files.datastore) this.datastore = this.files.datastore;
    this.layout = new DirLayout(path, contentDirs);
    this.fileSystem = new OwnFileSystem(config, this.layout, options.node);
    this.owner = options.owner ?? findUser(guestUser);
    this.volumes = new BtrfsVolumes(this.layout, {
      owner: this.owner,
      preallocation: preallocation as Preallocation | undefined,
      nocow: isOn(nocow),
    });
    this.snapshotStreams = btrfsSnapshotStreams(this.volumes, (name) => this.requireSubvolume(name));
    const formats = ['raw', 'subvol', 'qcow2', 'vmdk'] as const;
    const all = [...formats, 'luks'] as const;
    this.capabilities = {
      ...this.files.capabilities,
      copiedSnapshot: [],
      imageFormats: [...all].sort((a, b) => Number(b === format) - Number(a === format)),
      snapshot: subvolumeFormats,
      liveSnapshot: 'storage',
      linkedClone: formats,
      snapshotClone: subvolumeFormats,
      independentClones: subvolumeFormats,
      // With O_DIRECT, a guest can modify a block while it is being written, which would invalidate the btrfs
      // checksum. NOCOW files have no checksums.
      directIo: isOn(nocow),
    };
  }

  async activate(): Promise<void> {
    const { root } = this.layout;
    await this.fileSystem.assertPresent();
    // Check the file system before creating any directories. If the root does not exist yet, check its
    // nearest existing parent.
    if (!(await isBtrfs(await nearestExistingPath(root)))) {
      throw new RyokanError(
        'state',
        msg`[storage.notBtrfs] storage '${this.storage}': ${root} is not on a btrfs file system. Mount one there, or use the storage type 'dir'`,
      );
    }
    await this.files.activate();
  }

  deactivate(): Promise<void> {
    return this.files.deactivate();
  }

  status(): Promise<StorageStatus> {
    return this.files.status();
  }

  async list(filter: { content?: ContentType; vmid?: number } = {}): Promise<VolumeInfo[]> {
    const files = (await this.files.list(filter)).filter((info) => !isSubvolumeFormat(info));
    if (filter.content !== undefined && filter.content !== 'images') return files;
    return [...(await listSubvolumes(this.layout, filter.vmid)), ...files];
  }

  async info(name: string): Promise<VolumeInfo> {
    const image = this.locate(name);
    if (!image) return this.files.info(name);
    return infoOfSubvolume(this.layout, image).catch(async (error: unknown) => {
      await this.fileSystem.assertPresent();
      throw error;
    });
  }

  async assertExists(name: string): Promise<void> {
    const image = this.locate(name);
    if (image?.format !== 'subvol' || !(await isSubvolume(image.subvolume))) await this.info(name);
  }

  async allocate(request: AllocateRequest): Promise<string> {
    const format = subvolumeFormats.find((candidate) => candidate === request.format);
    if (format === undefined) return this.files.allocate(request);
    await this.fileSystem.assertPresent();
    return this.volumes.create({ ...request, format }, request.size);
  }

  async remove(name: string): Promise<void> {
    const image = this.locate(name);
    if (!image) return this.files.remove(name);
    await this.volumes.remove(await this.volumes.find(image));
  }

  leftovers(): Promise<Leftover[]> {
    return listLeftovers(this.layout);
  }

  removeLeftover(name: string): Promise<void> {
    return removeLeftover(this.layout, name);
  }

  async prepare(name: string): Promise<void> {
    const image = this.locate(name);
    if (!image) await this.files.prepare?.(name);
    else if (image.format !== 'subvol' && this.owner) {
      await openFoldersToGuestUser(this.layout.folder('images'), this.path(name), this.owner);
      await chownToGuestUser(this.path(name), this.owner);
    }
  }

  path(name: string): string {
    const image = this.locate(name);
    return image ? contentPath(image.subvolume, image.format) : this.files.path(name);
  }

  blockSource(name: string): QemuBlockSource {
    return { driver: 'file', filename: this.path(name) };
  }

  async resize(name: string, size: number, isOpen?: boolean): Promise<void> {
    const image = this.locate(name);
    if (!image) return this.files.resize(name, size, isOpen);
    if (isOpen) return;
    await this.volumes.resize(image, size);
  }

  async snapshotCreate(name: string, snapshot: string): Promise<void> {
    await this.volumes.snapshotCreate(await this.volumes.find(this.requireSubvolume(name)), snapshot);
  }

  async snapshotDelete(name: string, snapshot: string): Promise<void> {
    await this.volumes.snapshotDelete(this.requireSubvolume(name), snapshot);
  }

  async snapshotRollback(name: string, snapshot: string): Promise<void> {
    await this.volumes.snapshotRollback(this.requireSubvolume(name), snapshot);
  }

  async snapshotList(name: string): Promise<string[]> {
    return this.volumes.snapshots(await this.volumes.find(this.requireSubvolume(name)));
  }

  async snapshotSource(name: string, snapshot: string): Promise<ImageSource> {
    const image = this.requireSubvolume(name);
    const filename = contentPath(await this.volumes.findSnapshot(image, snapshot), image.format);
    return { source: { driver: 'file', filename }, format: image.format };
  }

  async makeBase(name: string): Promise<string> {
    const image = this.locate(name);
    if (!image) return this.files.makeBase(name);
    await this.assertNoSnapshots(image);
    return this.volumes.makeBase(image);
  }

  async linkedClone(base: string, vmid: number, options: LinkedCloneOptions = {}): Promise<string> {
    const image = this.locate(base);
    if (!image) return this.files.linkedClone(base, vmid, options);
    const { snapshot, ...callbacks } = options;
    await this.volumes.find(image);
    return this.volumes.copy(image, snapshot, { ...callbacks, vmid, format: image.format });
  }

  async rename(name: string, vmid: number, options: RenameOptions = {}): Promise<string> {
    const image = this.locate(name);
    if (!image) return this.files.rename(name, vmid, options);
    const { format } = image;
    if (!options.withSnapshots) await this.assertNoSnapshots(image);
    return this.volumes.rename(image, { ...options, vmid, format });
  }

  async copyInstantly(name: string, file: string): Promise<boolean> {
    const image = this.locate(name);
    if (image)
      await this.volumes.copy(image, undefined, { vmid: image.vmid, format: image.format, name: file });
    return image !== undefined;
  }

  async finishRename(name: string, to: string): Promise<void> {
    const image = this.locate(name);
    if (image) await this.volumes.followRename(image, this.requireSubvolume(to));
    else await this.files.finishRename?.(name, to);
  }

  adopt(content: ContentType, fileName: string, sourcePath: string, task?: TaskContext): Promise<string> {
    return this.files.adopt(content, fileName, sourcePath, task);
  }

  async setAttributes(name: string, attributes: VolumeAttributes): Promise<void> {
    await this.files.setAttributes(name, attributes);
  }

  stagingFolder(content: FileContent): Promise<string | undefined> {
    return this.files.stagingFolder(content);
  }

  private locate(name: string): SubvolumeImage | undefined {
    return locateSubvolume(this.layout, name);
  }

  /**
   * Returns the subvolume image for a snapshot operation. Throws 'unsupported' if the volume is not a
   * subvolume.
   */
  private requireSubvolume(name: string): SubvolumeImage {
    const image = this.locate(name);
    if (image) return image;
    throw new RyokanError(
      'unsupported',
      msg`[storage.snapshotFormats] storage '${this.storage}' supports snapshots only for the formats ${subvolumeFormats.join(', ')}, not for '${name}'`,
    );
  }

  private async assertNoSnapshots(image: SubvolumeImage): Promise<void> {
    if ((await this.volumes.snapshots(image)).length === 0) return;
    throw new RyokanError(
      'state',
      msg`[storage.hasSnapshots] '${image.name}' has snapshots. Remove them first`,
    );
  }
}

/** Returns the path itself if it exists, and otherwise its nearest existing ancestor. */
async function nearestExistingPath(path: string): Promise<string> {
  return (await lstat(path).catch(() => undefined)) || path === '/'
    ? path
    : nearestExistingPath(dirname(path));
}

const isSubvolumeFormat = ({ format }: Pick<VolumeInfo, 'format'>): boolean =>
  subvolumeFormats.some((candidate) => candidate === format);
