/**
 * Common driver for storages whose images are block devices with flat names such as `vm-100-disk-0`: LVM
 * volume groups, ZFS pools and Ceph pools. A `FlatBackend` runs the backend-specific commands.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { type ImageName, tryParseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { ExecError } from '../../host/process/exec.ts';
import { clearOperationCache } from '../../util/operation-cache.ts';
import { waitUntil } from '../../util/wait-until.ts';
import type { SnapshotStreams } from '../copy/streams/snapshot-streams.ts';
import type { LayeredSnapshots, QemuBlockSource } from '../core/block-layers.ts';
import type {
  AllocateRequest,
  BackendStreams,
  ContentType,
  ImageSource,
  ImageUsage,
  Leftover,
  LinkedCloneOptions,
  RenameOptions,
  StorageCapabilities,
  StorageConfig,
  StorageDriver,
  StorageStatus,
  VolumeFormat,
  VolumeInfo,
} from '../core/driver.ts';
import { imageInUseError } from '../core/errors.ts';
import { withVolumeRules } from '../core/volumes.ts';
import { freeDiskNumber, imagePrefix, type Naming } from '../images/image-names.ts';
import { diskSizeIn, volumeSizeFor } from '../images/luks.ts';
import { notFound } from './dir/dir-files.ts';
import { noSnapshot, snapshotExists } from './dir/dir-snapshots.ts';
import type { DeviceFormat, FlatBackend, FlatSnapshots, FlatStreams, FlatVolume } from './flat-backend.ts';

/** Cloud-init, EFI and TPM volumes may be regenerated instead of copied in full, and zeroing them costs nothing. */
const smallImageBytes = 16 * 1024 ** 2;

/** udev probes a device after a writer has closed it, and a stopped container's mounts go away in the background. */
const closing = { intervalMs: 200, timeoutMs: 5000 };

export function createFlatDriver(config: StorageConfig, backend: FlatBackend): StorageDriver {
  const { storage, type, properties } = config;
  const limit = backend.capabilities.thin ? Number(properties['fill-limit'] ?? 90) / 100 : 1;
  return withVolumeRules(storage, new FlatDriver(type, backend), limit);
}

class FlatDriver implements StorageDriver {
  readonly capabilities: StorageCapabilities;
  readonly prepare?: (name: string) => Promise<void>;
  readonly mapDevice?: NonNullable<StorageDriver['mapDevice']>;
  readonly release?: (vmid: number) => Promise<void>;
  readonly seize?: (name: string, confirm?: () => Promise<void>) => Promise<void>;
  readonly usage?: (name: string) => Promise<ImageUsage>;
  readonly isServingData?: () => Promise<boolean>;
  readonly finishRename?: (name: string, to: string) => Promise<void>;
  readonly zeroesNewBlocks?: () => Promise<boolean>;
  readonly streams?: BackendStreams;
  readonly snapshotStreams?: SnapshotStreams;
  readonly layers?: LayeredSnapshots;
  /** Tail of the naming queue. Resolves when the most recently requested image has its name. */
  private namingQueue: Promise<void> | undefined;

  constructor(
    private readonly type: string,
    private readonly backend: FlatBackend,
  ) {
    const content: ContentType[] = backend.capabilities.localPath ? ['images', 'rootdir'] : ['images'];
    this.capabilities = {
      ...withEncrypted(backend.capabilities),
      content,
      flatNames: true,
      attributes: [],
    };
    if (backend.prepare) this.prepare = async (name) => backend.prepare?.(this.parse(name).file);
    const mapDevice = backend.mapDevice?.bind(backend);
    if (mapDevice) this.mapDevice = async (name, need) => mapDevice(this.parse(name).file, need);
    const usage = backend.usage?.bind(backend);
    if (usage) this.usage = async (name) => usage(this.parse(name).file);
    if (backend.release) this.release = async (vmid) => backend.release?.(vmid);
    if (backend.isServingData) this.isServingData = backend.isServingData.bind(backend);
    if (backend.seize) this.seize = async (name, confirm) => backend.seize?.(this.parse(name).file, confirm);
    if (backend.snapshots?.followRename)
      this.finishRename = async (name, to) =>
        backend.snapshots?.followRename?.(this.parse(name).file, this.parse(to).file);
    if (backend.zeroesNewBlocks) this.zeroesNewBlocks = backend.zeroesNewBlocks.bind(backend);
    if (backend.layers) this.layers = backend.layers;
    if (backend.snapshotStreams) this.snapshotStreams = backend.snapshotStreams;
    if (backend.streams) this.streams = this.streamsOf(backend.streams);
  }

