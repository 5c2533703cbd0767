/** The interface that hides the differences between VMs and containers. Implemented in qemu/ and lxc/. */

import type { Socket } from 'node:net';
import type { Caller } from '../../access/caller.ts';
import type { DataPaths } from '../../host/paths.ts';
import type { StorageCapabilities, VolumeFormat } from '../../storage/core/driver.ts';
import type { TrashRecord } from '../../storage/trash/entries.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { UndoTable } from '../../tasks/undo.ts';
import type { CommandRunner } from '../exec/command.ts';
import type { DefaultCheck, GuestPort } from '../service-check/types.ts';
import type { ConfigChange, ConfigProperties, GuestConfigFile } from './config/config-file.ts';
import type { HotplugProblems } from './config/hotplug-result.ts';
import type { CloneSize } from './copy/clone-size.ts';
import type { CopyPlan, FillOptions, NewVolume } from './copy/copy-plan.ts';
import type { GuestLock } from './guest-lock.ts';
import type { ChangeContext, GuestServices } from './guest-services.ts';
import type { GuestType, StoredGuest } from './guest-store.ts';
import type { ConfigSummary } from './summary.ts';

export interface CloneTargets {
  readonly copies: readonly DiskCopy[];
  /** Limit in bytes per second. */
  readonly rateLimit: number | undefined;
}

/** A planned disk copy and its target volume. */
export interface DiskCopy {
  readonly plan: CopyPlan;
  readonly target: NewVolume;
}

export interface ClonePlan {
  /** Config to clone, either the current one or that of a snapshot, with the requested size. */
  readonly properties: ConfigProperties;
  /** The paths of the node that the original mounts and the clone does not, by config key. */
  readonly omitted: Readonly<Record<string, string>>;
  readonly template: boolean;
  readonly full: boolean;
  readonly disks: readonly GuestDisk[];
  /** One entry per disk for a full clone. Empty for a linked clone. */
  readonly copies: readonly CopyPlan[];
}

export interface CloneRequest extends CloneSize {
  readonly vmid: number;
  readonly newid: number;
  /** Name of a new VM. */
  readonly name?: string | undefined;
  /** Host name of a new container. */
  readonly hostname?: string | undefined;
  readonly description?: string | undefined;
  readonly full?: boolean | undefined;
  readonly storage?: string | undefined;
  readonly format?: string | undefined;
  readonly snapname?: string | undefined;
  /** The node that gets the clone. Defaults to this node. */
  readonly target?: string | undefined;
  /** Lets a running container whose storage has no snapshots be frozen for the whole copy. */
  readonly mayFreeze?: boolean;
}

export interface GuestDriver {
  readonly type: GuestType;
  /** Name of the guest type in messages. */
  readonly label: 'VM' | 'CT';
  readonly config: ConfigRules;
  readonly volumes: VolumeOperations;
  readonly snapshots: SnapshotOperations;
  readonly cloning: CloneOperations;
  readonly lifecycle: Lifecycle;
  readonly permissions: PermissionRules;
  readonly commands: CommandRunner;
  /** Asks a running guest for its network interfaces. Rejects if a VM has no responding guest agent. */
  interfaces(services: GuestServices, vmid: number): Promise<readonly GuestInterface[]>;
  /**
   * Opens a TCP connection that can reach nothing but this guest. Returns undefined if
   * the node has no such path. Rejects with the error of the socket.
   */
  connect(services: GuestServices, vmid: number, target: GuestPort): Promise<Socket | undefined>;
  /** Returns the service check that the guest's image declares. Containers only. */
  imageCheck?(properties: ConfigProperties): DefaultCheck | undefined;
  /** Registers the undos that only tasks of this guest type record. */
  registerUndos(undos: UndoTable, services: GuestServices): void;
}

export interface GuestInterface {
  readonly 'hardware-address'?: string;
  readonly 'ip-addresses'?: readonly { readonly 'ip-address': string }[];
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
  /** Returns whether a host disk or bind mount has the same content on every node. Undefined for other keys. */
  hostPathKind(key: string, text: string): 'local' | 'shared' | undefined;
  /**
   * Returns the key's value with the volume replaced by `volid`. `size` uses the config format. If omitted,
   * the size is unchanged.
   */
  withVolume(key: string, text: string, volid: string, size?: string): string;
  /** Returns the volumes that any config section references and that the guest owns. */
  ownedVolumes(vmid: number, file: GuestConfigFile): string[];
  /** Throws 'parameter', listing all invalid values. */
  assertValid(properties: ConfigProperties, vmid: number): void;
  /** Returns the keys with invalid values. With `isStrict`, members of a later version are invalid too. */
  invalidKeys(properties: ConfigProperties, isStrict: boolean): string[];
  /** Throws 'parameter' if the raw lines, which have no schema, cannot work. Only containers have such lines. */
  assertRawLinesValid?(properties: ConfigProperties, vmid: number): void;
  /** Returns true if the guest runs one program from an image instead of an operating system. Containers only. */
  isApplication?(properties: ConfigProperties): boolean;
  /** Returns the name to show for a guest whose config has none. */
  defaultName(vmid: number): string;
  /** Returns the type-specific fields for guest lists. May throw if a value is invalid. */
  summarize(vmid: number, properties: ConfigProperties): ConfigSummary;
  /** Copies the internal keys that must be preserved from `before` into the replacement config `after`. */
  keepInternalKeys(before: ConfigProperties, after: GuestConfigFile): GuestConfigFile;
}

