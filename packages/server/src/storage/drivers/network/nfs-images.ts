/**
 * Driver for the `nfs` storage type on nodes whose kernel has no NFS support. It handles only VM disks, which
 * QEMU accesses with its built-in NFS client. Names and layout match the mounted variant, so both kinds of
 * nodes can share a storage.
 */

import { randomBytes } from 'node:crypto';
import { posix } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import {
  formatImageName,
  type ImageFormat,
  type ImageName,
  parseVolumeName,
} from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { findUser, guestUser } from '../../../host/process/users.ts';
import { deadline } from '../../../util/deadline.ts';
import type { QemuBlockSource } from '../../core/block-layers.ts';
import { isOn } from '../../core/config/storage-config.ts';
import type {
  AllocateRequest,
  ContentType,
  ImageSource,
  ImageUsage,
  Leftover,
  RenameOptions,
  StorageCapabilities,
  StorageConfig,
  StorageDriver,
  StorageStatus,
  VolumeInfo,
} from '../../core/driver.ts';
import { needsNfsMountError, serverUnreachableError } from '../../core/errors.ts';
import { withVolumeRules } from '../../core/volumes.ts';
import { type ImageHeader, readImageHeaderOf } from '../../images/image-header.ts';
import { freeDiskNumber, type Naming } from '../../images/image-names.ts';
import { diskSizeIn, volumeSizeFor } from '../../images/luks.ts';
import { createImage, imageDetails, imageSnapshot, resizeImage } from '../../images/qemu-img.ts';
import { assertSnapshotFits } from '../../images/snapshot-size.ts';
import { stagingPrefix } from '../../sources/uploads/staging.ts';
import { NfsClient, type NfsEntry, NfsError } from '../../tools/nfs/client.ts';
import { notFound } from '../dir/dir-files.ts';
import { noSnapshot, snapshotExists } from '../dir/dir-snapshots.ts';

export const createNfsImagesDriver = (config: StorageConfig): StorageDriver =>
  withVolumeRules(config.storage, new NfsImages(config));

const chainOption = 'snapshot-as-volume-chain';
const responseTimeout = deadline(5000, 'load');

class NfsImages implements StorageDriver {
  readonly capabilities: StorageCapabilities = {
    content: ['images'],
    imageFormats: ['qcow2', 'raw', 'luks'],
    flatNames: false,
    localPath: false,
    shared: true,
    snapshot: ['qcow2'],
    liveSnapshot: 'qemu',
    rollbackToNewestOnly: false,
    linkedClone: [],
    snapshotClone: [],
    independentClones: [],
    resize: true,
    directIo: false,
    thin: true,
    incrementalSend: false,
    attributes: [],
  };
  private readonly storage: string;
  private readonly server: string;
  private readonly folder: string;
  private readonly client: NfsClient;
  private readonly isChained: boolean;

  constructor({ storage, properties }: StorageConfig) {
    this.storage = storage;
    this.isChained = isOn(properties[chainOption]);
    this.server = properties.server ?? '';
    const folder = posix.resolve('/', properties.export ?? '');
    this.folder = folder === '/' ? '' : folder;
    this.client = new NfsClient(this.server, folder, responseTimeout.ms());
  }

  async activate(): Promise<void> {
    await this.translateErrors(this.client.makeFolder('images', 0o711));
  }

  async deactivate(): Promise<void> {
    await this.client.close();
  }

  async status(): Promise<StorageStatus> {
    const { total, free, available } = await this.translateErrors(this.client.space());
    return { total, used: total - free, available, active: true };
  }

  async list({ content, vmid }: { content?: ContentType; vmid?: number } = {}): Promise<VolumeInfo[]> {
    if (content !== undefined && content !== 'images') return [];
    const folders =
      vmid === undefined ? await this.entries('images') : [{ name: String(vmid), isFolder: true }];
    const owners = folders.filter((entry) => entry.isFolder && /^[1-9]\d{2,8}$/.test(entry.name));
    const found: VolumeInfo[] = [];
    for (const { name: owner } of owners) {
      for (const entry of await this.entries(`images/${owner}`)) {
        const info = entry.isFile ? await this.describe(`${owner}/${entry.name}`, entry) : undefined;
        if (info) found.push(info);
      }
    }
    return found;
  }

  async info(name: string): Promise<VolumeInfo> {
    const { vmid, file } = parse(name);
    const entry = (await this.entries(`images/${vmid}`)).find((candidate) => candidate.name === file);
    const info = entry && (await this.describe(name, entry));
    if (info) return info;
    throw new RyokanError('not-found', msg`[storage.volumeMissing] volume '${name}' does not exist`);
  }

  /** NFSv3 does not track open files. Every write changes the ctime. */
  async usage(name: string): Promise<ImageUsage> {
    return { lastWrite: (await this.info(name)).ctime };
  }

