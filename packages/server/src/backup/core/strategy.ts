/**
 * Interface for the parts of backup and restore that differ between VMs and containers. A strategy moves data
 * and knows its own formats. Locking, retention, replacing a guest and removing volumes are in the shared
 * code, so that each rule that protects data is implemented only once.
 */

import type { Text } from '@ryokan/api/text.ts';
import type { ConfigProperties, GuestConfigFile } from '../../guests/core/config/config-file.ts';
import type { GuestDisk, GuestDriver } from '../../guests/core/driver.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import type { GuestIdentity } from '../../guests/core/identity.ts';
import type { LockedGuest } from '../../guests/guest.ts';
import type { Datastore, NewBackup, StoredBackup } from '../../storage/datastore/datastore.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { UndoTable } from '../../tasks/undo.ts';
import type { ByteReader } from '../../util/byte-reader.ts';
import type { RateLimit } from '../../util/rate-limit.ts';
import type { CompressedFile } from './compress.ts';
import type { FolderArchive } from './files/folder-archive.ts';
import type { FoundFile } from './files/found-file.ts';
import type { BackupSettings } from './options.ts';
import type { BackupServices } from './services.ts';
import type { BackupSource } from './source.ts';

/** Implemented in vm/strategy.ts and container/strategy.ts. */
export interface BackupStrategy {
  readonly driver: GuestDriver;
  /** Config key that holds the guest's name. */
  readonly nameKey: string;
  readonly writer: BackupWriter;
  readonly restorer: BackupRestorer;
  readonly bootTester: BootTester;
  readonly files: FileBrowser;
  /** Reads the decompressed content of an archive. Rejects if a part of it is damaged or missing. */
  readonly readToEnd: (bytes: ByteReader) => Promise<void>;
  /**
   * Compares the guest's volumes with the backup, and creates the volumes that it lacks. Overwrites nothing, so that a
   * failure leaves the guest usable.
   */
  prepareDifferential(
    services: GuestServices,
    guest: LockedGuest,
    options: DifferentialOptions,
    task: TaskContext,
  ): Promise<PreparedRestore>;
  /** Registers the undo steps that only this guest type records. */
  registerUndos?(undos: UndoTable, services: GuestServices, logFor: (vmid: number) => TaskLog): void;
}

export type TaskLog = Pick<TaskContext, 'log' | 'warn'>;

export interface BackupWriter {
  /** File extension of an archive, without the compression suffix. */
  readonly archiveExtension: string;
  /** Backup type in a datastore, as Proxmox Backup Server names it. */
  readonly datastoreType: 'vm' | 'ct';
  /** True if child processes read the guest's data. They then need the backup's I/O priority too. */
  readonly readsInChildProcesses: boolean;
  /** Takes the config of an existing guest. For the config in a backup, see `disksWithData`. */
  coverage(properties: ConfigProperties): DiskCoverage;
  /** Returns false if the `snapshot` mode falls back to `suspend` for this running guest. Defaults to true. */
  supportsSnapshotMode?(
    services: GuestServices,
    properties: ConfigProperties,
    settings: BackupSettings,
    isDeduplicated: boolean,
  ): Promise<boolean>;
  writeArchive(
    services: GuestServices,
    request: WriteRequest,
    output: CompressedFile,
    task: TaskContext,
  ): Promise<void>;
  /** Fills `backup` and finishes it. */
  writeDeduplicated(
    services: GuestServices,
    request: WriteRequest,
    target: { readonly storage: string; readonly datastore: Datastore; readonly backup: NewBackup },
    task: TaskContext,
  ): Promise<void>;
}

/** A guest's disks, split by whether backups contain their data. */
export interface DiskCoverage {
  readonly included: readonly GuestDisk[];
  readonly excluded: readonly GuestDisk[];
  /** The part of `included` that the user has not asked for. A backup that does not fit is repeated without them. */
  readonly optional?: readonly GuestDisk[];
  /** Directories and devices of the node that nobody expects in a backup. They do not count as a gap. */
  readonly hostPaths?: readonly GuestDisk[];
}

export interface WriteRequest {
  readonly guest: LockedGuest;
  readonly settings: BackupSettings;
  readonly begin: Date;
  /** True if the guest was shut down for this backup. The writer may restart it before the backup is complete. */
  readonly restart: boolean;
  /** Config keys of the `optional` disks to leave out. */
  readonly omitted?: readonly string[];
  /** Called with the config key of each volume whose files are all excluded. */
  readonly onVolumeExcluded?: (key: string) => void;
  /** The writer calls these if the guest is running. The caller runs the phases that remain due at the end. */
  readonly hooks: PauseHooks;
}

