/**
 * Enforces the rules that apply to volumes on every storage, in one layer above the drivers. They cover
 * names, sizes, free space, formats, base images and snapshot names. A driver wrapped by `withVolumeRules`
 * receives only requests that its capabilities allow.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import {
  type FileContent,
  fileContents,
  formatImageName,
  type ImageName,
  parseVolumeName,
} from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { reportConsequences } from '../../config-store/dry-run.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { withOperationCache } from '../../util/operation-cache.ts';
import type { SnapshotStreams } from '../copy/streams/snapshot-streams.ts';
import type { Datastore } from '../datastore/datastore.ts';
import { hasSetAsideName } from '../deletion/set-aside-records.ts';
import {
  assertImageName,
  assertSnapshotName,
  canFitDisk,
  illegalName,
  imagePrefix,
  imageSize,
  noSpace,
} from '../images/image-names.ts';
import type { LayeredSnapshots, QemuBlockSource } from './block-layers.ts';
import type {
  AllocateRequest,
  BackendStreams,
  ContentType,
  ImageSource,
  ImageUsage,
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
  VolumeFormat,
  VolumeInfo,
} from './driver.ts';

/**
 * Wraps a driver with the volume rules. The storage accepts no new volumes once its used fraction exceeds
 * `fillLimit`. The limit is meant for pools on which guests lose writes when the pool is full.
 */
export function withVolumeRules(storage: string, driver: StorageDriver, fillLimit = 1): StorageDriver {
  const checked = new CheckedDriver(storage, driver, fillLimit);
  for (const name of operations) {
    const work = (checked[name] as (...args: unknown[]) => Promise<unknown>).bind(checked);
    Object.assign(checked, { [name]: (...args: unknown[]) => withOperationCache(() => work(...args)) });
  }
  return checked;
}

/** Operations that query the backend several times and therefore use the operation cache. */
const operations = [
  ...(['allocate', 'remove', 'resize', 'rename', 'makeBase', 'linkedClone'] as const),
  ...(['snapshotCreate', 'snapshotDelete', 'snapshotRollback', 'snapshotList', 'snapshotSource'] as const),
];

class CheckedDriver implements StorageDriver {
  readonly capabilities: StorageCapabilities;
  readonly datastore?: Datastore;
  readonly layers?: LayeredSnapshots;
  readonly streams?: BackendStreams;
  readonly snapshotStreams?: SnapshotStreams;
  readonly prepare?: (name: string) => Promise<void>;
  readonly mapDevice?: NonNullable<StorageDriver['mapDevice']>;
  readonly release?: (vmid: number) => Promise<void>;
  readonly zeroesNewBlocks?: () => Promise<boolean>;
  readonly rollbackBlockers?: (name: string, snapshot: string) => Promise<string[]>;
  readonly snapshotCopies?: (name: string) => Promise<SnapshotCopies>;
  readonly isNearlyFull?: () => Promise<boolean>;
  readonly assertAcceptsVolumes?: (freedBytes: number) => Promise<void>;
  readonly seize?: (name: string, confirm?: () => Promise<void>) => Promise<void>;
  readonly usage?: (name: string) => Promise<ImageUsage>;
  readonly isServingData?: () => Promise<boolean>;
  readonly finishRename?: (name: string, to: string) => Promise<void>;
  readonly leftovers?: () => Promise<Leftover[]>;
  readonly removeLeftover?: (name: string) => Promise<void>;

  constructor(
    private readonly storage: string,
    private readonly driver: StorageDriver,
    private readonly fillLimit: number,
  ) {
    this.capabilities = driver.capabilities;
    if (driver.datastore) this.datastore = driver.datastore;
    if (driver.layers) this.layers = driver.layers;
    if (driver.snapshotStreams) this.snapshotStreams = driver.snapshotStreams;
    const { streams } = driver;
    if (streams)
      this.streams = {
        format: streams.format,
        send: (...args) => streams.send(...args),
        receive: async (request, ...rest) => {
          if (request.base === undefined) this.assertBelowFillLimit(await this.driver.status());
          return streams.receive(request, ...rest);
        },
      };
    if (driver.prepare) this.prepare = (name) => driver.prepare?.(name) ?? Promise.resolve();
    if (driver.mapDevice) this.mapDevice = driver.mapDevice.bind(driver);
    if (driver.release) this.release = (vmid) => driver.release?.(vmid) ?? Promise.resolve();
    // A third-party driver may already be wrapped with its own rules.
    if (fillLimit < 1 || driver.isNearlyFull)
      this.isNearlyFull = async () => (await this.status()).nearlyFull === true;
    if (fillLimit < 1)
      this.assertAcceptsVolumes = async (freedBytes) => {
        const status = await driver.status();
        this.assertBelowFillLimit({ ...status, used: status.used - freedBytes });
      };
    if (driver.zeroesNewBlocks) this.zeroesNewBlocks = driver.zeroesNewBlocks.bind(driver);
    if (driver.rollbackBlockers) this.rollbackBlockers = driver.rollbackBlockers.bind(driver);
    if (driver.snapshotCopies) this.snapshotCopies = driver.snapshotCopies.bind(driver);
    if (driver.finishRename) this.finishRename = driver.finishRename.bind(driver);
    if (driver.usage) this.usage = driver.usage.bind(driver);
    if (driver.leftovers) this.leftovers = driver.leftovers.bind(driver);
    if (driver.removeLeftover) this.removeLeftover = driver.removeLeftover.bind(driver);
    if (driver.isServingData) this.isServingData = driver.isServingData.bind(driver);
    if (driver.seize) this.seize = driver.seize.bind(driver);
  }

