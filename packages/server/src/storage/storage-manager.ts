/**
 * Manages the storages that storage.cfg defines for this node. Creates their drivers, resolves volume IDs and
 * checks content types.
 */

import { join } from 'node:path';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import {
  formatVolumeId,
  type ImageFormat,
  parseVolumeId,
  parseVolumeName,
} from '@ryokan/api/schema/volume-id.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { assertNotDryRun } from '../config-store/dry-run.ts';
import type { ConfigStore } from '../config-store/store.ts';
import type { Logger } from '../host/log.ts';
import type { TaskContext } from '../tasks/task.ts';
import { Coalescer } from '../util/coalesce.ts';
import { storageTimeoutFactor } from '../util/timeout-factor.ts';
import {
  assertStorageFoldersAllowed,
  assertVolumeOutsideStateDir,
  containsStateDir,
} from './allowed-directories.ts';
import { assertDeletable, type VolumeDeletionGround } from './deletion/rule.ts';
import { hasSetAsideName, SetAsideRecords } from './deletion/set-aside-records.ts';
import type {
  AllocateRequest,
  ContentType,
  ImageSource,
  LinkedCloneOptions,
  QemuBlockSource,
  RenameOptions,
  StorageConfig,
  StorageDriver,
  StorageStatus,
  VolumeAttributes,
  VolumeInfo,
} from './driver.ts';
import { driverHost, secretsRevision } from './driver-host.ts';
import { diskKey, keyFile } from './images/disk-keys.ts';
import { addKey, dropKey, formatLuks } from './images/luks.ts';
import type { VolumeClaims } from './images/volume-claims.ts';
import type { StorageManager, StorageSummary, Volume } from './manager.ts';
import { findStorageType, type StorageTypes, storageTypes } from './registry.ts';
import { readStorageConfig } from './relative-paths.ts';
import { contentOf, isForNode, isOn, mountsItself, storageConfigPath } from './storage-config.ts';
import { SpaceWaitReporter } from './waiting-for-space.ts';

export interface StorageManagerOptions {
  readonly store: ConfigStore;
  /** Paths for the default storage config, which applies until storage.cfg exists. */
  readonly paths: { readonly root: string; readonly storage: string };
  /** Name of this node. */
  readonly node: string;
  readonly log: Logger;
  /** Writes a line to the log of the running task. */
  readonly logToTask?: ((line: AnyText) => void) | undefined;
  /**
   * Drops the records that this node keeps about volumes of `vmid` that no longer exist on the storage. Runs after a
   * volume is removed and before one is created. A rejection cancels the creation.
   */
  readonly forgetMissingVolumes?: (storage: string, vmid: number) => Promise<void>;
  /** Without claims, volumes are never released. */
  readonly claims?: VolumeClaims;
  /** Overrides the registered storage types in tests. */
  readonly types?: StorageTypes;
}

/**
 * How long an activation stays valid. Afterwards the storage is activated again, which detects and reconnects
 * a lost backend.
 */
const activationTtlMs = 10_000;

/** Timeout for querying the usage of a storage. Listing all storages blocks for up to this long. */
const statusTimeoutMs = 15_000 * storageTimeoutFactor;

interface CachedDriver {
  /** Serialized definition that the driver was created from. */
  readonly definition: string;
  readonly driver: StorageDriver;
  activatedAt: number;
  /** True if the storage path contains the node's state directory. */
  containsStateDir?: boolean;
  activating?: Promise<void>;
}

export function createStorageManager(options: StorageManagerOptions): StorageManager {
  return new Manager(options);
}

class Manager implements StorageManager {
  readonly store: ConfigStore;
  readonly paths: StorageManagerOptions['paths'];
  readonly node: string;
  private readonly log: Logger;
  private readonly types: StorageTypes;
  private readonly forgetMissingVolumes: StorageManagerOptions['forgetMissingVolumes'];
  private readonly claims: VolumeClaims | undefined;
  private readonly waiting: SpaceWaitReporter;
  /** Storages whose status query timed out and is still pending. */
  private readonly unresponsive = new Set<string>();
  private readonly running = new Map<string, CachedDriver>();
  private readonly listings = new Coalescer<VolumeInfo[]>();
  private document: { revision: number; configs: ReadonlyMap<string, StorageConfig> } | undefined;

  constructor(options: StorageManagerOptions) {
    const { store, paths, node, log, logToTask = () => {}, types = storageTypes } = options;
    this.store = store;
    this.paths = paths;
    this.node = node;
    this.log = log;
    this.types = types;
    this.forgetMissingVolumes = options.forgetMissingVolumes;
    this.claims = options.claims;
    this.waiting = new SpaceWaitReporter(logToTask);
  }

