/**
 * Manages the storages that storage.cfg defines for this node. Resolves volume IDs to drivers and checks
 * content types. The drivers are created and activated in activation/.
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
import { withClusterLock } from '../../cluster/cluster-lock.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { assertNotDryRun } from '../../config-store/dry-run.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import type { Logger } from '../../host/log.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { Coalescer } from '../../util/coalesce.ts';
import { SpaceWaitReporter } from '../copy/waiting-for-space.ts';
import { FailedVerifications } from '../datastore/failed-verifications.ts';
import { mayHaveOtherHosts } from '../deletion/disk-activity.ts';
import type { VolumeDeletionGround } from '../deletion/grounds.ts';
import { assertNotStaged, forgetOrigin, noteRenamedOrigin } from '../deletion/origin.ts';
import { assertDeletable } from '../deletion/rule.ts';
import { hasSetAsideName, SetAsideRecords } from '../deletion/set-aside-records.ts';
import { fileNameOf, StagedVolumes } from '../deletion/staged-volumes.ts';
import { createdVolumes } from '../deletion/volume-marks.ts';
import { requireVolumeChain } from '../images/backing-chain.ts';
import { diskKey, haveSameKey, keyFile } from '../images/disk-keys.ts';
import { addOwner, dropOwner } from '../images/disk-owners.ts';
import { noSpace } from '../images/image-names.ts';
import { formatLuks } from '../images/luks.ts';
import { PendingRenames } from '../images/pending-renames.ts';
import { referencedNames } from '../images/referenced-names.ts';
import type { VolumeClaims } from '../images/volume-claims.ts';
import { createAndReportOnce, isEncrypted, ownerOf, withVolumeIdInErrors } from '../images/volume-ids.ts';
import { followRename, forgetHeld } from '../trash/held.ts';
import { withFreed } from '../trash/space.ts';
import { evictableBytes, type HeldRemoval, makeRoom, type TrashServices } from '../trash/trash.ts';
import { DriverCache } from './activation/driver-cache.ts';
import type { FenceGate } from './activation/fence-gate.ts';
import { StatusQueries } from './activation/status-queries.ts';
import { assertVolumeOutsideStateDir } from './config/allowed-directories.ts';
import { contentOf, isForNode, isOn, isShared } from './config/storage-config.ts';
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
import type { IncomingFile, StorageManager, StorageSummary, Volume, VolumeFilter } from './manager.ts';
import { findStorageType, type StorageTypes, storageTypes } from './registry.ts';
import type { SpaceReservations } from './space-reservations.ts';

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
  /** Runs around each `adopt` of a task, and rejects to keep the file out. Quotas use this hook. */
  readonly admitFile?: (file: IncomingFile, adopt: () => Promise<string>) => Promise<string>;
  readonly reservations?: SpaceReservations;
  /** Reports that the trash has lost an entry early, in addition to the log of the running task. */
  readonly logEviction?: (line: AnyText) => void;
  readonly removeHeldSnapshot?: StorageManager['removeHeldSnapshot'];
  readonly fenceGate?: FenceGate;
  /** Without claims, volumes are never released. */
  readonly claims?: VolumeClaims;
  /** Overrides the registered storage types in tests. */
  readonly types?: StorageTypes;
}

export function createStorageManager(options: StorageManagerOptions): StorageManager {
  return new Manager(options);
}

class Manager implements StorageManager {
  readonly store: ConfigStore;
  readonly paths: StorageManagerOptions['paths'];
  readonly node: string;
  readonly reservations: SpaceReservations | undefined;
  private readonly log: Logger;
  private readonly types: StorageTypes;
  private readonly forgetMissingVolumes: StorageManagerOptions['forgetMissingVolumes'];
  private readonly admitFile: StorageManagerOptions['admitFile'];
  private readonly claims: VolumeClaims | undefined;
  private readonly waiting: SpaceWaitReporter;
  private readonly drivers: DriverCache;
  private readonly statuses: StatusQueries;
  private readonly trash: TrashServices;
  private readonly logEviction: (line: AnyText) => void;
  private readonly removeHeld: StorageManagerOptions['removeHeldSnapshot'];
  private readonly listings = new Coalescer<VolumeInfo[]>();