  activate(): Promise<void> {
    return this.backend.activate();
  }

  async deactivate(): Promise<void> {
    await this.backend.deactivate?.();
  }

  status(): Promise<StorageStatus> {
    return this.backend.status();
  }

  async list({ content, vmid }: { content?: ContentType; vmid?: number } = {}): Promise<VolumeInfo[]> {
    if (content !== undefined && content !== 'images') return [];
    const volumes = (await this.backend.list()).flatMap((volume) => describe(volume) ?? []);
    return vmid === undefined ? volumes : volumes.filter((info) => info.vmid === vmid);
  }

  async info(name: string): Promise<VolumeInfo> {
    const { file } = this.parse(name);
    const volume = this.backend.find
      ? await this.backend.find(file)
      : (await this.backend.list()).find((candidate) => candidate.file === file);
    const info = volume && describe(volume);
    if (info) return info;
    throw new RyokanError('not-found', msg`[storage.volumeMissing] volume '${name}' does not exist`);
  }

  async allocate({
    vmid,
    name,
    size,
    format,
    reserved,
    isOverwritten,
    onPlaced,
  }: AllocateRequest): Promise<string> {
    const kind = format as DeviceFormat;
    const bytes = volumeSizeFor(format, size);
    const create = (file: string) => this.backend.create(file, bytes, kind);
    const created = await this.place(vmid, kind, { name, reserved }, create, onPlaced);
    // Zeroing can take long, so it holds no lock, and follows `onPlaced`, which registers the undo.
    await this.backend
      .clearNew?.(created, kind, isOverwritten && bytes > smallImageBytes ? bytes : 0)
      .catch(async (error: unknown) => {
        await this.backend.remove(created).catch(() => {});
        throw error;
      });
    return created;
  }

  async remove(name: string): Promise<void> {
    await this.backend.remove(this.parse(name).file);
  }

  async leftovers(): Promise<Leftover[]> {
    return (await this.backend.leftovers?.()) ?? [];
  }

  async removeLeftover(name: string): Promise<void> {
    if (!(await this.leftovers()).some((leftover) => leftover.name === name)) throw notFound(name);
    await this.backend.remove(name);
  }

  path(name: string): string {
    const { file } = this.parse(name);
    if (this.backend.path) return this.backend.path(file);
    throw new RyokanError(
      'unsupported',
      msg`[storage.noLocalPath] volumes of a storage of type '${this.type}' have no path on the node`,
    );
  }

  blockSource(name: string): QemuBlockSource {
    return this.backend.source(this.parse(name).file);
  }

  async resize(name: string, size: number, isOpen = false): Promise<void> {
    const { file, format } = this.parse(name);
    await this.backend.resize(file, volumeSizeFor(format, size), isOpen);
  }

  async snapshotCreate(name: string, snapshot: string): Promise<void> {
    const { file } = this.parse(name);
    if ((await this.snapshots.list(file)).includes(snapshot))
      throw snapshotExists({ name, path: '' }, snapshot);
    await this.snapshots.create(file, snapshot);
  }

  async snapshotDelete(name: string, snapshot: string): Promise<void> {
    await this.snapshots.delete(await this.withSnapshot(name, snapshot), snapshot);
  }

  async snapshotRollback(name: string, snapshot: string): Promise<void> {
    const file = await this.withSnapshot(name, snapshot);
    await this.snapshots.rollback(file, snapshot);
  }

  snapshotList(name: string): Promise<string[]> {
    return this.snapshots.list(this.parse(name).file);
  }

  async rollbackBlockers(name: string, snapshot: string): Promise<string[]> {
    return (await this.snapshots.rollbackBlockers?.(this.parse(name).file, snapshot)) ?? [];
  }

  async snapshotSource(name: string, snapshot: string): Promise<ImageSource> {
    const file = await this.withSnapshot(name, snapshot);
    return { source: await this.snapshots.source(file, snapshot), format: this.parse(name).format };
  }

