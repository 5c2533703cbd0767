/**
 * Interface that every storage backend implements. Callers check a driver's capabilities instead of comparing
 * driver names. storage/testing/driver-conformance.ts runs the same tests against every driver.
 */

import type { FileContent, FileFormat, ImageFormat } from '@ryokan/api/schema/volume-id.ts';
import type { AnyText } from '@ryokan/api/text.ts';
import type { MustWait } from '../../host/process/pause-when-full.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { ByteSink, SentState, StreamFormat } from '../copy/streams/format.ts';
import type { SnapshotStreams } from '../copy/streams/snapshot-streams.ts';
import type { Datastore } from '../datastore/datastore.ts';
import type { SuspectRecords } from '../datastore/integrity/suspect-chunks.ts';
import type { SiteLink } from '../datastore/site/client.ts';
import type { VsphereClient } from '../sources/vmware/client.ts';
import type { LayeredSnapshots, QemuBlockSource } from './block-layers.ts';

/** Content types of the public API. `images` holds VM disks, and `rootdir` holds container disks. */
export type ContentType = 'images' | 'rootdir' | 'iso' | 'vztmpl' | 'backup' | 'snippets' | 'import';

export type VolumeFormat = ImageFormat | FileFormat;

export interface StorageCapabilities {
  /** Content types that the backend supports. The config of a storage enables a subset of them. */
  readonly content: readonly ContentType[];
  /** Formats for new `images` volumes. The first is the default. */
  readonly imageFormats: readonly VolumeFormat[];
  /** True if images are named like `vm-100-disk-0` rather than `100/vm-100-disk-0.qcow2`. */
  readonly flatNames: boolean;
  /**
   * True if volumes are files or devices with a local path. False if they are accessed through a QEMU
   * protocol driver.
   */
  readonly localPath: boolean;
  /** True if multiple nodes access the same volumes. */
  readonly shared: boolean;
  /** Formats that support snapshots, either through the backend or through the image format. */
  readonly snapshot: readonly VolumeFormat[];
  /**
   * Further formats, whose snapshots are copies of the whole image. Only containers use them, because nothing may
   * write to the image during the copy.
   */
  readonly copiedSnapshot?: readonly VolumeFormat[];
  /**
   * How snapshots are created and deleted while a running guest has the image open:
   * - `qemu`: QEMU uses internal snapshots. The driver's snapshot methods are only for stopped guests.
   * - `layers`: The driver keeps the current image as the snapshot and adds an empty overlay, and QEMU
   *   switches to the overlay. See `layers`.
   * - `storage`: The driver takes the snapshot underneath QEMU, with the same methods as for a stopped guest.
   *   The guest is paused meanwhile.
   */
  readonly liveSnapshot: 'qemu' | 'layers' | 'storage';
  /** True if rollback is possible only to the most recent snapshot. */
  readonly rollbackToNewestOnly: boolean;
  /** Formats that support linked clones. */
  readonly linkedClone: readonly VolumeFormat[];
  /** Formats that support linked clones of a snapshot, without a base image. */
  readonly snapshotClone: readonly VolumeFormat[];
  /**
   * Formats whose linked clones share blocks with the source volume but do not depend on it. The source
   * volume can be removed, and it is not reported as the clone's parent.
   */
  readonly independentClones: readonly VolumeFormat[];
  readonly resize: boolean;
  /** True if QEMU may open images with O_DIRECT, bypassing the host page cache. */
  readonly directIo: boolean;
  /** Set if io_uring can hang on this storage, always or with the page cache. Disks then use it only on request. */
  readonly avoidIoUring?: 'always' | 'cached' | undefined;
  /** True if volumes are thin-provisioned, so that space is used on write rather than on allocation. */
  readonly thin: boolean;
  /** True if the changes between two snapshots of a volume can be sent, as needed for replication. */
  readonly incrementalSend: boolean;
  /** Content types whose volumes support notes and the protection flag. */
  readonly attributes: readonly ContentType[];
}

/** One section of storage.cfg, such as `dir: local`, with its properties as strings. */
export interface StorageConfig {
  readonly storage: string;
  readonly type: string;
  readonly properties: Readonly<Record<string, string>>;
}