  constructor(options: StorageManagerOptions) {
    const { store, paths, node, log, logToTask = () => {}, types = storageTypes } = options;
    this.store = store;
    this.admitFile = options.admitFile;
    this.reservations = options.reservations;
    this.paths = paths;
    this.node = node;
    this.log = log;
    this.types = types;
    this.forgetMissingVolumes = options.forgetMissingVolumes;
    this.claims = options.claims;
    this.drivers = new DriverCache(options, types);
    this.statuses = new StatusQueries(this.drivers);
    this.waiting = new SpaceWaitReporter(logToTask);
    this.removeHeld = options.removeHeldSnapshot;
    this.trash = { store, settings: { node }, storage: this };
    this.logEviction = (line) => {
      logToTask(line);
      options.logEviction?.(line);
    };
  }

  configs(): StorageConfig[] {
    return this.drivers.configs();
  }

  config(storage: string): StorageConfig {
    return this.drivers.config(storage);
  }

  driver(storage: string): Promise<StorageDriver> {
    return this.drivers.driver(storage);
  }

  async summary(storage: string): Promise<StorageSummary> {
    const config = this.config(storage);
    const enabled = !isOn(config.properties.disable);
    const content = this.allowedContent(config);
    const common = { config, content, enabled, shared: isShared(config) };
    const offline = { ...common, total: 0, used: 0, available: 0, active: false };
    if (!enabled || !isForNode(config, this.node)) return offline;
    try {
      return { ...common, ...(await this.usage(storage)) };
    } catch (error) {
      this.log.warn({ storage, problem: messageOf(error) }, 'storage is not available');
      return offline;
    }
  }

  /** A task with its own reservation is never held back, because two such tasks would wait for each other. */
  private async needsReservedSpace(storage: string, bytes: number): Promise<boolean> {
    const { own = 0, others = 0 } = this.reservations?.reserved(storage) ?? {};
    return others > 0 && own === 0 && (await this.availableBytes(storage)) < Math.max(bytes, 1);
  }

  async availableBytes(storage: string, toWrite?: number): Promise<number> {
    const reserved = this.reservations?.reserved(storage).others ?? 0;
    if (toWrite !== undefined) await this.makeRoom(storage, toWrite + reserved);
    return Math.max(0, (await this.usage(storage)).available - reserved);
  }

  async usage(storage: string): Promise<StorageStatus> {
    return withFreed(await this.statuses.query(storage), evictableBytes(this.trash, storage));
  }

  makeRoom(storage: string, bytes = 0): Promise<boolean> {
    const queryStatus = () => this.statuses.query(storage);
    return makeRoom(this.trash, storage, bytes, { queryStatus, log: this.logEviction });
  }

  async removeHeldSnapshot(request: HeldRemoval): Promise<void> {
    if (!this.removeHeld) throw new Error('this storage manager cannot reach guests');
    await this.removeHeld(request);
  }

  async releaseHeld(volid: string): Promise<void> {
    const { storage, driver, name } = await this.resolve(volid);
    for (const snapshot of await forgetHeld(
      this.trash,
      volid,
      isShared(this.config(storage)),
      this.logEviction,
    ))
      await driver.snapshotDelete(name, snapshot).catch((error: unknown) => {
        this.log.warn(
          { volid, snapshot, problem: messageOf(error) },
          'a snapshot of the trash was not deleted',
        );
      });
  }