  async makeBase(name: string): Promise<string> {
    const { file } = this.parse(name);
    await this.assertNoSnapshots(name, file);
    if (await this.snapshots.hasBaseSnapshot?.(file)) {
      throw new RyokanError(
        'state',
        msg`[storage.oldBaseSnapshot] '${name}' still has the snapshot '__base__' of an earlier template, so its clones would get old data. Remove that snapshot with the tools of the storage first`,
      );
    }
    const base = file.replace(/^vm-/, 'base-').replace(/^subvol-/, 'basevol-');
    const parent = (await this.info(name)).parent;
    if (!(await this.backend.rename(file, base))) throw taken(base);
    await this.snapshots.sealBase?.(base);
    return parent === undefined ? base : `${parent}/${base}`;
  }

  async linkedClone(base: string, vmid: number, options: LinkedCloneOptions = {}): Promise<string> {
    const { file, format } = this.parse(base);
    const { snapshot, onPlaced } = options;
    if (snapshot !== undefined) await this.withSnapshot(base, snapshot);
    // The conversion to a base image may have been interrupted after the rename.
    else await this.snapshots.sealBase?.(file);
    const isIndependent = this.capabilities.independentClones.includes(format) || snapshot !== undefined;
    const named = (ownName: string) => (isIndependent ? ownName : `${file}/${ownName}`);
    const make = (ownName: string) => this.snapshots.clone(file, snapshot, ownName);
    const ownName = await this.place(vmid, format as DeviceFormat, {}, make, (placed) =>
      onPlaced?.(named(placed)),
    );
    return named(ownName);
  }

  async rename(name: string, vmid: number, options: RenameOptions = {}): Promise<string> {
    const { onPlaced, withSnapshots } = options;
    const { file, format } = this.parse(name);
    if (!withSnapshots) await this.assertNoSnapshots(name, file);
    if (options.onlyIfClosed) await this.assertClosed(file);
    const { parent } = await this.info(name);
    const named = (ownName: string) => (parent === undefined ? ownName : `${parent}/${ownName}`);
    const move = (ownName: string) => this.backend.rename(file, ownName);
    const ownName = await this.place(vmid, format as DeviceFormat, options, move, (placed) =>
      onPlaced?.(named(placed)),
    );
    if (withSnapshots) await this.backend.snapshots?.followRename?.(file, ownName);
    return named(ownName);
  }

  async copyInstantly(name: string, to: string): Promise<boolean> {
    const { file, format } = this.parse(name);
    return this.capabilities.independentClones.includes(format) && this.snapshots.clone(file, undefined, to);
  }

  async adopt(content: ContentType): Promise<never> {
    throw filesUnsupportedError(content);
  }

  async setAttributes(name: string): Promise<never> {
    throw filesUnsupportedError(name);
  }

  async stagingFolder(): Promise<undefined> {
    return undefined;
  }

  private streamsOf({ format, send, receive }: FlatStreams): BackendStreams {
    return {
      format,
      send: (name, state, sink, signal) => send(this.parse(name).file, state, sink, signal),
      receive: async ({ vmid, name, base, onPlaced, ...request }, input, signal) => {
        if (base !== undefined && name !== undefined) {
          await receive(this.parse(name).file, base, input, signal);
          return name;
        }
        const kind = request.format as DeviceFormat;
        const free = name ?? (await this.freeName(vmid, kind));
        // The stream can be read only once. If the name was taken in the meantime, the caller must send the
        // stream again.
        if (!(await receive(free, undefined, input, signal))) throw taken(free);
        onPlaced?.(free);
        return free;
      },
    };
  }

  /**
   * Serializes name assignment. Concurrent calls would all compete for the same disk number, and only one
   * call would succeed.
   */
  private async place(...args: Parameters<FlatDriver['placeNow']>): Promise<string> {
    const before = this.namingQueue;
    const work = before
      ? before.then(() => {
          // Data cached before the wait is stale.
          clearOperationCache();
          return this.placeNow(...args);
        })
      : this.placeNow(...args);
    const turn = work.then(
      () => {},
      () => {},
    );
    this.namingQueue = turn;
    try {
      return await work;
    } finally {
      if (this.namingQueue === turn) this.namingQueue = undefined;
    }
  }