/** Usage of a storage. Sizes are in bytes. */
export interface StorageStatus {
  readonly total: number;
  readonly used: number;
  readonly available: number;
  readonly active: boolean;
  /**
   * Total virtual size of the disks, excluding snapshots. Only set for storages that can be overcommitted.
   */
  readonly provisioned?: number;
  /**
   * True if tasks that write volumes must pause, because guests would lose writes if the pool filled up. Set
   * by `withVolumeRules` (volumes.ts), which wraps the drivers.
   */
  readonly nearlyFull?: boolean;
  /**
   * Fraction of a thin pool's metadata space that is in use. A pool that runs out of metadata space stops,
   * just like a full pool.
   */
  readonly metadata?: number;
  /** Fraction of the inodes that is in use, if the file system has a limit. */
  readonly inodes?: number;
  /** True if the file system refuses writes, as it does after a disk error. */
  readonly readOnly?: boolean;
}

export interface VolumeInfo {
  /** Volume name within the storage, such as `100/vm-100-disk-0.qcow2` or `iso/debian.iso`. */
  readonly name: string;
  readonly content: ContentType;
  readonly format: VolumeFormat;
  /**
   * Size in bytes. This is the virtual size of an image, the quota of a subvolume (0 if unlimited), or the
   * size of any other file.
   */
  readonly size: number;
  /** Bytes allocated on the backend. */
  readonly used: number;
  /** VMID of the guest that owns the image. */
  readonly vmid?: number;
  /** Seconds since the epoch. */
  readonly ctime?: number;
  /** For a linked clone, the name of its base volume. */
  readonly parent?: string;
  readonly notes?: string;
  readonly protected?: boolean;
  /** For a deduplicated backup, the result of the last verification. */
  readonly verified?: 'ok' | 'failed';
  /** For an encrypted backup, the fingerprint of its key. */
  readonly encrypted?: string;
  /** Time before which the volume cannot be removed, in seconds since the epoch. */
  readonly immutableUntil?: number;
  /** For a deduplicated backup, why its manifest cannot be read. Its size and attributes are then unknown. */
  readonly unreadable?: string;
  /** For a backup, a string that changes if its data is replaced. The node reads its config once per version. */
  readonly version?: string | undefined;
}

export interface ListFilter {
  readonly content?: ContentType;
  readonly vmid?: number;
  /** VMIDs whose backups are read from the storage, even if the node's index has them. */
  readonly reread?: readonly number[] | undefined;
}

/** Data that an interrupted operation has left on a storage, and that is not listed as a volume. */
export interface Leftover extends Pick<VolumeInfo, 'size' | 'used' | 'vmid'> {
  /** Identifies the leftover within the storage. It is not a volume name. */
  readonly name: string;
  /**
   * - `temporary`: an incomplete file, or a working copy.
   * - `snapshot`: a snapshot whose image does not exist.
   * - `replaced`: a volume that a rollback has moved away. It may be the only copy.
   */
  readonly kind: 'temporary' | 'snapshot' | 'replaced';
  /** Time of the last known change, in seconds since the epoch. */
  readonly time: number;
  /** For a snapshot, the file name of its missing image. */
  readonly image?: string | undefined;
}

/** Changes to the notes and protection flag of a volume. Omitted fields are left unchanged. */
export interface VolumeAttributes {
  /** Free-form text. An empty string removes the notes. */
  readonly notes?: string;
  /** A protected volume cannot be removed. */
  readonly protected?: boolean;
}

export interface AllocateRequest {
  readonly vmid: number;
  readonly format: VolumeFormat;
  /** Size in bytes, or 0 for a subvolume without a quota. */
  readonly size: number;
  /**
   * Volume name, such as `vm-100-disk-5.qcow2` or `vm-100-cloudinit.qcow2`. Defaults to the next free disk
   * number.
   */
  readonly name?: string;
  /**
   * Set if no guest can read a byte of the first `size` bytes before the caller has written it. Thick storage then
   * does not zero them first.
   */
  readonly isOverwritten?: boolean;
  /** File names whose disk numbers count as taken when the driver chooses the name. */
  readonly reserved?: readonly string[] | undefined;
  /**
   * Called with the path of the staging file before it is created, so that the file can be removed if the
   * task dies.
   */
  readonly onStaged?: (path: string) => void;
  /**
   * Called as soon as the volume has its name. A driver passes the volume name. The storage manager passes
   * the volume ID instead and calls the function exactly once.
   */
  readonly onPlaced?: (name: string) => void;
}

/** Path of a key file that only root can read, and the ID of the key in QEMU options. */
export interface KeyFile {
  readonly id: string;
  readonly path: string;
}

