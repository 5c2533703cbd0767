/** The operations that LVM, ZFS and Ceph provide to their common driver in block-base.ts. */
import type { ByteSink, SentState, StreamFormat } from '../copy/streams/format.ts';
import type { SnapshotStreams } from '../copy/streams/snapshot-streams.ts';
import type { LayeredSnapshots, QemuBlockSource } from '../core/block-layers.ts';
import type { DeviceNeed, ImageUsage, Leftover, StorageCapabilities, StorageStatus } from '../core/driver.ts';

/**
 * An image as listed by its backend. `file` is the last component of the image's name. `base` is the last
 * component of its base image's name.
 */
export interface FlatVolume {
  readonly file: string;
  /** Size in bytes. */
  readonly size: number;
  readonly used: number;
  readonly ctime?: number;
  readonly base?: string;
}

export type DeviceFormat = 'raw' | 'subvol' | 'qcow2' | 'luks';

/**
 * Backend-specific operations. Names are already validated and have no base prefix, such as `vm-100-disk-0`.
 * Methods that return a boolean return false if the new name is taken.
 */
export interface FlatBackend {
  readonly capabilities: Omit<StorageCapabilities, 'content' | 'flatNames' | 'attributes'>;
  /** Absent if the backend does not support snapshots. */
  readonly snapshots?: FlatSnapshots;
  readonly streams?: FlatStreams;
  /** See `StorageDriver.snapshotStreams`. Replication passes names without a base prefix. */
  readonly snapshotStreams?: SnapshotStreams;
  /** Present if `capabilities.liveSnapshot` is `layers`. */
  readonly layers?: LayeredSnapshots;
  /** Rejects with 'state' if the backend is unavailable. */
  activate(): Promise<void>;
  deactivate?(): Promise<void>;
  status(): Promise<StorageStatus>;
  /** Lists all images with a single command. */
  list(): Promise<FlatVolume[]>;
  /** Returns one image, or undefined if it does not exist. Only needed if `list` is expensive. */
  find?(file: string): Promise<FlatVolume | undefined>;
  create(file: string, size: number, format: DeviceFormat): Promise<boolean>;
  /** Zeroes a new image from byte `start` on. Absent if new images hold no old data. */
  clearNew?(file: string, format: DeviceFormat, start: number): Promise<void>;
  /** Removes an image and its snapshots. */
  remove(file: string): Promise<void>;
  /** See `StorageDriver.resize`. */
  resize(file: string, size: number, isOpen: boolean): Promise<void>;
  rename(file: string, to: string): Promise<boolean>;
  /** Returns true if the image is open or mounted. Needed if `remove` refuses such an image and `rename` does not. */
  isOpen?(file: string): Promise<boolean>;
  /** See `StorageDriver.leftovers`. `remove` must accept their names. */
  leftovers?(): Promise<Leftover[]>;
  prepare?(file: string): Promise<void>;
  /** See `StorageDriver.mapDevice`. */
  mapDevice?(file: string, need: DeviceNeed): Promise<QemuBlockSource | undefined>;
  /** See `StorageDriver.zeroesNewBlocks`. */
  zeroesNewBlocks?(): Promise<boolean>;
  /** See `StorageDriver.release`. */
  release?(vmid: number): Promise<void>;
  /** See `StorageDriver.seize`. */
  seize?(file: string, confirm?: () => Promise<void>): Promise<void>;
  /** See `StorageDriver.usage`. */
  usage?(file: string): Promise<ImageUsage>;
  /** See `StorageDriver.isServingData`. */
  isServingData?(): Promise<boolean>;
  /** Present if `capabilities.localPath` is true. */
  path?(file: string): string;
  source(file: string): QemuBlockSource;
}

/** Backend side of `BackendStreams`. */
export interface FlatStreams {
  readonly format: StreamFormat;
  send(file: string, state: SentState, sink: ByteSink, signal: AbortSignal): Promise<void>;
  /**
   * Receives a stream. If `base` is set, the image already exists and the stream holds the changes since that
   * snapshot.
   */
  receive(
    file: string,
    base: string | undefined,
    input: AsyncIterable<Buffer>,
    signal: AbortSignal,
  ): Promise<boolean>;
}

export interface FlatSnapshots {
  /** Returns the snapshot names, oldest first. */
  list(file: string): Promise<string[]>;
  create(file: string, snapshot: string): Promise<void>;
  delete(file: string, snapshot: string): Promise<void>;
  rollback(file: string, snapshot: string): Promise<void>;
  source(file: string, snapshot: string): Promise<QemuBlockSource>;
  /** Called after an image has been renamed. Needed if the names of the snapshots contain the image's name. Idempotent. */
  followRename?(file: string, to: string): Promise<void>;
  /** See `StorageDriver.rollbackBlockers`. */
  rollbackBlockers?(file: string, snapshot: string): Promise<string[]>;
  /** Returns true if the image has the snapshot that `sealBase` creates. */
  hasBaseSnapshot?(file: string): Promise<boolean>;
  /** Prepares a base image for clones. Idempotent. */
  sealBase?(file: string): Promise<void>;
  /** Creates the image `to` as a clone of a base image, or of a snapshot of any image. */
  clone(base: string, snapshot: string | undefined, to: string): Promise<boolean>;
}
