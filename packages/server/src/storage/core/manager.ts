/**
 * Interface to all storages of this node, covering their config, volume IDs and content types. Implemented by
 * configured-storages.ts.
 */

import type { TaskContext } from '../../tasks/task.ts';
import type { BackupIndex } from '../backup-index/backup-index.ts';
import type { VolumeDeletionGround } from '../deletion/grounds.ts';
import type { SetAsideRecord } from '../deletion/set-aside-records.ts';
import type { QemuBlockSource } from './block-layers.ts';
import type {
  AllocateRequest,
  ContentType,
  ImageSource,
  LinkedCloneOptions,
  ListFilter,
  RenameOptions,
  StorageConfig,
  StorageDriver,
  StorageStatus,
  VolumeAttributes,
  VolumeInfo,
} from './driver.ts';
import type { SpaceReservations } from './space-reservations.ts';

export interface StorageSummary extends StorageStatus {
  readonly config: StorageConfig;
  /** Content types enabled in the storage config. */
  readonly content: readonly ContentType[];
  readonly shared: boolean;
  readonly enabled: boolean;
}

/**
 * A volume with its ID. Here `parent` is also a volume ID, and container disks have the content type
 * `rootdir`.
 */
export interface Volume extends VolumeInfo {
  /** Volume ID, such as `local:iso/debian.iso`. */
  readonly volid: string;
  /** Present if the volume was set aside. Only an explicit request may then remove or attach it. */
  readonly setAside?: SetAsideRecord;
  /** True for a damaged backup whose server does not know of the damage, and so reuses its chunks for new backups. */
  readonly spreadsDamage?: boolean;
}

export interface VolumeFilter extends Pick<ListFilter, 'reread'> {
  readonly content?: ContentType;
  readonly vmid?: number;
  readonly withTrash?: boolean;
  /** With the content `images`, also lists the disks of containers, after those of VMs. */
  readonly withContainers?: boolean;
}

/** A finished file that a task is about to add to a storage. */
export interface IncomingFile {
  readonly user: string;
  readonly storage: string;
  readonly content: ContentType;
  readonly fileName: string;
  readonly sourcePath: string;
}

export interface StorageManager {
  /** Returns the storage's part of this node's index of backups. */
  backupIndex?(storage: string): BackupIndex;
  readonly reservations?: SpaceReservations | undefined;
  /** Returns the storages configured for this node, including disabled ones, in the order of storage.cfg. */
  configs(): StorageConfig[];
  /**
   * Returns the activated driver of a storage. Rejects with 'not-found' (`storage 'x' does not exist`), or
   * with 'state' if the storage is disabled or not available on this node.
   */
  driver(storage: string): Promise<StorageDriver>;
  config(storage: string): StorageConfig;
  /** The space of the trash counts as free. */
  summary(storage: string): Promise<StorageSummary>;
  /**
   * Returns the free space in bytes, including that of the trash, without what other tasks have reserved. Rejects with
   * the cause if the storage is offline, where `summary` reports 0. With `toWrite`, it first makes room for so many bytes.
   */
  availableBytes(storage: string, toWrite?: number): Promise<number>;
  /** Like `summary`, but rejects with the cause if the storage is offline. */
  usage(storage: string): Promise<StorageStatus>;
  /**
   * Deletes the unpacked images, and then the oldest entries of the trash, until `bytes` can be written with space to spare.
   * Returns true if it has deleted any. Does nothing in a dry run, and keeps the trash if the bytes would not fit anyway.
   */
  makeRoom(storage: string, bytes?: number): Promise<boolean>;
  /**
   * Deletes a snapshot that the trash holds in a guest's image, if it exists. Rejects if the guest stays locked for
   * a few seconds. `onLocked` runs before the first change.
   */
  removeHeldSnapshot(request: {
    readonly volid: string;
    readonly snapshot: string;
    readonly onLocked: () => Promise<void>;
  }): Promise<void>;
  /** Discards the entries of the trash that hold a snapshot in this image, and deletes those snapshots. It must not be in use. */
  releaseHeld(volid: string): Promise<void>;
  /**
   * Returns true if tasks that write volumes on this storage must pause, because guests would lose writes if
   * it filled up. The running task is notified when the pause begins and ends.
   */
  mustWait(storage: string): Promise<boolean>;
  /**
   * Throws 'unsupported', listing the allowed content types, if the storage does not accept this content
   * type.
   */
  assertContentAllowed(storage: string, content: ContentType): void;
  /** Omits the volumes in which this node stages changes to replicas, and by default those in the trash. */
  list(storage: string, filter?: VolumeFilter): Promise<Volume[]>;
  info(volid: string): Promise<Volume>;
  /**
   * Must be awaited before a driver is asked directly to create a volume for `vmid`, because the new volume may reuse
   * the name of a removed one. The methods of this interface call it themselves.
   */
  beforeCreate(storage: string, vmid: number): Promise<void>;
  allocate(storage: string, request: AllocateRequest): Promise<string>;
  /** Rejects with 'state' if the ground does not cover the volume. See deletion/rule.ts. */
  remove(volid: string, ground: VolumeDeletionGround): Promise<void>;
  path(volid: string): Promise<string>;
  blockSource(volid: string): Promise<QemuBlockSource>;
  /**
   * Returns the source with which QEMU tools open an image or one of its snapshots. Rejects with
   * 'unsupported' if the volume is not an image.
   */
  imageSource(volid: string, snapshot?: string): Promise<ImageSource>;
  /**
   * Deactivates the volumes of a guest that are neither open nor claimed by a task on this node. Failures are
   * only logged, because a volume is refreshed before its next use.
   */
  releaseVolumes(vmid: number): Promise<void>;
  /** Drops the claims of the task that has just ended and releases their volumes. Never rejects. */
  releaseClaimedVolumes(): Promise<void>;
  /** Converts an image into a base for linked clones and returns its new volume ID. */
  makeBase(volid: string): Promise<string>;
  /**
   * Creates a linked clone of `volid` that is owned by `vmid`, and returns its volume ID. As with `allocate`,
   * the callbacks receive volume IDs.
   */
  linkedClone(volid: string, vmid: number, options?: LinkedCloneOptions): Promise<string>;
  /** Reassigns an image to `vmid` and returns its new volume ID. */
  rename(volid: string, vmid: number, options?: RenameOptions): Promise<string>;
  /**
   * Grows an image. `isOpen` means that a running VM has it open, in which case QEMU is told to grow it
   * afterwards.
   */
  resize(volid: string, size: number, isOpen?: boolean): Promise<void>;
  /** Returns the key for a guest's encrypted disks as a string. */
  diskKey(vmid: number): Promise<string>;
  setAttributes(volid: string, attributes: VolumeAttributes): Promise<void>;
  adopt(
    storage: string,
    content: ContentType,
    fileName: string,
    sourcePath: string,
    task?: TaskContext,
  ): Promise<string>;
}