  async allocate({ vmid, name, size, onPlaced, ...request }: AllocateRequest): Promise<string> {
    const format = request.format as ImageFormat;
    const folder = `images/${vmid}`;
    await this.translateErrors(this.client.makeFolder(folder, 0o711));
    // Create the image under a staging name so that it appears only when complete, as on a mounted storage.
    const staged = `${folder}/${stagingPrefix}${randomBytes(8).toString('hex')}.${format}`;
    try {
      const plain = format === 'luks' ? 'raw' : format;
      await createImage(this.url(staged), { format: plain, size: volumeSizeFor(format, size) });
      const owner = findUser(guestUser) ?? { uid: 0, gid: 0 };
      await this.translateErrors(this.client.setOwner(staged, owner, 0o600));
      return await this.claim(staged, vmid, format, { name, reserved: request.reserved }, onPlaced);
    } finally {
      await this.client.remove(staged).catch(() => {});
      await this.client.removeFolder(folder).catch(() => {});
    }
  }

  async remove(name: string): Promise<void> {
    const { vmid } = parse(name);
    const layers = await this.layersOf(name);
    for (const path of [`images/${name}`, ...layers]) await this.translateErrors(this.client.remove(path));
    await this.client.removeFolder(`images/${vmid}`).catch(() => {});
  }

  async leftovers(): Promise<Leftover[]> {
    const found: Leftover[] = [];
    for (const { name: owner, isFolder } of await this.entries('images')) {
      if (!isFolder || !/^[1-9]\d{2,8}$/.test(owner)) continue;
      for (const { name, isFile, size, used, ctime: time } of await this.entries(`images/${owner}`))
        if (isFile && name.startsWith(stagingPrefix))
          found.push({ name: `${owner}/${name}`, kind: 'temporary', size, used, time, vmid: Number(owner) });
    }
    return found;
  }

  async removeLeftover(name: string): Promise<void> {
    if (!(await this.leftovers()).some((leftover) => leftover.name === name)) throw notFound(name);
    await this.translateErrors(this.client.remove(`images/${name}`));
  }

  path(name: string): string {
    parse(name);
    throw new RyokanError(
      'unsupported',
      msg`[storage.noLocalPath] volumes of a storage of type '${'nfs'}' have no path on the node`,
    );
  }

  blockSource(name: string): QemuBlockSource {
    parse(name);
    const path = `${this.folder}/images/${name}`;
    return { driver: 'nfs', server: { type: 'inet', host: this.server }, path };
  }

  async resize(name: string, size: number, isOpen = false): Promise<void> {
    const { format } = parse(name);
    if (isOpen) return;
    await resizeImage(this.urlOf(name), format === 'luks' ? 'raw' : format, volumeSizeFor(format, size));
  }

  async snapshotCreate(name: string, snapshot: string): Promise<void> {
    if (this.isChained) throw needsNfsMountError(this.storage, chainOption);
    if ((await this.snapshotList(name)).includes(snapshot))
      throw snapshotExists({ name, path: '' }, snapshot);
    await imageSnapshot('create', this.urlOf(name), snapshot);
  }

  async snapshotDelete(name: string, snapshot: string): Promise<void> {
    await imageSnapshot('delete', await this.withSnapshot(name, snapshot), snapshot);
  }

  async snapshotRollback(name: string, snapshot: string): Promise<void> {
    await imageSnapshot('apply', await this.withSnapshot(name, snapshot), snapshot);
  }

  async snapshotList(name: string): Promise<string[]> {
    await this.assertNoLayers(name);
    return [...(await imageDetails(this.urlOf(name), 'qcow2')).snapshots];
  }

  async snapshotSource(name: string, snapshot: string): Promise<ImageSource> {
    await this.withSnapshot(name, snapshot);
    const read = (offset: number, length: number) =>
      this.translateErrors(this.client.read(`images/${name}`, offset, length));
    await assertSnapshotFits(read, name, snapshot);
    return { source: this.blockSource(name), format: 'qcow2', snapshot };
  }

  async rename(name: string, vmid: number, options: RenameOptions = {}): Promise<string> {
    const { format, vmid: owner } = parse(name);
    await this.assertNoLayers(name);
    await this.translateErrors(this.client.makeFolder(`images/${vmid}`, 0o711));
    const renamed = await this.claim(`images/${name}`, vmid, format, options, options.onPlaced);
    await this.translateErrors(this.client.remove(`images/${name}`));
    await this.client.removeFolder(`images/${owner}`).catch(() => {});
    return renamed;
  }

  // The declared capabilities prevent these methods from being called.
  makeBase = this.missing('clones');
  linkedClone = this.missing('clones');
  adopt = this.missing('files');
  setAttributes = this.missing('notes');

  async stagingFolder(): Promise<undefined> {
    return undefined;
  }