export interface BackupRestorer {
  /**
   * Returns the guest's config as it is stored in the backup, without reading the disks. If the backup has no
   * config, resolves to undefined for a container and rejects for a VM.
   */
  readConfig(source: BackupSource, signal: AbortSignal): Promise<string | undefined>;
  /** Parses the result of `readConfig` and skips invalid lines. */
  parseConfig(text: string): ConfigProperties;
  /** Returns the disks in the config of a backup whose data is in that backup. */
  disksWithData(saved: ConfigProperties): readonly GuestDisk[];
  /**
   * Allocates new volumes and fills them from the backup. Changes neither the guest's config nor its existing
   * volumes. The caller must hold the guest lock.
   */
  restoreVolumes(
    services: GuestServices,
    vmid: number,
    options: RestoreOptions,
    task: TaskContext,
  ): Promise<RestoredGuest>;
  /**
   * Returns whether the backed-up volume can replace the guest's current volume under `key`. `saved` and
   * `current` are the two config values.
   */
  replacesVolume(key: string, current: string, saved: string): boolean;
  /** Returns the config entries of the present volumes that stay attached, because the backup has excluded them. */
  retainedVolumes?(present: ConfigProperties, saved: ConfigProperties): ConfigProperties;
  /** Recreates the lost volumes whose content the node generates, and returns their config entries. */
  recreateLostDrives?(
    services: GuestServices,
    vmid: number,
    properties: ConfigProperties,
    storage: string | undefined,
    task: TaskContext,
  ): Promise<ConfigProperties>;
}

export interface RestoreOptions {
  readonly source: BackupSource;
  /** Target storage for all volumes. If undefined, each volume is restored to its original storage. */
  readonly storage: string | undefined;
  readonly limit: RateLimit;
  /** Generates new MAC addresses and identifiers, so that the restored guest can run alongside the original. */
  readonly unique: boolean;
  /** Config keys of the network devices whose link is set down, because the original has their IP address. */
  readonly disconnected?: readonly string[];
  /** Config options that override the values in the backup. */
  readonly changes: ConfigProperties;
  /**
   * Restores only the options on the strategy's allow list. This is for a temporary guest that boots while
   * the original may be running. With an allow list, options added in future versions cannot give that guest
   * access to the node or to the original's data.
   */
  readonly isolated?: boolean;
  /** Restores only the VM disks with these keys, and returns a config with nothing else. */
  readonly onlyDisks?: readonly string[];
  /** Number of days for which the trash keeps the volumes of the replaced guest. */
  readonly keepReplaced?: number | undefined;
  /** Treats the replaced guest as the one in the backup, even if their identities differ. */
  readonly allowsIdentityMismatch?: boolean | undefined;
  /** Identity of the guest in the backup, before `unique` and `changes` are applied. */
  readonly identity?: GuestIdentity;
  /** Continues if some files of a container cannot be unpacked. */
  readonly ignoresErrors?: boolean | undefined;
  /** Called after the strategy's own checks, before it allocates the first volume. */
  readonly beforeAllocate?: ((plan: RestorePlan) => Promise<void>) | undefined;
}

export interface RestorePlan {
  /** See `RestoredGuest`. */
  readonly backedUp: ConfigProperties;
  /** Returns the volumes to create without reading their data, if the format of the backup allows that. */
  estimate?(): Promise<PlannedVolume[] | undefined>;
  /** Reads the whole backup and returns the volumes to create. Throws if it is damaged or cannot be restored. */
  verify(): Promise<PlannedVolume[]>;
}

export interface PlannedVolume {
  readonly storage: string;
  /** Size in bytes, or 0 for a subvolume, for which nothing is reserved. */
  readonly size: number;
  /** Space that the volume takes on a thin storage. */
  readonly dataBytes: number;
}

/** What a differential restore writes to a volume. */
export interface VolumeChange {
  readonly volid: string;
  readonly writtenBytes: number;
  /** The part of `writtenBytes` that may not replace present data. */
  readonly addedBytes: number;
  /** Space that the volume takes afterward at most, without its snapshots. */
  readonly finalBytes: number;
}

/** A guest whose volumes have been restored, but whose config has not been stored yet. */
export interface RestoredGuest {
  readonly config: GuestConfigFile;
  /** Entries of the backed-up config for the disks whose data is in the backup. */
  readonly backedUp: ConfigProperties;
  /** Returns the firewall rules in the backup, if there are any. */
  readFirewall(): Promise<string | undefined>;
}