  activate(): Promise<void> {
    return this.driver.activate();
  }

  deactivate(): Promise<void> {
    return this.driver.deactivate();
  }

  async status(): Promise<StorageStatus> {
    const status = await this.driver.status();
    const { used, total, metadata = 0 } = status;
    // Half of the space above the fill limit is reserved for existing guests.
    const share = (1 + this.fillLimit) / 2;
    return share < 1 && (used > total * share || metadata > share) ? { ...status, nearlyFull: true } : status;
  }

  list(filter?: ListFilter): Promise<VolumeInfo[]> {
    return this.driver.list(filter);
  }

  info(name: string): Promise<VolumeInfo> {
    return this.driver.info(name);
  }

  async assertExists(name: string): Promise<void> {
    await (this.driver.assertExists?.(name) ?? this.driver.info(name));
  }

  async allocate(request: AllocateRequest): Promise<string> {
    const { format, name, vmid } = request;
    this.assertFormatSupported('images', format, this.capabilities.imageFormats);
    if (name !== undefined) this.assertValidName(name, vmid, format);
    const size = format === 'subvol' && request.size === 0 ? 0 : imageSize(request.size);
    const status = await this.driver.status();
    if (!canFitDisk(status, this.capabilities.thin, size))
      throw noSpace('the disk', this.storage, size, status.available);
    this.assertBelowFillLimit(status);
    return this.driver.allocate({ ...request, size });
  }

  async remove(name: string): Promise<void> {
    const info = await this.driver.info(name);
    if (info.protected) {
      throw new RyokanError(
        'state',
        msg`[storage.protected] volume '${name}' is protected. Remove the protection first`,
      );
    }
    if (info.immutableUntil && info.immutableUntil * 1000 > Date.now()) {
      const until = new Date(info.immutableUntil * 1000).toLocaleString('sv-SE');
      throw new RyokanError(
        'state',
        msg`[storage.immutable] backup '${name}' is immutable and cannot be removed before ${until}`,
      );
    }
    await assertNoLinkedClones(this.driver, name);
    await this.driver.remove(name);
  }

  async copyInstantly(name: string, file: string): Promise<boolean> {
    return (await this.driver.copyInstantly?.(name, file)) ?? false;
  }

  path(name: string): string {
    return this.driver.path(name);
  }

  blockSource(name: string): QemuBlockSource {
    return this.driver.blockSource(name);
  }

  async resize(name: string, size: number, isOpen = false): Promise<void> {
    const { image, info } = await this.image(name);
    if (!this.capabilities.resize) throw this.unsupported('resizing', info.format, []);
    assertNotBaseImage(image);
    const wanted = imageSize(size);
    if (wanted === info.size) return;
    if (wanted < info.size) {
      throw new RyokanError(
        'parameter',
        msg`[storage.shrink] disk '${name}' has ${info.size} bytes: shrinking it is not supported`,
      );
    }
    const status = await this.driver.status();
    if (!canFitDisk(status, this.capabilities.thin, wanted, info.used))
      throw noSpace('the larger disk', this.storage, wanted, status.available);
    await this.driver.resize(name, wanted, isOpen);
  }

  async snapshotCreate(name: string, snapshot: string, draft?: string): Promise<void> {
    await this.assertSnapshottable(name, snapshot);
    await this.driver.snapshotCreate(name, snapshot, draft);
  }

  async snapshotDelete(name: string, snapshot: string): Promise<void> {
    await this.assertSnapshottable(name, snapshot);
    await this.driver.snapshotDelete(name, snapshot);
  }

  async snapshotRollback(name: string, snapshot: string, options?: RollbackOptions): Promise<void> {
    await this.assertSnapshottable(name, snapshot);
    await assertNewestSnapshot(this.driver, name, snapshot);
    await this.driver.snapshotRollback(name, snapshot, options);
  }