  configs(): StorageConfig[] {
    return [...this.all().values()].filter((config) => isForNode(config, this.node));
  }

  config(storage: string): StorageConfig {
    const config = this.all().get(storage);
    if (!config)
      throw new RyokanError('not-found', msg('storage.missing')`storage '${storage}' does not exist`);
    return config;
  }

  async driver(storage: string): Promise<StorageDriver> {
    const config = this.config(storage);
    this.assertUsable(config);
    const running = this.runningDriver(config);
    if (Date.now() - running.activatedAt > activationTtlMs) await this.activate(running, config);
    return running.driver;
  }

  async summary(storage: string): Promise<StorageSummary> {
    const config = this.config(storage);
    const enabled = !isOn(config.properties.disable);
    const content = this.allowedContent(config);
    const common = { config, content, enabled, shared: isOn(config.properties.shared) };
    const offline = { ...common, total: 0, used: 0, available: 0, active: false };
    if (!enabled || !isForNode(config, this.node)) return offline;
    try {
      return { ...common, ...(await this.queryStatus(storage)) };
    } catch (error) {
      this.log.warn({ storage, problem: messageOf(error) }, 'storage is not available');
      return offline;
    }
  }

  /**
   * Queries the status of a storage with a timeout. After a timeout, further calls fail immediately until the
   * pending query completes.
   */
  private queryStatus(storage: string): Promise<StorageStatus & { readonly shared: boolean }> {
    const timeoutError = new RyokanError(
      'state',
      msg('storage.noAnswer')`Storage '${storage}' does not respond. Check its disks and its server.`,
    );
    if (this.unresponsive.has(storage)) return Promise.reject(timeoutError);
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => {
        this.unresponsive.add(storage);
        reject(timeoutError);
      }, statusTimeoutMs);
      const query = async () => {
        const driver = await this.driver(storage);
        return { shared: driver.capabilities.shared, ...(await driver.status()) };
      };
      const onSettled = () => {
        clearTimeout(timer);
        this.unresponsive.delete(storage);
      };
      query().then(resolve, reject).finally(onSettled);
    });
  }

  async mustWait(storage: string): Promise<boolean> {
    const driver = await this.driver(storage);
    return this.waiting.update(storage, (await driver.isNearlyFull?.()) ?? false);
  }

  assertContentAllowed(storage: string, content: ContentType): void {
    const config = this.config(storage);
    const allowed = this.allowedContent(config);
    if (allowed.includes(content)) return;
    const list = allowed.length > 0 ? allowed.join(', ') : 'none';
    throw new RyokanError(
      'unsupported',
      msg(
        'storage.contentType',
      )`storage '${storage}' does not support content type '${content}' (allowed: ${list})`,
      { context: { storage, content } },
    );
  }

  async list(storage: string, filter: { content?: ContentType; vmid?: number } = {}): Promise<Volume[]> {
    const driver = await this.driver(storage);
    const { content, vmid } = filter;
    // Drivers list VM and container disks together. Only the type of the owning guest distinguishes them.
    const driverContent = content === 'rootdir' ? 'images' : content;
    const listing = () => driver.list({ content: driverContent, vmid });
    const infos = await this.listings.run(JSON.stringify([storage, driverContent, vmid]), listing);
    // Look up each owner only once, because there may be thousands of volumes.
    const owners = new Map<number, boolean>();
    for (const { vmid } of infos)
      if (vmid !== undefined && !owners.has(vmid)) owners.set(vmid, this.isContainer(vmid));
    const isContainer = (vmid: number) => owners.get(vmid) === true;
    const records = this.setAsideRecords(storage);
    const volumes = infos.map((info) => volumeOf(storage, info, isContainer, records));
    return content === undefined ? volumes : volumes.filter((volume) => volume.content === content);
  }

  async info(volid: string): Promise<Volume> {
    const { storage, driver, name } = await this.resolve(volid);
    const info = await withVolumeIdInErrors(volid, driver.info(name));
    return volumeOf(storage, info, (vmid) => this.isContainer(vmid), this.setAsideRecords(storage));
  }

  async beforeCreate(storage: string, vmid: number): Promise<void> {
    await this.forgetMissingVolumes?.(storage, vmid);
    // A new volume must not inherit the record of a set-aside volume that was removed behind the manager's back.
    const records = this.setAsideRecords(storage);
    for (const name of records.names()) {
      if (hasSetAsideName(name) || ownerOf(formatVolumeId(storage, name)) !== vmid) continue;
      await (await this.driver(storage)).info(name).catch(async (error: unknown) => {
        if (error instanceof RyokanError && error.code === 'not-found') await records.drop(name);
      });
    }
  }

  async allocate(storage: string, request: AllocateRequest): Promise<string> {
    assertNotDryRun(`a change of '${storage}'`);
    const driver = await this.driver(storage);
    await this.beforeCreate(storage, request.vmid);
    const volid = await createAndReportOnce(storage, request.onPlaced, (onPlaced) =>
      driver.allocate({ ...request, onPlaced }),
    );
    if (request.format === 'luks') {
      const image = await this.imageSource(volid);
      await formatLuks(image, await keyFile(this, request.vmid), this.runFolder());
    }
    return volid;
  }

  async remove(volid: string, ground: VolumeDeletionGround): Promise<void> {
    assertNotDryRun(`a change of '${volid}'`);
    if (ground !== 'requested') assertDeletable(await this.info(volid), ground);
    const { storage, driver, name } = await this.resolve(volid);
    await withVolumeIdInErrors(volid, driver.remove(name));
    try {
      await this.forgetMissingVolumes?.(storage, ownerOf(volid));
      await this.setAsideRecords(storage).drop(name);
    } catch (error) {
      // The removal has succeeded, and `beforeCreate` tries again before the name is reused.
      this.log.warn({ volid, problem: messageOf(error) }, 'the records of a removed volume were not updated');
    }
  }

  async path(volid: string): Promise<string> {
    const { driver, name } = await this.resolve(volid);
    const path = driver.path(name);
    const info = await driver.info(name).catch((error: unknown) => {
      // A missing volume is not an error here, and its path is still returned. A volume that resolves outside
      // the storage is rejected.
      if (!(error instanceof RyokanError) || error.code !== 'not-found') throw error;
    });
    if (info) await driver.prepare?.(name);
    return path;
  }

  async blockSource(volid: string): Promise<QemuBlockSource> {
    const { driver, name } = await this.resolve(volid);
    await withVolumeIdInErrors(volid, driver.info(name));
    await driver.prepare?.(name);
    return driver.blockSource(name);
  }

  async imageSource(volid: string, snapshot?: string): Promise<ImageSource> {
    const { storage, driver, name } = await this.resolve(volid);
    if (snapshot !== undefined) {
      const image = await withVolumeIdInErrors(volid, driver.snapshotSource(name, snapshot));
      return { ...image, ...(await this.keyFor(volid, image.format)) };
    }
    const { content, format } = await withVolumeIdInErrors(volid, driver.info(name));
    if (content !== 'images' && content !== 'rootdir') {
      throw new RyokanError('unsupported', msg('storage.notImage')`volume '${volid}' is not a disk image`);
    }
    await driver.prepare?.(name);
    const opened = { source: driver.blockSource(name), format: format as ImageFormat };
    const hold = driver.isNearlyFull ? { mustWait: () => this.mustWait(storage) } : {};
    return { ...opened, ...hold, ...(await this.keyFor(volid, format)) };
  }

  async releaseVolumes(vmid: number): Promise<void> {
    for (const config of this.configs()) {
      if (isOn(config.properties.disable) || !findStorageType(this.types, config.type)) continue;
      try {
        // Do not activate the storage, so that an unreachable server cannot delay the stop of every guest.
        const { driver } = this.runningDriver(config);
        if (driver.release) await this.claims?.unlessClaimed(vmid, async () => driver.release?.(vmid));
      } catch (error) {
        this.log.warn({ storage: config.storage, vmid, problem: messageOf(error) }, 'volumes stay active');
      }
    }
  }

  async releaseClaimedVolumes(): Promise<void> {
    try {
      for (const vmid of (await this.claims?.dropAll()) ?? []) await this.releaseVolumes(vmid);
    } catch (error) {
      this.log.warn({ problem: messageOf(error) }, 'volumes stay active');
    }
  }

  async makeBase(volid: string): Promise<string> {
    assertNotDryRun(`a change of '${volid}'`);
    const { storage, driver, name } = await this.resolve(volid);
    return formatVolumeId(storage, await withVolumeIdInErrors(volid, driver.makeBase(name)));
  }

  async linkedClone(volid: string, vmid: number, options: LinkedCloneOptions = {}): Promise<string> {
    assertNotDryRun(`a change of '${volid}'`);
    const { storage, driver, name } = await this.resolve(volid);
    await this.beforeCreate(storage, vmid);
    const clone = await createAndReportOnce(storage, options.onPlaced, (onPlaced) =>
      withVolumeIdInErrors(volid, driver.linkedClone(name, vmid, { ...options, onPlaced })),
    );
    if (isEncrypted(clone) && ownerOf(volid) !== vmid) {
      await this.addOwner(clone, ownerOf(volid), vmid);
      await this.dropOwner(clone, ownerOf(volid), vmid);
    }
    return clone;
  }

  async rename(volid: string, vmid: number, options: RenameOptions = {}): Promise<string> {
    assertNotDryRun(`a change of '${volid}'`);
    const { storage, driver, name } = await this.resolve(volid);
    await this.beforeCreate(storage, vmid);
    const changes = isEncrypted(volid) && ownerOf(volid) !== vmid;
    // Add the new owner's key before the rename, so that the disk can still be opened if the operation is
    // interrupted at any point.
    if (changes) await this.addOwner(volid, ownerOf(volid), vmid);
    const renamed = await createAndReportOnce(storage, options.onPlaced, (onPlaced) =>
      withVolumeIdInErrors(volid, driver.rename(name, vmid, { ...options, onPlaced })),
    );
    if (changes) await this.dropOwner(renamed, ownerOf(volid), vmid);
    await this.setAsideRecords(storage).drop(name);
    return renamed;
  }

  async resize(volid: string, size: number, isOpen?: boolean): Promise<void> {
    assertNotDryRun(`a change of '${volid}'`);
    const { driver, name } = await this.resolve(volid);
    await withVolumeIdInErrors(volid, driver.resize(name, size, isOpen));
  }

  diskKey(vmid: number): Promise<string> {
    return diskKey(this, vmid);
  }

  async setAttributes(volid: string, attributes: VolumeAttributes): Promise<void> {
    assertNotDryRun(`a change of '${volid}'`);
    const { driver, name } = await this.resolve(volid);
    await withVolumeIdInErrors(volid, driver.setAttributes(name, attributes));
  }

  async adopt(
    storage: string,
    content: ContentType,
    fileName: string,
    sourcePath: string,
    task?: TaskContext,
  ): Promise<string> {
    assertNotDryRun(`a new file in '${storage}'`);
    this.assertContentAllowed(storage, content);
    const driver = await this.driver(storage);
    return formatVolumeId(storage, await driver.adopt(content, fileName, sourcePath, task));
  }

  /** Returns the directory for runtime files owned by root. */
  private runFolder(): string {
    return join(this.paths.root, 'run');
  }

  private async keyFor(volid: string, format: string): Promise<Pick<ImageSource, 'key'>> {
    return format === 'luks' ? { key: await keyFile(this, ownerOf(volid)) } : {};
  }

  /** Adds the key of guest `to` to an encrypted disk, using the key of guest `from` to unlock it. */
  private async addOwner(volid: string, from: number, to: number): Promise<void> {
    const image = await this.imageSource(volid);
    await addKey({ ...image, key: await keyFile(this, from) }, await keyFile(this, to));
  }

  private async dropOwner(volid: string, from: number, to: number): Promise<void> {
    const image = await this.imageSource(volid);
    await dropKey({ ...image, key: await keyFile(this, to) }, await keyFile(this, from));
  }

  /** Returns all storage definitions. They are cached until storage.cfg changes. */
  private all(): ReadonlyMap<string, StorageConfig> {
    const revision = this.store.get(storageConfigPath)?.revision ?? 0;
    if (this.document?.revision !== revision) {
      const { storages, problems } = readStorageConfig(this.store, this.paths);
      for (const problem of problems) this.log.warn({ problem }, 'storage.cfg is damaged');
      const configs = new Map(storages.map((config) => [config.storage, config]));
      this.document = { revision, configs };
      for (const storage of this.running.keys()) if (!configs.has(storage)) this.running.delete(storage);
    }
    return this.document.configs;
  }

  private assertUsable(config: StorageConfig): void {
    const { storage } = config;
    if (!isForNode(config, this.node)) {
      throw new RyokanError(
        'state',
        msg('storage.notOnNode')`storage '${storage}' is not available on node '${this.node}'`,
      );
    }
    if (isOn(config.properties.disable))
      throw new RyokanError('state', msg('storage.disabled')`storage '${storage}' is disabled`);
  }

  private runningDriver(config: StorageConfig): CachedDriver {
    const definition = JSON.stringify([
      config.type,
      config.properties,
      secretsRevision(this, config.storage),
    ]);
    const present = this.running.get(config.storage);
    if (present?.definition === definition) return present;
    const type = findStorageType(this.types, config.type);
    if (!type) {
      const names = Object.keys(this.types).join(', ');
      throw new RyokanError(
        'unsupported',
        msg(
          'storage.unsupportedType',
        )`storage '${config.storage}' has type '${config.type}', which is not supported; supported: ${names}`,
      );
    }
    const claimVolumes = async (vmid: number) => this.claims?.claim(vmid);
    const running: CachedDriver = {
      definition,
      driver: type.create(config, { ...driverHost(this, config.storage), claimVolumes }),
      activatedAt: 0,
    };
    this.running.set(config.storage, running);
    return running;
  }

  /** Activates the storage. Concurrent callers share a single activation. */
  private activate(running: CachedDriver, config: StorageConfig): Promise<void> {
    running.activating ??= assertStorageFoldersAllowed(this, config)
      .then(async () => {
        await this.activateBase(config);
        running.containsStateDir =
          !mountsItself(config) && (await containsStateDir(this, config.properties.path));
        await running.driver.activate();
        running.activatedAt = Date.now();
      })
      .finally(() => {
        running.activating = undefined;
      });
    return running.activating;
  }

  /** Activates the iSCSI storage that an LVM volume group is based on, if there is one. */
  private async activateBase({ properties: { base } }: StorageConfig): Promise<void> {
    if (base === undefined) return;
    const { storage } = parseVolumeId(base);
    if (this.config(storage).type === 'iscsi') await this.driver(storage);
  }

  private allowedContent(config: StorageConfig): readonly ContentType[] {
    return contentOf(config, findStorageType(this.types, config.type)?.defaultContent);
  }

  private async resolve(volid: string): Promise<{ storage: string; driver: StorageDriver; name: string }> {
    const { storage, name } = parseVolumeId(volid);
    const driver = await this.driver(storage);
    if (this.running.get(storage)?.containsStateDir)
      await assertVolumeOutsideStateDir(this, driver.path(name));
    return { storage, name, driver };
  }

  private setAsideRecords(storage: string): SetAsideRecords {
    return new SetAsideRecords(this.store, this.node, this.config(storage));
  }

  private isContainer(vmid: number): boolean {
    return this.store.get(`vmlist/${vmid}`)?.text.startsWith('lxc ') ?? false;
  }
}