export interface DifferentialOptions extends Pick<RestoreOptions, 'storage' | 'limit'> {
  readonly source: StoredBackup;
  /** The present volumes that may be overwritten, by config key. `storage` applies to the disks that need a new one. */
  readonly replaceable: ReadonlyMap<string, string>;
  /**
   * Takes the snapshot. Must be called once, before anything is allocated or mounted, and before any undo that must last.
   * With `needsVerification`, there is no way back, and the strategy must read all data that it is going to write.
   */
  beforeChange(plan: {
    readonly overwritten: readonly string[];
    /** Entries of the backed-up config that get a new volume. */
    readonly allocated: ConfigProperties;
  }): Promise<{ readonly needsVerification: boolean }>;
}

export interface PreparedRestore {
  /** The config of the restored guest. */
  readonly properties: ConfigProperties;
  readonly firewall: string | undefined;
  /** Config keys of the present volumes that `write` changes. */
  readonly overwritten: readonly string[];
  readonly changes: readonly VolumeChange[];
  /** Writes the differences. They are durable once the promise resolves. */
  write(): Promise<void>;
}

export interface BootTester {
  /** Returns whether a boot of the guest can be detected without a marker or a script. */
  canDetectBoot(services: GuestServices, vmid: number): boolean;
  /** Returns the memory of the node that a guest with this config is expected to fill. */
  reservedMemoryMib(properties: ConfigProperties): number;
  /** Like `restoreVolumes`, but for temporary volumes that are needed only while `work` runs. */
  withVolumes<T>(
    services: GuestServices,
    vmid: number,
    options: RestoreOptions,
    task: TaskContext,
    work: (restored: RestoredGuest) => Promise<T>,
  ): Promise<T>;
  /** Starts the temporary guest and returns the number of seconds that it took to boot. */
  boot(
    services: BackupServices,
    guest: LockedGuest,
    options: BootOptions,
    task: TaskContext,
  ): Promise<number>;
}

export interface BootTestOptions {
  /** Volume ID of the backup. */
  readonly volume: string;
  readonly source: BackupSource;
  /** VMID of the guest that was backed up. */
  readonly vmid: number;
  /** Storage for the temporary disks. Defaults to the disks' original storages. */
  readonly storage: string | undefined;
  /** Text on the serial console that indicates a successful boot. */
  readonly marker: string | undefined;
  /** Text on the screen that indicates a successful boot. */
  readonly screenMarker: string | undefined;
  /** Snippet that checks whether the guest is up. It is retried until it succeeds. */
  readonly script: string | undefined;
  /** Boot timeout in seconds. */
  readonly timeout: number;
}

export interface BootOptions extends Omit<BootTestOptions, 'volume' | 'source' | 'storage'> {
  /** Lets a VM whose boot cannot be detected run until the timeout, for the sake of its screenshot. */
  readonly waitsWithoutSignal?: boolean;
}

/** Reads single files from a backup. `scratch` is a directory for temporary files and sockets. */
export interface FileBrowser {
  list(scratch: string, location: PathInBackup): Promise<BackupEntry[]>;
  extract(
    scratch: string,
    location: PathInBackup,
    target: ExtractTarget,
  ): Promise<Pick<BackupEntry, 'warning'>>;
}

export interface PathInBackup {
  readonly backup: BackupSource;
  /** Path inside the backup, or '' for the top level. It may contain any bytes; see util/file-name.ts. */
  readonly place: string;
  readonly signal: AbortSignal;
  /** Also finds the holes of a container's files that are smaller than a chunk, which reads a large file twice. */
  readonly findsAllHoles?: boolean;
}

export interface BackupEntry extends Omit<FoundFile, 'type'> {
  /** The type `disk` covers disks, partitions and logical volumes. */
  readonly type: FoundFile['type'] | 'disk';
  /** Set on a file system whose files may be out of date, and on the entries of its root directory. */
  readonly warning?: Text;
}

/** A file descriptor for the content of a file, or an archive that receives a directory recursively. */
export type ExtractTarget = { readonly file: number } | { readonly archive: FolderArchive };

/** The phases around the moment at which the state of a running guest is captured. */
export interface PauseHooks {
  /** Runs `pre-stop`, and rejects if it fails. */
  beforePause(): Promise<void>;
  /** Runs `pre-restart`, once for each successful `beforePause`. A failure is a warning. */
  beforeResume(): Promise<void>;
  /** Like `beforeResume`, and then runs `post-restart` in the same way. */
  afterResume(): Promise<void>;
}