  /**
   * Creates an image with the requested name or the next free disk number. Retries if another process takes
   * that number first.
   */
  private async placeNow(
    vmid: number,
    format: DeviceFormat,
    naming: Naming,
    make: (file: string) => Promise<boolean>,
    onPlaced: ((name: string) => void) | undefined,
  ): Promise<string> {
    // A name can be taken by a volume that is not listed, such as one in another thin pool of the volume group.
    const { name: wanted, reserved = [] } = naming;
    const tried = [...reserved];
    for (;;) {
      const file = wanted ?? (await this.freeName(vmid, format, tried));
      tried.push(file);
      if (await make(file)) {
        onPlaced?.(file);
        return file;
      }
      if (wanted !== undefined) throw taken(wanted);
    }
  }

  private async freeName(vmid: number, format: DeviceFormat, tried: readonly string[] = []): Promise<string> {
    const files = [...tried, ...(await this.backend.list()).map(({ file }) => file)];
    const extension = format === 'qcow2' || format === 'luks' ? `.${format}` : '';
    return `${imagePrefix(format)}-${vmid}-disk-${freeDiskNumber(vmid, files)}${extension}`;
  }

  private async withSnapshot(name: string, snapshot: string): Promise<string> {
    const { file } = this.parse(name);
    if (!(await this.snapshots.list(file)).includes(snapshot)) throw noSnapshot(snapshot);
    return file;
  }

  private async assertClosed(file: string): Promise<void> {
    const isClosed = async () => {
      if (!(await this.backend.isOpen?.(file))) return true;
      clearOperationCache();
      return false;
    };
    if (!(await waitUntil(isClosed, closing))) throw await imageInUseError(this.backend.path?.(file));
  }

  private async assertNoSnapshots(name: string, file: string): Promise<void> {
    if (!this.backend.snapshots || (await this.snapshots.list(file)).length === 0) return;
    throw new RyokanError('state', msg`[storage.hasSnapshots] '${name}' has snapshots. Remove them first`);
  }

  private get snapshots(): FlatSnapshots {
    // Unreachable in practice, because volumes.ts rejects snapshot calls if the capabilities do not include
    // snapshots.
    if (!this.backend.snapshots) throw new Error(`storages of type ${this.type} have no snapshots`);
    return this.backend.snapshots;
  }

  private parse(name: string): ImageName {
    const image = tryParseVolumeName(name);
    if (image?.kind === 'image' && !image.folder) return image;
    throw new RyokanError(
      'parameter',
      msg`[storage.flatVolumeName] unable to parse ${this.type} volume name '${name.slice(0, 120)}'`,
    );
  }
}

/**
 * Adds `luks` to every capability that includes `raw`, since the backend treats an encrypted disk as a raw
 * disk.
 */
function withEncrypted(capabilities: FlatBackend['capabilities']): FlatBackend['capabilities'] {
  const extended = (formats: readonly VolumeFormat[]): VolumeFormat[] =>
    formats.includes('raw') ? [...formats, 'luks'] : [...formats];
  const { imageFormats, snapshot, linkedClone, snapshotClone, independentClones } = capabilities;
  return {
    ...capabilities,
    imageFormats: extended(imageFormats),
    snapshot: extended(snapshot),
    linkedClone: extended(linkedClone),
    snapshotClone: extended(snapshotClone),
    independentClones: extended(independentClones),
  };
}

/** Converts a backend volume to a `VolumeInfo`. Returns undefined if it is not a guest image. */
function describe({ file, size, used, ctime, base }: FlatVolume): VolumeInfo | undefined {
  const image = tryParseVolumeName(file);
  if (image?.kind !== 'image' || image.folder) return undefined;
  return {
    name: base === undefined ? file : `${base}/${file}`,
    content: 'images',
    format: image.format,
    size: diskSizeIn(image.format, size),
    used,
    vmid: image.vmid,
    ...(ctime === undefined ? {} : { ctime }),
    ...(base === undefined ? {} : { parent: base }),
  };
}

const taken = (name: string): RyokanError =>
  new RyokanError('exists', msg`[storage.volumeExists] volume '${name}' already exists`);

const filesUnsupportedError = (content: string): RyokanError =>
  new RyokanError(
    'unsupported',
    msg`[storage.noFileContent] files cannot be stored as content type '${content}'`,
  );

/**
 * Awaits a command that creates something. Returns false if its stderr says that the name is taken, and true
 * on success.
 */
export async function unlessTaken(command: Promise<unknown>, taken = /already exists/i): Promise<boolean> {
  try {
    await command;
    return true;
  } catch (error) {
    if (error instanceof ExecError && taken.test(error.stderr)) return false;
    throw error;
  }
}