  /** Repeats `work` if it fails for lack of space and the trash can free some. `bytes` is what thick storage needs. */
  private async withRoom<T>(storage: string, bytes: number, work: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await work();
      } catch (error) {
        if (!(error instanceof RyokanError) || error.code !== 'no-space') throw error;
        const { thin } = (await this.driver(storage)).capabilities;
        if (!(await this.makeRoom(storage, thin ? 0 : bytes))) throw error;
      }
    }
  }

  async mustWait(storage: string): Promise<boolean> {
    const driver = await this.driver(storage);
    let isNearlyFull = await driver.isNearlyFull?.();
    if (isNearlyFull && (await this.makeRoom(storage))) isNearlyFull = await driver.isNearlyFull?.();
    const isFull = isNearlyFull || (await this.needsReservedSpace(storage, 0));
    return this.waiting.update(storage, isFull);
  }

  assertContentAllowed(storage: string, content: ContentType): void {
    const config = this.config(storage);
    const allowed = this.allowedContent(config);
    if (allowed.includes(content)) return;
    const list = allowed.length > 0 ? allowed.join(', ') : 'none';
    throw new RyokanError(
      'unsupported',
      msg`[storage.contentType] storage '${storage}' does not support content type '${content}' (allowed: ${list})`,
      { context: { storage, content } },
    );
  }

  async list(storage: string, filter: VolumeFilter = {}): Promise<Volume[]> {
    const driver = await this.driver(storage);
    const { content, vmid } = filter;
    // Drivers list VM and container disks together. Only the type of the owning guest distinguishes them.
    const driverContent = content === 'rootdir' ? 'images' : content;
    const listing = async () => {
      // Staged volumes may be created and removed during the listing.
      const staged = new StagedVolumes(this.paths);
      const before = staged.fileNames();
      const all = await driver.list({ content: driverContent, vmid });
      const hidden = new Set([...before, ...staged.fileNames()]);
      return hidden.size === 0 ? all : all.filter(({ name }) => !hidden.has(fileNameOf(name)));
    };
    const infos = await this.listings.run(JSON.stringify([storage, driverContent, vmid]), listing);
    // Look up each owner only once, because there may be thousands of volumes.
    const owners = new Map<number, boolean>();
    for (const { vmid } of infos)
      if (vmid !== undefined && !owners.has(vmid)) owners.set(vmid, this.isContainer(vmid));
    const isContainer = (vmid: number) => owners.get(vmid) === true;
    const records = this.setAsideRecords(storage);
    const failed = this.failedVerifications(storage).names();
    const volumes = infos
      .map((info) => volumeOf(storage, info, isContainer, records, failed))
      .filter(({ setAside }) => filter.withTrash || !setAside?.trash);
    return content === undefined ? volumes : volumes.filter((volume) => volume.content === content);
  }

  async info(volid: string): Promise<Volume> {
    const { storage, driver, name } = await this.resolve(volid);
    const info = await withVolumeIdInErrors(volid, driver.info(name));
    const failed = this.failedVerifications(storage).names();
    return volumeOf(storage, info, (vmid) => this.isContainer(vmid), this.setAsideRecords(storage), failed);
  }

  async beforeCreate(storage: string, vmid: number): Promise<void> {
    await (await this.renames(storage)).finish((image) => image.vmid === vmid);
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
    if (await this.needsReservedSpace(storage, driver.capabilities.thin ? 0 : request.size))
      throw noSpace('the disk', storage, request.size, await this.availableBytes(storage));
    await this.beforeCreate(storage, request.vmid);
    const volid = await createAndReportOnce(storage, request.onPlaced, (onPlaced) =>
      this.withRoom(storage, request.size, () =>
        driver.allocate({ ...request, onPlaced, reserved: referencedNames(this, storage, request.vmid) }),
      ),
    );
    await forgetOrigin(this, volid);
    await this.markCreated(storage, volid);
    if (request.format === 'luks') {
      const image = await this.imageSource(volid);
      await formatLuks(image, await keyFile(this, request.vmid), join(this.paths.root, 'run'));
    }
    return volid;
  }

  /** Never rejects, because a volume without the mark is merely treated with more care. */
  private async markCreated(storage: string, volid: string): Promise<void> {
    try {
      if (await mayHaveOtherHosts(this.config(storage))) await createdVolumes(this.paths).add(volid);
    } catch (error) {
      this.log.warn({ volid, problem: messageOf(error) }, 'the origin of a new volume was not recorded');
    }
  }

  async remove(volid: string, ground: VolumeDeletionGround): Promise<void> {
    assertNotDryRun(`a change of '${volid}'`);
    if (ground !== 'requested') assertDeletable(await this.info(volid), ground);
    else assertNotStaged(this, volid);
    const { storage, driver, name } = await this.resolve(volid);
    await this.withBaseLock(name, () => withVolumeIdInErrors(volid, driver.remove(name)));
    try {
      await forgetOrigin(this, volid);
      await forgetHeld(this.trash, volid, isShared(this.config(storage)), this.logEviction);
      await this.forgetMissingVolumes?.(storage, ownerOf(volid));
      await this.setAsideRecords(storage).drop(name);
      await this.failedVerifications(storage).noteRemoval(name);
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
      await requireVolumeChain(volid, image, 'any-base');
      return { ...image, ...(await this.keyFor(volid, image.format)) };
    }
    const { content, format } = await withVolumeIdInErrors(volid, driver.info(name));
    if (content !== 'images' && content !== 'rootdir') {
      throw new RyokanError('unsupported', msg`[storage.notImage] volume '${volid}' is not a disk image`);
    }
    await driver.prepare?.(name);
    const opened = { source: driver.blockSource(name), format: format as ImageFormat };
    // The caller reads the image as root. Replication and the trash name a linked clone without its base.
    await requireVolumeChain(volid, opened, 'any-base');
    const hold = driver.isNearlyFull ? { mustWait: () => this.mustWait(storage) } : {};
    return { ...opened, ...hold, ...(await this.keyFor(volid, format)) };
  }

  async releaseVolumes(vmid: number): Promise<void> {
    for (const config of this.configs()) {
      if (isOn(config.properties.disable) || !findStorageType(this.types, config.type)) continue;
      try {
        // Do not activate the storage, so that an unreachable server cannot delay the stop of every guest.
        const driver = this.drivers.withoutActivation(config);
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
    await this.releaseHeld(volid);
    const base = formatVolumeId(storage, await withVolumeIdInErrors(volid, driver.makeBase(name)));
    await noteRenamedOrigin(this, volid, base);
    return base;
  }

  async linkedClone(volid: string, vmid: number, options: LinkedCloneOptions = {}): Promise<string> {
    assertNotDryRun(`a change of '${volid}'`);
    const { storage, driver, name } = await this.resolve(volid);
    await this.beforeCreate(storage, vmid);
    await this.makeRoom(storage);
    const clone = await createAndReportOnce(storage, options.onPlaced, (onPlaced) =>
      this.withBaseLock(name, () =>
        withVolumeIdInErrors(volid, driver.linkedClone(name, vmid, { ...options, onPlaced })),
      ),
    );
    if (isEncrypted(clone) && ownerOf(volid) !== vmid) {
      await addOwner(this, clone, ownerOf(volid), vmid);
      await dropOwner(this, clone, ownerOf(volid), vmid);
    }
    return clone;
  }

  /**
   * Runs `work` under a lock if the volume is a base image, so that no linked clone appears between the check for
   * clones and the removal. The timeout allows for many clones that are started at once.
   */
  private withBaseLock<T>(name: string, work: () => Promise<T>): Promise<T> {
    const image = parseVolumeName(name);
    if (image.kind !== 'image' || !image.isBase) return work();
    return withClusterLock(this.store, `base-${image.vmid}`, work, { node: this.node, timeout: 600_000 });
  }

  async rename(volid: string, vmid: number, options: RenameOptions = {}): Promise<string> {
    assertNotDryRun(`a change of '${volid}'`);
    const { storage, name } = await this.resolve(volid);
    const renames = await this.renames(storage);
    await renames.finishVolume(name);
    await this.beforeCreate(storage, vmid);
    const changes = isEncrypted(volid) && !(await haveSameKey(this, ownerOf(volid), vmid));
    // Add the new owner's key before the rename, so that the disk can still be opened if the operation is
    // interrupted at any point.
    if (changes) await addOwner(this, volid, ownerOf(volid), vmid);
    const reserved = referencedNames(this, storage, vmid);
    const renamed = await createAndReportOnce(storage, options.onPlaced, (onPlaced) =>
      withVolumeIdInErrors(volid, renames.rename(name, vmid, { ...options, onPlaced, reserved })),
    );
    await noteRenamedOrigin(this, volid, renamed);
    await followRename(this.trash, volid, renamed, isShared(this.config(storage)));
    if (changes) await dropOwner(this, renamed, ownerOf(volid), vmid);
    await this.setAsideRecords(storage).drop(name);
    return renamed;
  }

  async resize(volid: string, size: number, isOpen?: boolean): Promise<void> {
    assertNotDryRun(`a change of '${volid}'`);
    const { storage, driver, name } = await this.resolve(volid);
    const growth = size - (await withVolumeIdInErrors(volid, driver.info(name))).size;
    await this.withRoom(storage, growth, () =>
      withVolumeIdInErrors(volid, driver.resize(name, size, isOpen)),
    );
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
    const adopt = async () =>
      formatVolumeId(storage, await driver.adopt(content, fileName, sourcePath, task));
    if (!task || !this.admitFile) return adopt();
    return this.admitFile({ user: task.user, storage, content, fileName, sourcePath }, adopt);
  }

  private async keyFor(volid: string, format: string): Promise<Pick<ImageSource, 'key'>> {
    return format === 'luks' ? { key: await keyFile(this, ownerOf(volid)) } : {};
  }

  private allowedContent(config: StorageConfig): readonly ContentType[] {
    return contentOf(config, findStorageType(this.types, config.type)?.defaultContent);
  }

  private async resolve(volid: string): Promise<{ storage: string; driver: StorageDriver; name: string }> {
    const { storage, name } = parseVolumeId(volid);
    const driver = await this.driver(storage);
    if (this.drivers.containsStateDir(storage)) await assertVolumeOutsideStateDir(this, driver.path(name));
    // A volume whose rename cannot be finished must stay removable. `beforeCreate` keeps its old name from being reused.
    await new PendingRenames(this, this.config(storage), driver)
      .finishVolume(name)
      .catch((error: unknown) => {
        this.log.warn({ volid, problem: messageOf(error) }, 'an interrupted rename could not be finished');
      });
    return { storage, name, driver };
  }

  private async renames(storage: string): Promise<PendingRenames> {
    return new PendingRenames(this, this.config(storage), await this.driver(storage));
  }

  private setAsideRecords(storage: string): SetAsideRecords {
    return new SetAsideRecords(this.store, this.node, this.config(storage));
  }

  private failedVerifications(storage: string): FailedVerifications {
    return new FailedVerifications(this, this.config(storage));
  }

  private isContainer(vmid: number): boolean {
    return this.store.get(catalog.guestClaim.path(vmid))?.text.startsWith('lxc ') ?? false;
  }
}

function volumeOf(
  storage: string,
  info: VolumeInfo,
  isContainer: (vmid: number) => boolean,
  records: SetAsideRecords,
  failedVerifications: ReadonlySet<string>,
): Volume {
  const volid = formatVolumeId(storage, info.name);
  const parent = info.parent === undefined ? {} : { parent: formatVolumeId(storage, info.parent) };
  const ofContainer = info.content === 'images' && info.vmid !== undefined && isContainer(info.vmid);
  const failed = failedVerifications.has(info.name)
    ? { verified: 'failed' as const, spreadsDamage: info.verified !== 'failed' }
    : {};
  const volume = {
    ...info,
    volid,
    ...parent,
    ...failed,
    ...(ofContainer ? { content: 'rootdir' as const } : {}),
  };
  const setAside = records.find(info.name);
  return setAside ? { ...volume, setAside } : volume;
}
