/**
 * The interface between code that handles all guests and the code for one guest type. It is implemented in
 * guests/qemu/driver.ts and guests/lxc/driver.ts.
 */
import type { DataPaths } from '../../host/paths.ts';
import type { StorageCapabilities, VolumeFormat } from '../../storage/driver.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { ConfigProperties, GuestConfigFile } from './config/config-file.ts';
import type { HotplugProblems } from './config/hotplug-result.ts';
import type { CopyPlan, FillOptions, NewVolume } from './copy/volume-copy.ts';
import type { ChangeContext, GuestServices } from './guest-services.ts';
import type { GuestType, StoredGuest } from './guest-store.ts';

export interface GuestDriver {
  readonly type: GuestType;
  /** Name of the guest type in messages. */
  readonly label: 'VM' | 'CT';
  readonly config: ConfigRules;
  readonly volumes: VolumeOperations;
  readonly snapshots: SnapshotOperations;
  readonly lifecycle: Lifecycle;
}

/** A volume-backed disk: a VM disk, or a container's root file system or mount point. */
export interface GuestDisk {
  /** Config key, such as `scsi0`, `efidisk0`, `rootfs` or `mp0`. */
  readonly key: string;
  readonly volid: string;
}

/** Reads and edits the config of one guest type. All functions are pure. */
export interface ConfigRules {
  readonly type: GuestType;
  readonly unusedKeys: readonly string[];
  isVolumeKey(key: string): boolean;
  /** Returns the key's volume ID, or undefined for CD-ROMs and host directories. */
  volumeOf(key: string, text: string): string | undefined;
  referencesVolume(file: GuestConfigFile, volid: string): boolean;
  inSnapshot(file: GuestConfigFile, volid: string): boolean;
  /**
   * Returns the volume-backed disks, excluding unused ones. Throws 'unsupported' if a disk is a host device,
   * file or directory.
   */
  disksOf(properties: ConfigProperties): GuestDisk[];
  /**
   * Returns the key's value with the volume replaced by `volid`. `size` uses the config format. If omitted,
   * the size is unchanged.
   */
  withVolume(key: string, text: string, volid: string, size?: string): string;
}

/** Copies volumes and reassigns them to other guests. */
export interface VolumeOperations {
  /** Content type that a storage must support to hold this guest type's disks. */
  readonly content: 'images' | 'rootdir';
  /** Volume formats that this guest type can use. */
  readonly formats: readonly VolumeFormat[];
  /** Returns whether a volume of this format supports linked clones that this guest type can use. */
  isLinkable(capabilities: StorageCapabilities, format: VolumeFormat, of: 'base' | 'snapshot'): boolean;
  /**
   * Returns the format for a disk copy on a storage, or undefined if the storage supports no format that this
   * guest type can use.
   */
  copyFormat(
    disk: { readonly key: string; readonly format: VolumeFormat },
    capabilities: StorageCapabilities,
    wanted: string | undefined,
  ): VolumeFormat | undefined;
  /**
   * Returns the image size in bytes needed to hold the contents of a volume that has no size, that is, a
   * directory without a limit.
   */
  requiredImageSize(services: GuestServices, volid: string): Promise<number>;
  /**
   * Copies an idle volume, or one of its snapshots, into a new volume. `vmid` is the owner of the new volume.
   */
  fill(
    services: GuestServices,
    vmid: number,
    plan: CopyPlan,
    target: NewVolume,
    options: FillOptions,
  ): Promise<void>;
  /** Returns the key's volume. Throws if the volume cannot be reassigned to another guest. */
  requireReassignable(key: string, text: string): string;
  /**
   * Returns the config value for the target key, with the given size. Throws if the disk is incompatible with
   * that key.
   */
  reassignedValue(disk: Reassignment, size: string): string;
  /** Cleans up a config after all references to a disk's volume have been removed. */
  afterDetach(file: GuestConfigFile, key: string): GuestConfigFile;
  /** Adds a disk to a config. For a running guest, it is added as a pending change. */
  attach(file: GuestConfigFile, key: string, text: string, running: boolean): GuestConfigFile;
  /** Tries to hotplug a disk into the running guest. Resolves to the changes that could not be applied. */
  hotplug(services: GuestServices, vmid: number, key: string, task: TaskContext): Promise<HotplugProblems>;
}

/** A validated disk reassignment, with both guests and their config keys. */
export interface Reassignment {
  readonly source: StoredGuest;
  readonly target: StoredGuest;
  readonly disk: string;
  readonly targetDisk: string;
  readonly volid: string;
}

export interface SnapshotOperations {
  /**
   * Throws 'unsupported', naming the responsible disk, if the guest cannot be snapshotted in its current
   * state.
   */
  assertSnapshotsSupported(
    services: GuestServices,
    vmid: number,
    properties: ConfigProperties,
  ): Promise<void>;
  withDisks<T>(
    services: GuestServices,
    vmid: number,
    signal: AbortSignal | undefined,
    work: (operations: DiskOperations) => Promise<T>,
  ): Promise<T>;
}

/** Snapshot operations on individual disks. They work on both running and stopped guests. */
export interface DiskOperations {
  /** Removes the snapshot from a disk. Succeeds if the snapshot does not exist. */
  remove(disk: GuestDisk, snapshot: string): Promise<void>;
  /** Undoes the creation of a disk snapshot, whichever stage it had reached. */
  abandon(disk: GuestDisk, snapshot: string): Promise<void>;
  /**
   * Cleans up after an interrupted removal so that the running guest and the storage are consistent. The
   * snapshot may still exist afterward.
   */
  settleRemoval(disk: GuestDisk, snapshot: string): Promise<void>;
}

/** The processes of a guest and their resources on this node. */
export interface GuestRuntime {
  readonly type: GuestType;
  isRunning(paths: DataPaths, vmid: number): boolean;
  /** Releases the runtime resources of a guest that has exited. Idempotent. */
  cleanUpAfter(services: GuestServices, vmid: number): Promise<void>;
}

/** Power operations. The caller must hold the guest lock, which `LockedGuest` guarantees. */
export interface Lifecycle extends GuestRuntime {
  /** Rejects if the guest is already running. */
  start(services: GuestServices, vmid: number, options: StartOptions, context: ChangeContext): Promise<void>;
  /** Asks the guest to shut down and waits for it. Succeeds if the guest is not running. */
  shutdown(services: GuestServices, vmid: number, options: ShutdownOptions, task: TaskContext): Promise<void>;
  /** Stops the guest immediately. Succeeds if the guest is not running. */
  stop(services: GuestServices, vmid: number, task: TaskContext): Promise<void>;
}

export interface StartOptions {
  readonly skiplock?: boolean | undefined;
  /** The user has confirmed that the guest is not running anywhere else. See start-without-quorum.ts. */
  readonly withoutQuorum?: boolean | undefined;
}

export interface ShutdownOptions {
  /** Timeout in seconds. The default depends on the guest type. */
  readonly timeout?: number | undefined;
  /** Stop the guest when the timeout expires, instead of failing. */
  readonly forceStop?: boolean | undefined;
}