  /** Hard-links a file to the requested name or the next free one. The old name remains. */
  private async claim(
    path: string,
    vmid: number,
    format: ImageFormat,
    { name: wanted, reserved = [] }: Naming,
    onPlaced: ((name: string) => void) | undefined,
  ): Promise<string> {
    for (;;) {
      const taken = (await this.entries(`images/${vmid}`)).map((entry) => entry.name);
      const file = wanted ?? `vm-${vmid}-disk-${freeDiskNumber(vmid, [...taken, ...reserved])}.${format}`;
      const name = `${vmid}/${file}`;
      try {
        await this.translateErrors(this.client.link(path, `images/${name}`));
        onPlaced?.(name);
        return name;
      } catch (error) {
        if (codeOf(error) !== 'EEXIST') throw error;
        if (wanted !== undefined)
          throw new RyokanError('exists', msg`[storage.volumeExists] volume '${name}' already exists`);
      }
    }
  }

  private async describe(name: string, { size, used, ctime }: NfsEntry): Promise<VolumeInfo | undefined> {
    let image: ImageName;
    try {
      image = parse(name);
    } catch {
      return undefined;
    }
    const { format, vmid } = image;
    const header = format === 'qcow2' ? await this.header(name) : undefined;
    const parent = await this.baseBelow(vmid, header);
    return {
      name: formatImageName(image),
      content: 'images',
      format,
      used,
      vmid,
      ctime,
      size: header?.virtualSize ?? diskSizeIn(format, size),
      ...(parent === undefined ? {} : { parent }),
    };
  }

  /** Returns undefined if the image is corrupt or has just been removed. Rejects if it cannot be read. */
  private async header(name: string): Promise<ImageHeader | undefined> {
    const read = (offset: number, length: number) => this.client.read(`images/${name}`, offset, length);
    try {
      return await this.translateErrors(readImageHeaderOf(read, 'qcow2'));
    } catch (error) {
      if (codeOf(error) === 'ENOENT' || codeOf(error) === 'ESTALE') return undefined;
      throw error;
    }
  }

  /** Returns the base image of a linked clone. Nodes that mount the share can create such clones. */
  private async baseBelow(vmid: number, header: ImageHeader | undefined): Promise<string | undefined> {
    const seen = new Set<string>();
    let backing = header?.backingFile ?? '';
    while (/^snap-[^/]+$/.test(backing) && !seen.has(backing)) {
      seen.add(backing);
      backing = (await this.header(`${vmid}/${backing}`))?.backingFile ?? '';
    }
    return /^\.\.\/(\d+\/base-[^/]+)$/.exec(backing)?.[1];
  }

  /** Returns the paths of an image's snapshot files, which nodes that mount the share create. */
  private async layersOf(name: string): Promise<string[]> {
    if (!this.isChained) return [];
    const { vmid, file } = parse(name);
    return (await this.entries(`images/${vmid}`))
      .filter((entry) => entry.name.startsWith('snap-') && entry.name.endsWith(`-${file}`))
      .map((entry) => `images/${vmid}/${entry.name}`);
  }

  /** This driver sees only internal snapshots, so it would report those of a volume chain as missing. */
  private async assertNoLayers(name: string): Promise<void> {
    if ((await this.layersOf(name)).length > 0) throw needsNfsMountError(this.storage, chainOption);
  }

  private async entries(path: string): Promise<NfsEntry[]> {
    try {
      return await this.translateErrors(this.client.list(path));
    } catch (error) {
      if (codeOf(error) === 'ENOENT') return [];
      throw error;
    }
  }

  private async withSnapshot(name: string, snapshot: string): Promise<string> {
    if (!(await this.snapshotList(name)).includes(snapshot)) throw noSnapshot(snapshot);
    return this.urlOf(name);
  }

  private urlOf(name: string): string {
    parse(name);
    return this.url(`images/${name}`);
  }

  private url(path: string): string {
    return `nfs://${this.server}${this.folder}/${path}`;
  }

  private missing(what: string): (...args: unknown[]) => Promise<never> {
    return async () => {
      throw needsNfsMountError(this.storage, what);
    };
  }

  /**
   * Translates errors from the NFS client. Connection failures report the storage as offline, and a full disk
   * becomes 'no-space'. Other NFS errors keep their code.
   */
  private async translateErrors<T>(work: Promise<T>): Promise<T> {
    try {
      return await work;
    } catch (error) {
      if (codeOf(error) === 'ENOSPC' || codeOf(error) === 'EDQUOT')
        throw new RyokanError('no-space', msg`[storage.full] there is no space left on the storage`, {
          cause: error,
        });
      if (error instanceof NfsError) throw error;
      throw serverUnreachableError({ storage: this.storage, server: this.server, port: 111 }, error);
    }
  }
}

const codeOf = (error: unknown): string | undefined => (error instanceof NfsError ? error.code : undefined);

/** Parses an image name. Rejects linked clones, which are supported only on nodes that mount the share. */
function parse(name: string): ImageName {
  const image = parseVolumeName(name);
  if (image.kind === 'image' && image.folder && !image.base && image.format !== 'subvol') return image;
  throw new RyokanError(
    'parameter',
    msg`[storage.dirVolumeName] unable to parse directory volume name '${name}'`,
  );
}