/**
 * Describes how QEMU and its tools open an image, including its location, format and optional internal
 * snapshot.
 */
export interface ImageSource {
  readonly source: QemuBlockSource;
  readonly format: ImageFormat;
  /** Name of an internal qcow2 snapshot. If omitted, the current state of the image is used. */
  readonly snapshot?: string;
  /** Key for an encrypted image. Added by the storage manager. */
  readonly key?: KeyFile;
  /**
   * Tells programs that write to the image when to pause. The storage manager sets this field if guests would
   * lose data when the storage runs out of space.
   */
  readonly mustWait?: MustWait;
}

export interface LinkedCloneOptions extends Pick<AllocateRequest, 'onStaged' | 'onPlaced'> {
  /**
   * Clone from this snapshot of a regular image instead of from a base image. See
   * `capabilities.snapshotClone`.
   */
  readonly snapshot?: string;
}

/** The snapshots of an image with a format in `capabilities.copiedSnapshot`. */
export interface SnapshotCopies {
  /** Allocated bytes by snapshot name, including blocks that reflinks share. */
  readonly bytes: Readonly<Record<string, number>>;
  /** True if a new copy shares its blocks with the original, so that it takes neither time nor space. */
  readonly usesReflinks: boolean;
}

/** Only for the formats in `capabilities.copiedSnapshot`. Other formats ignore these options. */
export interface RollbackOptions {
  /** The discarded state becomes a volume of the same owner with this file name, unless that volume exists. */
  readonly keepAs?: string;
  /** The snapshot is no longer needed, so it may become the image instead of being copied. */
  readonly mayConsume?: boolean;
}

export interface RenameOptions extends Pick<AllocateRequest, 'onPlaced' | 'reserved'> {
  /** New name, such as `vm-200-disk-5.qcow2`. Defaults to the new owner's next free disk number. */
  readonly name?: string;
  /** Renames the snapshots too. Without this option, a driver may refuse an image that has snapshots. */
  readonly withSnapshots?: boolean;
  /** Rejects with 'state' if a block device is open, as its removal would. */
  readonly onlyIfClosed?: boolean;
}

/**
 * Sends and receives volumes in the backend's native stream format, which includes snapshots and supports
 * incremental transfers. Other stream formats are built on the generic driver methods (see
 * streams/volume-streams.ts).
 */
export interface BackendStreams {
  readonly format: StreamFormat;
  send(name: string, state: SentState, sink: ByteSink, signal: AbortSignal): Promise<void>;
  /**
   * Creates a volume from a stream, or applies an incremental stream to the volume `name` on top of the
   * snapshot `base`.
   */
  receive(request: ReceiveRequest, input: AsyncIterable<Buffer>, signal: AbortSignal): Promise<string>;
}

export interface ReceiveRequest extends Pick<AllocateRequest, 'vmid' | 'name' | 'onPlaced'> {
  readonly format: VolumeFormat;
  readonly base?: string;
}

/** The users of an image, as its storage server reports them. */
export interface ImageUsage {
  /** Addresses of the clients that have the image open. */
  readonly clients?: readonly string[];
  /** Addresses of the clients that hold a lock on the image. */
  readonly lockHolders?: readonly string[];
  /** Seconds since the epoch. */
  readonly lastWrite?: number | undefined;
}

/**
 * - `required`: the caller can only use a device.
 * - `preferred`: the caller uses `blockSource` if the storage's options or the kernel rule out a device.
 * - `planned`: like `preferred`, but only names the device and does not create it.
 */
export type DeviceNeed = 'required' | 'preferred' | 'planned';