  async snapshotList(name: string): Promise<string[]> {
    const { info } = await this.image(name);
    this.assertFormatSupported('snapshots', info.format, snapshotFormats(this.capabilities));
    return this.driver.snapshotList(name);
  }

  async snapshotSource(name: string, snapshot: string): Promise<ImageSource> {
    await this.assertSnapshottable(name, snapshot);
    return this.driver.snapshotSource(name, snapshot);
  }

  async makeBase(name: string): Promise<string> {
    const { image, info } = await this.image(name);
    this.assertFormatSupported('clones', info.format, this.capabilities.linkedClone);
    assertNotBaseImage(image);
    if (!/^(vm|subvol)-\d+-./.test(image.file)) {
      throw new RyokanError(
        'parameter',
        msg`[storage.baseName] '${name}' cannot become a base image. Only images named vm-* can`,
      );
    }
    return this.driver.makeBase(name);
  }

  async linkedClone(base: string, vmid: number, options: LinkedCloneOptions = {}): Promise<string> {
    const { image, info } = await this.image(base);
    if (options.snapshot !== undefined) {
      assertSnapshotName(options.snapshot);
      this.assertFormatSupported('clones of snapshots', info.format, this.capabilities.snapshotClone);
    } else {
      this.assertFormatSupported('clones', info.format, this.capabilities.linkedClone);
      if (!image.isBase) {
        throw new RyokanError(
          'state',
          msg`[storage.notBase] '${base}' is not a base image. Convert the guest to a template first`,
        );
      }
    }
    if (this.fillLimit < 1) this.assertBelowFillLimit(await this.driver.status());
    return this.driver.linkedClone(base, vmid, options);
  }

  async rename(name: string, vmid: number, options: RenameOptions = {}): Promise<string> {
    const { image, info } = await this.image(name);
    // Any image can be set aside and get its name back, even a base image or one that another program has named.
    if (options.name === undefined || !(hasSetAsideName(name) || hasSetAsideName(options.name))) {
      assertNotBaseImage(image);
      if (options.name !== undefined) this.assertValidName(options.name, vmid, info.format);
    } else parseVolumeName(formatImageName({ ...image, vmid, file: options.name }));
    return this.driver.rename(name, vmid, options);
  }

  async adopt(
    content: ContentType,
    fileName: string,
    sourcePath: string,
    task?: TaskContext,
  ): Promise<string> {
    const isFile = fileContents.includes(content as FileContent);
    if (!isFile || !this.capabilities.content.includes(content)) {
      throw new RyokanError(
        'unsupported',
        msg`[storage.noFileContent] files cannot be stored as content type '${content}'`,
      );
    }
    return this.driver.adopt(content, fileName, sourcePath, task);
  }

  async setAttributes(name: string, attributes: VolumeAttributes): Promise<void> {
    const { content } = await this.driver.info(name);
    if (!this.capabilities.attributes.includes(content)) {
      throw new RyokanError(
        'unsupported',
        msg`[storage.onlyBackups] storage '${this.storage}' supports notes and protection only for backups`,
      );
    }
    await this.driver.setAttributes(name, attributes);
  }

  stagingFolder(content: FileContent): Promise<string | undefined> {
    return this.driver.stagingFolder(content);
  }

  private async image(name: string): Promise<{ readonly image: ImageName; readonly info: VolumeInfo }> {
    const info = await this.driver.info(name);
    const image = parseVolumeName(name);
    if (image.kind === 'image') return { image, info };
    if (image.kind === 'lun') throw this.unsupported('changes of disks', info.format, []);
    throw new RyokanError('unsupported', msg`[storage.notImage] volume '${name}' is not a disk image`);
  }

  private async assertSnapshottable(name: string, snapshot: string): Promise<void> {
    assertSnapshotName(snapshot);
    const { image, info } = await this.image(name);
    this.assertFormatSupported('snapshots', info.format, snapshotFormats(this.capabilities));
    assertNotBaseImage(image);
  }

  private assertValidName(name: string, vmid: number, format: VolumeFormat): void {
    const plain = this.capabilities.flatNames && format !== 'qcow2' && format !== 'luks';
    assertImageName(name, vmid, plain ? '' : `.${format}`, imagePrefix(format));
    // With flat names, the format is derived from the name alone.
    if (plain && parseVolumeName(name).format !== format) throw illegalName(name, vmid);
  }

  private assertFormatSupported(what: string, format: VolumeFormat, possible: readonly VolumeFormat[]): void {
    if (!possible.includes(format)) throw this.unsupported(what, format, possible);
  }