function volumeOf(
  storage: string,
  info: VolumeInfo,
  isContainer: (vmid: number) => boolean,
  records: SetAsideRecords,
): Volume {
  const volid = formatVolumeId(storage, info.name);
  const parent = info.parent === undefined ? {} : { parent: formatVolumeId(storage, info.parent) };
  const ofContainer = info.content === 'images' && info.vmid !== undefined && isContainer(info.vmid);
  const volume = { ...info, volid, ...parent, ...(ofContainer ? { content: 'rootdir' as const } : {}) };
  const setAside = records.find(info.name);
  return setAside ? { ...volume, setAside } : volume;
}

/** Returns the VMID of the guest that owns the image. */
const ownerOf = (volid: string): number => parseVolumeName(parseVolumeId(volid).name).vmid ?? 0;

const isEncrypted = (volid: string): boolean => parseVolumeName(parseVolumeId(volid).name).format === 'luks';

/**
 * Runs `make`, which creates a volume and returns its name. `notify` is called exactly once with the volume
 * ID: as soon as the driver reports the name, or else when `make` returns.
 */
async function createAndReportOnce(
  storage: string,
  notify: ((volid: string) => void) | undefined,
  make: (onPlaced: (name: string) => void) => Promise<string>,
): Promise<string> {
  let notified = false;
  const onPlaced = (name: string) => {
    if (!notified) notify?.(formatVolumeId(storage, name));
    notified = true;
  };
  const name = await make(onPlaced);
  onPlaced(name);
  return formatVolumeId(storage, name);
}

/**
 * Rewrites a driver's not-found error to use the full volume ID, which users know, instead of the name within
 * the storage.
 */
async function withVolumeIdInErrors<T>(volid: string, action: Promise<T>): Promise<T> {
  try {
    return await action;
  } catch (error) {
    if (error instanceof RyokanError && error.code === 'not-found' && /^volume /.test(error.message)) {
      throw new RyokanError('not-found', msg('storage.volumeMissing')`volume '${volid}' does not exist`, {
        cause: error,
      });
    }
    throw error;
  }
}