export interface StorageDriver {
  readonly capabilities: StorageCapabilities;
  /** Datastore for deduplicated backups. Absent if the storage does not support them. */
  readonly datastore?: Datastore;
  /** Present if the volumes are the files of VMs on ESXi or vCenter. */
  readonly vsphere?: VsphereClient;
  /** Called before a definition is saved. Absent if `activate` already logs in. */
  checkCredentials?(): Promise<void>;
  /**
   * Makes the backend usable on this node, for example by creating directories, mounting or importing a pool.
   * Idempotent.
   */
  activate(): Promise<void>;
  /** Reverts the externally visible effects of `activate`, such as mounts. */
  deactivate(): Promise<void>;
  status(): Promise<StorageStatus>;
  /** Returns the `nearlyFull` status. Absent if the storage never reports it. */
  isNearlyFull?(): Promise<boolean>;
  /** Throws if the storage would be above its fill limit even with `freedBytes` less. Absent if it has no limit. */
  assertAcceptsVolumes?(freedBytes: number): Promise<void>;
  list(filter?: ListFilter): Promise<VolumeInfo[]>;
  /** Returns the details of a volume. Rejects with RyokanError 'not-found' if it does not exist. */
  info(name: string): Promise<VolumeInfo>;
  /** Rejects like `info`. For drivers that need a program to find a volume's size, but none to find the volume. */
  assertExists?(name: string): Promise<void>;
  /** Creates an image and returns its name. Rejects with 'no-space', 'exists' or 'unsupported'. */
  allocate(request: AllocateRequest): Promise<string>;
  /**
   * Removes a volume of any content type. Rejects with 'state' if linked clones depend on it or it is
   * protected.
   */
  remove(name: string): Promise<void>;
  /**
   * Prepares an image to be opened on this node, for example by activating a logical volume or giving the
   * guest user access to a device. Must be called before every use, because another node may have changed the
   * image. Absent if the backend needs no preparation.
   */
  prepare?(name: string): Promise<void>;
  /**
   * Provides an image as a local block device until `release`, even if QEMU accesses it over the network. Absent
   * if the backend offers nothing but `blockSource`. Returns undefined if the caller must use that instead.
   */
  mapDevice?(name: string, need: DeviceNeed): Promise<QemuBlockSource | undefined>;
  /**
   * Undoes `prepare` for the images of a guest that are not open on this node. Called when the guest has
   * stopped or left the node, and after a task that has called `DriverHost.claimVolumes`. The storage may not
   * be activated, and the call must be cheap if there is nothing to do. Absent if images can stay prepared.
   */
  release?(vmid: number): Promise<void>;
  /**
   * Fences the processes and other nodes that have the image open. Their writes are rejected, and their locks
   * do not block the next user of the image. Absent if the backend cannot fence a single image.
   * `confirm` runs after the clients were listed. If it rejects, none is fenced.
   */
  seize?(name: string, confirm?: () => Promise<void>): Promise<void>;
  /** Asks the server who uses an image, without opening it. Absent if only the local path can tell. */
  usage?(name: string): Promise<ImageUsage>;
  /**
   * Returns false while reads from the backend block although `status` responds, as with Ceph before its OSDs
   * have started. Absent if `status` already shows that.
   */
  isServingData?(): Promise<boolean>;
  /**
   * Returns the local path of a volume. Requires `capabilities.localPath`. Does no I/O, so the volume need
   * not exist.
   */
  path(name: string): string;
  blockSource(name: string): QemuBlockSource;
  /**
   * Grows an image to `size` bytes. Shrinking is rejected. If `isOpen` is true, a running VM has the image
   * open. QEMU then grows the image itself, and the driver only enlarges the underlying volume if necessary.
   */
  resize(name: string, size: number, isOpen?: boolean): Promise<void>;
  /**
   * For a format in `capabilities.copiedSnapshot`, `draft` can be the path of a finished copy in the image's folder,
   * which then becomes the snapshot.
   */
  snapshotCreate(name: string, snapshot: string, draft?: string): Promise<void>;
  snapshotDelete(name: string, snapshot: string): Promise<void>;
  snapshotRollback(name: string, snapshot: string, options?: RollbackOptions): Promise<void>;
  snapshotList(name: string): Promise<string[]>;
  /** Present if `capabilities.copiedSnapshot` is. */
  snapshotCopies?(name: string): Promise<SnapshotCopies>;
  /** Returns the backend's names for newer objects that prevent a rollback, and that `snapshotList` omits. */
  rollbackBlockers?(name: string, snapshot: string): Promise<string[]>;
  /**
   * Returns false if a thin pool does not zero the blocks that it assigns to a volume, so that a partial write
   * exposes old data next to it. Absent if the unwritten parts of a thin volume always read as zeros.
   */
  zeroesNewBlocks?(): Promise<boolean>;
  /** Present if `capabilities.liveSnapshot` is `layers`. */
  readonly layers?: LayeredSnapshots;
  /** Present if `capabilities.incrementalSend` is true. */
  readonly streams?: BackendStreams;
  /** If absent, containers are replicated file by file. */
  readonly snapshotStreams?: SnapshotStreams;
  /**
   * Returns the source for reading a snapshot. For a subvolume, `filename` is the path of a directory.
   * Rejects with 'not-found', or with 'unsupported' in the same cases as `blockSource`.
   */
  snapshotSource(name: string, snapshot: string): Promise<ImageSource>;
  /** Converts an image into a base for linked clones and returns its new name, such as `base-100-disk-0`. */
  makeBase(name: string): Promise<string>;
  /** Creates a linked clone of `base` that is owned by `vmid`, and returns its name. */
  linkedClone(base: string, vmid: number, options?: LinkedCloneOptions): Promise<string>;
  /**
   * Renames an image and assigns it to `vmid`, which may be its current owner. Returns the new name. A linked
   * clone keeps its base. The image must not be open. Rejects with 'exists' if the name is taken and with
   * 'state' for a base image.
   */
  rename(name: string, vmid: number, options?: RenameOptions): Promise<string>;
  /**
   * Creates `file`, an independent copy of an idle image that shares its blocks and has no snapshots. Returns false
   * if the backend cannot do that for this image.
   */
  copyInstantly?(name: string, file: string): Promise<boolean>;
  /**
   * Moves the snapshots that an interrupted `rename` has left under `name` to the image `to`, which already has its
   * new name. Idempotent. Absent if the backend renames an image and its snapshots atomically.
   */
  finishRename?(name: string, to: string): Promise<void>;
  /**
   * Lists the leftovers, including those that a running operation still uses. Absent if operations can only leave
   * whole volumes behind.
   */
  leftovers?(): Promise<Leftover[]>;
  /** Removes an entry of `leftovers`. Rejects with 'not-found' for any other name. */
  removeLeftover?(name: string): Promise<void>;
  /**
   * Adds a completed upload or download as a volume of a file content type (iso, vztmpl, import, backup,
   * snippets). The file is moved rather than copied if possible. Rejects with 'exists' if the name is taken.
   */
  adopt(content: ContentType, fileName: string, sourcePath: string, task?: TaskContext): Promise<string>;
  /**
   * Sets the notes and protection flag. Rejects with 'unsupported' for content types that are not in
   * `capabilities.attributes`.
   */
  setAttributes(name: string, attributes: VolumeAttributes): Promise<void>;
  /**
   * Returns a directory, writable only by root, from which `adopt` can move files without copying. Returns
   * undefined if the backend has none. Staged files in it have names that start with `.`.
   */
  stagingFolder(content: FileContent): Promise<string | undefined>;
}