  /**
   * Throws 'no-space' if the storage is over its fill limit. Applies to all new volumes, however they are
   * created.
   */
  private assertBelowFillLimit({ used, total, metadata = 0 }: StorageStatus): void {
    if (used > total * this.fillLimit) throw this.nearlyFull(used / total);
    if (metadata > this.fillLimit) throw this.metadataNearlyFull(metadata);
  }

  private nearlyFull(share: number): RyokanError {
    const [percent, limit] = [share, this.fillLimit].map((fraction) => Math.floor(fraction * 100)) as [
      number,
      number,
    ];
    return new RyokanError(
      'no-space',
      msg`[storage.fillLimit] storage '${this.storage}' is ${percent} % full and accepts new volumes only below ${limit} %. Free up space, or raise its option fill-limit`,
    );
  }

  private metadataNearlyFull(share: number): RyokanError {
    const percent = Math.floor(share * 100);
    return new RyokanError(
      'no-space',
      msg`[storage.metadataLimit] the thin pool of storage '${this.storage}' has used ${percent} % of its metadata space, and accepts no new volumes. Enlarge it: lvextend --poolmetadatasize +1G VG/POOL`,
    );
  }

  private unsupported(what: string, format: string, possible: readonly string[]): RyokanError {
    return new RyokanError(
      'unsupported',
      msg`[storage.imageFormat] storage '${this.storage}' does not support ${what} in format '${format}'; possible: ${possible.join(', ') || 'none'}`,
    );
  }
}

/** Returns the formats whose volumes can have snapshots of any kind. */
export const snapshotFormats = ({ snapshot, copiedSnapshot = [] }: StorageCapabilities): VolumeFormat[] => [
  ...snapshot,
  ...copiedSnapshot,
];

export const keepsSnapshots = (capabilities: StorageCapabilities, format: VolumeFormat): boolean =>
  snapshotFormats(capabilities).includes(format);

/** Throws 'state' if the volume is a base image that a linked clone depends on. */
export async function assertNoLinkedClones(
  driver: StorageDriver,
  name: string,
  isIgnored: (clone: string) => boolean = () => false,
): Promise<void> {
  const base = parseVolumeName(name);
  if (base.kind !== 'image' || !base.isBase) return;
  const parent = formatImageName(base);
  const clones = (await driver.list({ content: 'images' })).filter(
    (info) => info.parent === parent && !isIgnored(info.name),
  );
  if (clones.length === 0) return;
  const detail = linkedCloneText;
  reportConsequences(
    clones.flatMap(({ vmid }) =>
      vmid ? { action: 'break', kind: 'guest', id: String(vmid), vmid, detail } : [],
    ),
  );
  throw new RyokanError(
    'state',
    msg`[storage.baseInUse] base volume '${parent}' is still in use by linked clone '${clones[0]?.name ?? ''}'`,
  );
}

export const linkedCloneText = msg`[consequence.linkedClone] it is a linked clone`;

/** Returns true if a copy to a new volume may skip zeros. Otherwise it must write, and takes, the full size. */
export const canSkipZeros = async (driver: StorageDriver): Promise<boolean> =>
  driver.capabilities.thin && ((await driver.zeroesNewBlocks?.()) ?? true);

export const preallocates = ({ properties }: StorageConfig): boolean =>
  ['falloc', 'full'].includes(properties.preallocation ?? '');

/** Returns true if a new volume needs only the space of the data that is copied to it. A subvolume is never preallocated. */
export async function staysSparse(
  driver: StorageDriver,
  config: StorageConfig,
  format?: string,
): Promise<boolean> {
  return (format === 'subvol' || !preallocates(config)) && (await canSkipZeros(driver));
}

/** Throws 'state' if newer snapshots prevent the storage from rolling back to this snapshot. */
export async function assertNewestSnapshot(
  driver: StorageDriver,
  name: string,
  snapshot: string,
): Promise<void> {
  if (!driver.capabilities.rollbackToNewestOnly) return;
  const snapshots = await driver.snapshotList(name);
  if (!snapshots.includes(snapshot)) return;
  const newest = (await driver.rollbackBlockers?.(name, snapshot))?.at(-1) ?? snapshots.at(-1);
  if (newest === snapshot) return;
  throw new RyokanError(
    'state',
    msg`[storage.newerSnapshots] can't rollback, '${snapshot}' is not most recent snapshot on '${name}'. Remove the newer ones first, up to '${newest ?? ''}'`,
  );
}

function assertNotBaseImage(image: ImageName): void {
  if (!image.isBase) return;
  throw new RyokanError(
    'state',
    msg`[storage.baseImage] '${formatImageName(image)}' is a base image and cannot be changed`,
  );
}