/** Copies volumes and reassigns them to other guests. */
export interface VolumeOperations {
  /** Content type that a storage must support to hold this guest type's disks. */
  readonly content: 'images' | 'rootdir';
  /** Volume formats that this guest type can use. */
  readonly formats: readonly VolumeFormat[];
  /** Returns whether this guest type can use linked clones of a volume in this format. */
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
   * Returns the image size in bytes that is needed for the contents of a directory volume without a size
   * limit.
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
  /** Undefined if a running guest of this type cannot copy one of its disks. */
  readonly liveCopy?: {
    /** Returns true if the running guest can write to the volume of this key. */
    isWritable(key: string, text: string): boolean;
    /** Copies the disk into the new volume `volid`. The caller must hold the guest lock. */
    fill(services: GuestServices, vmid: number, key: string, volid: string, task: TaskContext): Promise<void>;
  };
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
  /** True if a snapshot can include the memory of the running guest. */
  readonly supportsMemory: boolean;
  /** Returns the directories and devices of the node that a snapshot of this config leaves out, by key. */
  excludedPaths?(properties: ConfigProperties): Record<string, string>;
  /** Returns how many seconds a snapshot of these disks would pause the guest, or undefined if the pause is short. */
  expectedLongPause?(
    services: GuestServices,
    vmid: number,
    disks: readonly GuestDisk[],
  ): Promise<number | undefined>;
  /** Runs for each volume that the storage has rolled back. */
  afterRollback?(services: GuestServices, volid: string): Promise<void>;
  /**
   * Snapshots the disks at a single point in time. The implementation must call `enter` before it changes the
   * first disk. If memory is saved too, it passes the memory state keys to `enter`. The caller must hold the
   * guest lock.
   */
  take(
    services: GuestServices,
    vmid: number,
    request: SnapshotRequest,
    pending: PendingSnapshot,
    task: TaskContext,
  ): Promise<void>;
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

export interface SnapshotRequest {
  readonly name: string;
  readonly description?: string | undefined;
  /** Include the memory if the guest is running. See `supportsMemory`. */
  readonly vmstate?: boolean | undefined;
  /** Set by scheduled work, which fails instead of pausing the guest for a long copy. */
  readonly isUnattended?: boolean | undefined;
}

export interface PendingSnapshot {
  readonly disks: readonly GuestDisk[];
  /** Adds the snapshot to the config, marked as incomplete. */
  enter(memory: ConfigProperties): Promise<void>;
}

/** Snapshot operations on individual disks. They work on both running and stopped guests. */
export interface DiskOperations {
  /** Removes the snapshot from a disk. Succeeds if the snapshot does not exist. */
  remove(disk: GuestDisk, snapshot: string): Promise<void>;
  /** Undoes the creation of a disk snapshot, no matter how far the creation got. */
  abandon(disk: GuestDisk, snapshot: string): Promise<void>;
  /**
   * Cleans up after an interrupted removal so that the running guest and the storage are consistent. The
   * snapshot may still exist afterward.
   */
  settleRemoval(disk: GuestDisk, snapshot: string): Promise<void>;
}

/** The type-specific steps of `cloneGuest`. */
export interface CloneOperations {
  /** Value of the `lock` key that the new guest has until the clone is complete. */
  readonly claimLock: 'create' | 'clone';
  /** Throws if the guest cannot be cloned as planned in its current state. */
  assertCloneable(services: GuestServices, request: CloneRequest, plan: ClonePlan): Promise<void>;
  /** Fills the volumes of a full clone consistently, even if the source guest is running. */
  copyVolumes(
    services: GuestServices,
    request: CloneRequest,
    plan: ClonePlan,
    targets: CloneTargets,
    task: TaskContext,
  ): Promise<void>;
  /** Gives the clone its own identity and returns its config. `volumes` correspond to `plan.disks`. */
  finish(
    services: GuestServices,
    request: CloneRequest,
    plan: ClonePlan,
    volumes: readonly NewVolume[],
    task: TaskContext,
  ): Promise<ConfigProperties>;
}

/** Per-option permission checks. Each function throws 'forbidden'. */
export interface PermissionRules {
  /** Requires VM.Allocate and, for each option, the privilege needed to change it. */
  authorizeCreate(
    services: GuestServices,
    caller: Caller,
    guest: { readonly vmid: number; readonly pool?: string | undefined },
    change: ConfigChange,
  ): void;
  authorizeChange(services: GuestServices, caller: Caller, vmid: number, change: ConfigChange): void;
  /** Checks the bridges and host devices in the config of a cloned or restored guest. */
  authorizeDevices(services: GuestServices, caller: Caller, properties: ConfigProperties): void;
  /** Checks what else a guest that is restored with this config requires. */
  authorizeRestore?(caller: Caller, properties: ConfigProperties): void;
}

/** The processes of a guest and their resources on this node. */
export interface GuestRuntime {
  readonly type: GuestType;
  isRunning(paths: DataPaths, vmid: number): boolean;
  /** Returns the process that lives as long as the guest runs. */
  process(paths: DataPaths, vmid: number): { readonly pid: number; readonly startTime: number } | undefined;
  /** Lists the running guests from their PID files. Works even if the daemon is not running. */
  runningVmids(paths: DataPaths): number[];
  /**
   * Asks a running guest to shut down and does not wait. Resumes a guest that the user has paused. Needs neither the
   * daemon nor the config store.
   */
  requestShutdown(paths: DataPaths, vmid: number): Promise<void>;
  /** Stops the processes that the node has started for all guests of this type, unless a guest is using them. */
  stopSharedHelpers?(paths: DataPaths): Promise<void>;
  /** Returns the path of the file that records which hook script to run when the guest exits. */
  stopHookFile(paths: DataPaths, vmid: number): string;
  /** Releases the runtime resources of a guest that has exited. Idempotent. */
  cleanUpAfter(services: GuestServices, vmid: number): Promise<void>;
}

/**
 * Power operations. The `assert` methods are also called before a task is created. For all other methods, the
 * caller must hold the guest lock, which `LockedGuest` guarantees.
 */
export interface Lifecycle extends GuestRuntime {
  assertRunning(services: GuestServices, vmid: number): void;
  assertStartable(services: GuestServices, vmid: number, skiplock: boolean): void;
  assertRemovable(services: GuestServices, vmid: number, options: DestroyOptions): void;
  /** Rejects if the guest is already running. */
  start(
    services: GuestServices,
    lock: GuestLock,
    options: StartOptions,
    context: ChangeContext,
  ): Promise<void>;
  /** Asks the guest to shut down and waits for it. Succeeds if the guest is not running. */
  shutdown(services: GuestServices, vmid: number, options: ShutdownOptions, task: TaskContext): Promise<void>;
  /** Stops the guest immediately. Succeeds if the guest is not running. */
  stop(services: GuestServices, vmid: number, task: TaskContext): Promise<void>;
  /** Applies the pending changes of a stopped guest, as far as that is possible now. Does not reject for the others. */
  applyPending(services: GuestServices, vmid: number, context: ChangeContext): Promise<void>;
  /** Pauses a running guest, and returns false if it was not executing. Needs no guest lock. */
  pause(services: GuestServices, vmid: number, signal: AbortSignal): Promise<boolean>;
  /** Like `stop`, but without the pre-stop hook, for a guest that is about to be removed. */
  kill(services: GuestServices, vmid: number, log: Pick<TaskContext, 'log' | 'warn'>): Promise<void>;
  /** Returns true if the running guest writes to a volume's file through the node's page cache. VMs only. */
  cachesWrites?(paths: DataPaths, vmid: number, volumeName: string): boolean;
  /** Returns the time that the running guest's next start would wait if this node failed. Containers only. */
  recoveryDelaySeconds?(paths: DataPaths, vmid: number): number;
  /** Returns the disk to which a live move is switching, until the config names it. VMs only. */
  moveTarget?(paths: DataPaths, vmid: number): GuestDisk | undefined;
}

export interface DestroyOptions {
  /** Also remove volumes of the guest that its config does not reference. */
  readonly unreferenced: boolean;
  /** Delete the guest at once, without the trash. */
  readonly permanent?: boolean | undefined;
  /** What the trash records for the guest's return. */
  readonly links?: TrashRecord['links'];
  /** Ignore the config lock. VMs only. */
  readonly skiplock?: boolean | undefined;
  /** Stop the guest first if it is running. Containers only. */
  readonly force?: boolean | undefined;
}

export interface StartOptions {
  readonly skiplock?: boolean | undefined;
  /** The user has confirmed that the guest is not running anywhere else. See start-without-quorum.ts. */
  readonly withoutQuorum?: boolean | undefined;
  /** Config section of a snapshot. If it includes memory, the guest resumes from it instead of booting. */
  readonly fromSnapshot?: ConfigProperties | undefined;
  /** Timeout in ms for QEMU to respond. VMs only. */
  readonly timeout?: number | undefined;
  /** Overrides the `machine` option for this run. VMs only. */
  readonly machine?: string | undefined;
  /** Overrides `sync-time-on-resume` if the guest resumes from saved memory. VMs only. */
  readonly syncTime?: boolean | undefined;
  /** Enables LXC's debug log for this run. Containers only. */
  readonly debug?: boolean | undefined;
}

export interface ShutdownOptions {
  /** Timeout in seconds. The default depends on the guest type. */
  readonly timeout?: number | undefined;
  /** Stop the guest when the timeout expires, instead of failing. */
  readonly forceStop?: boolean | undefined;
  /** Report a forced stop of a container as a warning, because the user has not asked for it. */
  readonly warnIfForced?: boolean | undefined;
}