export type StorageSecret = 'password' | 'keyring' | 'encryption-key' | 'master-pubkey';

/** Services that the node provides to a driver. */
export interface DriverHost {
  /**
   * Runs `work` while holding the cluster-wide lock `name`, which excludes other processes and other nodes.
   * `assertHeld` throws if the lock may have been lost, for example because the node is cut off from the cluster.
   */
  exclusive<T>(name: string, work: (assertHeld?: () => void) => Promise<T>): Promise<T>;
  /**
   * Defers `StorageDriver.release` for the images of a guest until the current task ends. A driver with
   * `release` calls this before it prepares an image.
   */
  claimVolumes?(vmid: number): Promise<void>;
  /** Writes a line to the log of the running task. Without a task, as in a synchronous hotplug, it goes to the node's log. */
  logToTask?(line: AnyText): void;
  /** Returns whether this node uses persistent reservations on a LUN. */
  isRegisteredWith?(wwid: string): boolean;
  /** Directory for the driver's runtime files. It may not exist yet. */
  readonly runFolder: string;
  /** Directory for what the driver must remember on this node across reboots. It may not exist yet. */
  readonly stateFolder?: string;
  /** The node's data directory. */
  readonly dataFolder?: string;
  /** Returns a secret of the storage, or undefined if it is not set. */
  secret(name: StorageSecret): string | undefined;
  /** Returns a number that changes whenever a secret of the storage changes. */
  secretsRevision?(): number;
  /** Returns the key file with this fingerprint, if any storage has ever had it as its `encryption-key`. */
  retainedKey?(fingerprint: string): string | undefined;
  /** Records the chunks of deduplicated backups that were found damaged. */
  readonly suspects?: SuspectRecords;
  /** Returns the addresses, pins and token of a paired site, or undefined if there is no such site. */
  siteLink?(site: string): SiteLink | undefined;
}

export type DriverFactory = (config: StorageConfig, host: DriverHost) => StorageDriver;
