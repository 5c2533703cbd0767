/**
 * Manages the storages that storage.cfg defines for this node. The drivers are created and activated in activation/,
 * and operations/ has the work on their volumes.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { isInDryRun } from '../../config-store/dry-run.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import type { Logger } from '../../host/log.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { Coalescer } from '../../util/coalesce.ts';
import { BackupIndex } from '../backup-index/backup-index.ts';
import { SpaceWaitReporter } from '../copy/waiting-for-space.ts';
import type { VolumeDeletionGround } from '../deletion/grounds.ts';
import { diskKey } from '../images/disk-keys.ts';
import { trimUnpackedImages } from '../sources/oci/unpacked-images.ts';
import { type HeldRemoval, makeRoom, type TrashServices } from '../trash/trash.ts';
import { DriverCache } from './activation/driver-cache.ts';
import { StatusQueries } from './activation/status-queries.ts';
import type { QemuBlockSource } from './block-layers.ts';
import type {
  AllocateRequest,
  ContentType,
  ImageSource,
  LinkedCloneOptions,
  RenameOptions,
  StorageConfig,
  StorageDriver,
  StorageStatus,
  VolumeAttributes,
  VolumeInfo,
} from './driver.ts';
import type { StorageManager, StorageSummary, Volume, VolumeFilter } from './manager.ts';
import * as changes from './operations/changes.ts';
import { allowedContent, type ManagerContext, type StorageManagerOptions } from './operations/context.ts';
import * as listing from './operations/listing.ts';
import * as sources from './operations/sources.ts';
import * as space from './operations/space.ts';
import { type StorageTypes, storageTypes } from './registry.ts';
import type { SpaceReservations } from './space-reservations.ts';

export function createStorageManager(options: StorageManagerOptions): StorageManager {
  return new Manager(options);
}

class Manager implements ManagerContext {
  readonly options: StorageManagerOptions;
  readonly store: ConfigStore;
  readonly paths: StorageManagerOptions['paths'];
  readonly node: string;
  readonly reservations: SpaceReservations | undefined;
  readonly log: Logger;
  readonly types: StorageTypes;
  readonly waiting: SpaceWaitReporter;
  readonly drivers: DriverCache;
  readonly statuses: StatusQueries;
  readonly trash: TrashServices;
  readonly logEviction: (line: AnyText) => void;
  readonly listings = new Coalescer<VolumeInfo[]>();
  private readonly backupIndexes = new Map<string, BackupIndex>();

  constructor(options: StorageManagerOptions) {
    const { store, paths, node, log, logToTask = () => {}, types = storageTypes } = options;
    this.options = options;
    this.store = store;
    this.reservations = options.reservations;
    this.paths = paths;
    this.node = node;
    this.log = log;
    this.types = types;
    this.drivers = new DriverCache(options, types);
    this.statuses = new StatusQueries(this.drivers);
    this.waiting = new SpaceWaitReporter(logToTask);
    this.trash = { store, settings: { node }, storage: this };
    this.logEviction = (line) => {
      logToTask(line);
      options.logEviction?.(line);
    };
  }

  backupIndex(storage: string): BackupIndex {
    return this.backupIndexes.getOrInsertComputed(storage, () => new BackupIndex(this.paths.root, storage));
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

  summary(storage: string): Promise<StorageSummary> {
    return space.summary(this, storage);
  }

  availableBytes(storage: string, toWrite?: number): Promise<number> {
    return space.availableBytes(this, storage, toWrite);
  }

  usage(storage: string): Promise<StorageStatus> {
    return space.usage(this, storage);
  }

  async makeRoom(storage: string, bytes = 0): Promise<boolean> {
    // The daemon's own check of that cache reports a failure.
    const hasTrimmed =
      !isInDryRun() && (await trimUnpackedImages(this.paths, storage, bytes).catch(() => false));
    const queryStatus = () => this.statuses.query(storage);
    return (await makeRoom(this.trash, storage, bytes, { queryStatus, log: this.logEviction })) || hasTrimmed;
  }

  async removeHeldSnapshot(request: HeldRemoval): Promise<void> {
    if (!this.options.removeHeldSnapshot) throw new Error('this storage manager cannot reach guests');
    await this.options.removeHeldSnapshot(request);
  }

  releaseHeld(volid: string): Promise<void> {
    return changes.releaseHeld(this, volid);
  }

  mustWait(storage: string): Promise<boolean> {
    return space.mustWait(this, storage);
  }

  assertContentAllowed(storage: string, content: ContentType): void {
    const config = this.config(storage);
    const allowed = allowedContent(this, config);
    if (allowed.includes(content)) return;
    const list = allowed.length > 0 ? allowed.join(', ') : 'none';
    throw new RyokanError(
      'unsupported',
      msg`[storage.contentType] storage '${storage}' does not support content type '${content}' (allowed: ${list})`,
      { context: { storage, content } },
    );
  }

  list(storage: string, filter?: VolumeFilter): Promise<Volume[]> {
    return listing.list(this, storage, filter);
  }

  info(volid: string): Promise<Volume> {
    return listing.info(this, volid);
  }

  beforeCreate(storage: string, vmid: number): Promise<void> {
    return changes.beforeCreate(this, storage, vmid);
  }

  allocate(storage: string, request: AllocateRequest): Promise<string> {
    return changes.allocate(this, storage, request);
  }

  remove(volid: string, ground: VolumeDeletionGround): Promise<void> {
    return changes.remove(this, volid, ground);
  }

  path(volid: string): Promise<string> {
    return sources.path(this, volid);
  }

  blockSource(volid: string): Promise<QemuBlockSource> {
    return sources.blockSource(this, volid);
  }

  imageSource(volid: string, snapshot?: string): Promise<ImageSource> {
    return sources.imageSource(this, volid, snapshot);
  }

  releaseVolumes(vmid: number): Promise<void> {
    return sources.releaseVolumes(this, vmid);
  }

  releaseClaimedVolumes(): Promise<void> {
    return sources.releaseClaimedVolumes(this);
  }

  makeBase(volid: string): Promise<string> {
    return changes.makeBase(this, volid);
  }

  linkedClone(volid: string, vmid: number, options?: LinkedCloneOptions): Promise<string> {
    return changes.linkedClone(this, volid, vmid, options);
  }

  rename(volid: string, vmid: number, options?: RenameOptions): Promise<string> {
    return changes.rename(this, volid, vmid, options);
  }

  resize(volid: string, size: number, isOpen?: boolean): Promise<void> {
    return changes.resize(this, volid, size, isOpen);
  }

  diskKey(vmid: number): Promise<string> {
    return diskKey(this, vmid);
  }

  setAttributes(volid: string, attributes: VolumeAttributes): Promise<void> {
    return changes.setAttributes(this, volid, attributes);
  }

  adopt(
    storage: string,
    content: ContentType,
    fileName: string,
    sourcePath: string,
    task?: TaskContext,
  ): Promise<string> {
    return changes.adopt(this, storage, content, fileName, sourcePath, task);
  }
}
