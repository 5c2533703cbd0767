/**
 * The interface between the import assistant and a platform that it imports guests from. It deliberately has no way
 * to delete a guest or a disk.
 *
 * Everything that a source returns is untrusted: the assistant validates it, and alone writes to this node.
 *
 * The code of a `RyokanError` decides what happens next. Only 'unavailable', which means a broken or overloaded
 * connection, is retried. Use 'failed' for a wrong password, so that the account is not locked by retries.
 */

import type { ImportSourceSettings } from '@ryokan/api/methods/migration/import-assistant.ts';
import type { AnyText } from '@ryokan/api/text.ts';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import type { GuestType } from '../../guests/core/guest-store.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { Topic } from '../inspect/findings.ts';
import type { GuestDisk } from '../inspect/guest-files.ts';

/** A disk at a source. Its content may change while it is read. */
export interface PeekedDisk extends GuestDisk {
  /** See `DiskReader.version`. */
  readonly version: string;
}

/** A paused guest is 'on'. The assistant never treats 'unknown' as 'off'. */
export type PowerState = 'on' | 'off' | 'unknown';

export interface SourceGuest {
  /** Stable and unique within the source, such as a VMID, an object ID or a relative path. */
  readonly id: string;
  readonly name: string;
  readonly type: GuestType;
  readonly power: PowerState;
  /** The VMID to keep, if it is free here. */
  readonly vmid?: number | undefined;
  readonly host?: string | undefined;
  /** Total size of the disks in bytes. */
  readonly size?: number | undefined;
}

export interface SourceNote {
  /** 'omitted' names something that does not carry over. A 'blocker' prevents the import. */
  readonly level: 'info' | 'warning' | 'omitted' | 'blocker';
  /** Config key or device name. */
  readonly key?: string | undefined;
  readonly message: AnyText;
  /** Marks a warning that the user must accept with `accept-risk`. */
  readonly isRisk?: boolean;
  /** Marks an omitted folder, disk or device, without which the guest is started only after a confirmation. */
  readonly lacksData?: boolean;
  /** Marks a general warning, which an inspection of the disks can replace with a fact. */
  readonly guess?: Topic;
}

/** A disk, EFI or TPM state, or container volume whose data is copied. */
export interface SourceVolume {
  /** Config key, such as `scsi0`, `efidisk0`, `rootfs` or `mp0`. */
  readonly key: string;
  /** Name of the storage or datastore at the source, for the storage mapping. */
  readonly storage: string;
  /** Size in bytes, or 0 for a container volume without a limit. */
  readonly size: number;
  /** If `size` is an estimate that grows with the data, an existing copy of this size is still large enough. */
  readonly minSize?: number | undefined;
  /** Allocated bytes, if known. */
  readonly used?: number | undefined;
}

export interface SourceNic {
  /** Config key, such as `net0`. */
  readonly key: string;
  /** Name of the bridge or port group at the source, for the network mapping. */
  readonly network: string;
  /** The VLAN of the port group. Unlike a tag of the device, a mapping for this network does not inherit it. */
  readonly vlan?: number;
}

/** The content of a VM's cloud-init drive at the source. */
export interface CloudInitInstance {
  readonly id: string;
  /** The options from which the drive was generated. They lack the changes that wait for the next start. */
  readonly properties: ConfigProperties;
}

export interface GuestDescription extends SourceGuest {
  /**
   * The current config in the syntax of Proxmox VE, without snapshots and pending changes. The assistant replaces the
   * volume ID of each key in `volumes`, so any valid ID will do, and sets the bridge of each key in `nics`. It creates
   * an `efidisk0`, `tpmstate0` or cloud-init drive from scratch unless `volumes` has it. It removes whatever refers to the
   * source host, such as `args`, devices, bind mounts and ISO images, and reports that itself.
   */
  readonly config: ConfigProperties;
  readonly volumes: readonly SourceVolume[];
  readonly nics: readonly SourceNic[];
  readonly cloudInit?: CloudInitInstance | undefined;
  /** Content of the guest's firewall file. */
  readonly firewall?: string | undefined;
  /** The snippets that the config refers to, by their volume ID at the source. */
  readonly snippets?: readonly { readonly volid: string; readonly content: Buffer }[] | undefined;
  readonly notes: readonly SourceNote[];
}

export interface ByteRange {
  readonly offset: number;
  readonly length: number;
}

export interface DiskChanges {
  /** The numbers of the chunks that may have changed. */
  readonly chunks: ReadonlySet<number>;
  /** Turns the earlier content of a chunk into the current one. */
  apply?(offset: number, data: Buffer): Promise<void>;
}

/** The content of a disk as the guest sees it. */
export interface DiskReader {
  /** Exact size in bytes. */
  readonly size: number;
  /** Changes whenever the content may have changed. A partial copy is resumed only while it is the same. */
  readonly version: string;
  /**
   * Streams exactly the given range, with backpressure. A number stands for that many zero bytes. A buffer has to
   * stay valid only until the next item is requested. The caller may stop early.
   */
  read(range: ByteRange): AsyncIterable<Buffer | number>;
  /** Returns the sorted ranges that may hold data. Everything else is zeros. */
  allocatedRanges?(): Promise<readonly ByteRange[]>;
  /** Streams the digest of each chunk, computed at the source as in copy/chunk-digests.ts. */
  digests?(): AsyncIterable<Buffer>;
  /**
   * Turns `data` into the chunk at `offset`, and transfers only the blocks that differ. Returns the digest of the
   * chunk, computed at the source. Calls may be concurrent.
   */
  patch?(offset: number, data: Buffer): Promise<Buffer>;
  /** Returns undefined unless a snapshot names the changes. `wasZero` describes the chunks of that earlier copy. */
  changesSince?(version: string, wasZero: (chunk: number) => boolean): Promise<DiskChanges | undefined>;
  close(): Promise<void>;
}

/**
 * The files of a container volume, with paths relative to its root and numeric owners as the container sees them. All
 * streams must throw at the end unless they are complete, and must not reuse their buffers.
 */
export interface FileReader {
  /** Streams an uncompressed tar archive. */
  archive(): AsyncIterable<Buffer>;
  /** Runs the sending side of rsync with the options that the receiving side has chosen, and streams its output. */
  rsync(options: readonly string[], input: AsyncIterable<Buffer>): AsyncIterable<Buffer>;
  /**
   * Streams `STAMP ./PATH` and a zero byte for each regular file. Any later write changes the stamp. While the guest is
   * running, the list omits the files for which that is not certain.
   */
  stamps(): AsyncIterable<Buffer>;
}

/** A state of all volumes of a guest. */
export interface SourceView {
  /** The guest writes to the volumes while they are read. Allowed only with `isFirstCopy`. */
  readonly isChanging?: boolean;
  openDisk(key: string): Promise<DiskReader>;
  openFiles?(key: string): FileReader;
}

export interface ViewRequest {
  /** Matches `[a-z][a-z0-9]{1,23}`. Name snapshots and mounts after it, so that `releaseView` finds them. */
  readonly name: string;
  /** True if the guest may be running. The source throws 'unsupported' if it cannot read the guest that way. */
  readonly live: boolean;
  /** A later pass follows, so the state need not be consistent. A snapshot is useful only if it can name the changes. */
  readonly isFirstCopy?: boolean;
  /** The guest has the lock of its retirement. */
  readonly isRetired?: boolean;
}

/** The autostart and HA settings of a guest, in a format of the source's choice. The assistant stores them. */
export type AutostartState = Readonly<Record<string, string>>;

/** `guest` is always a `SourceGuest.id`. It comes from the user, so the source must validate it. */
export interface ImportSource {
  list(): Promise<SourceGuest[]>;
  /** `hostKeys` names the bind mounts and passed-through disks to list as volumes, if the source can read them. */
  describe(guest: string, hostKeys?: readonly string[]): Promise<GuestDescription>;
  /** Changes nothing. Returns a blocker for each privilege that the account lacks for a cutover. */
  checkPermissions(guest: string): Promise<SourceNote[]>;
  /**
   * Reads the beginning of a volume without changing anything, and throws if it is unreadable. Returns the speed if
   * it has read enough to tell, and a note if the volume can be read only after the shutdown.
   */
  probe(guest: string, key: string): Promise<{ bytesPerSecond?: number; note?: SourceNote }>;
  /**
   * Opens disks for a preview without changing anything. Absent if the source's virtual hardware is the same as
   * here, so that its guests need no inspection.
   */
  peek?(guest: string, keys: readonly string[]): Promise<PeekedDisk[]>;
  /** Searches a running container for files that cannot be copied. This can take minutes, so the plan skips it. */
  checkFiles?(guest: string, keys: readonly string[]): Promise<SourceNote[]>;
  /** Without `retirement`, the lock of a retired guest looks like that of a running operation. */
  powerState(guest: string, retirement?: Retirement): Promise<PowerState>;
  /** Absent if the source cannot control its guests, as with a folder. The user then confirms that they are off. */
  readonly control?: SourceControl;
  /** Absent if the source has neither backup jobs nor locks. */
  readonly retirement?: RetirementControl;
  /** True if every running guest can be read for a first copy. */
  readonly readsRunningGuests?: boolean;
  openView(guest: string, request: ViewRequest): Promise<SourceView>;
  /** Removes what `openView` has created under this name, even halfway or in another process. Idempotent. */
  releaseView(guest: string, name: string): Promise<void>;
  /** Returns a file of /etc/pve, such as `user.cfg`, or undefined if it does not exist. */
  readClusterFile?(name: string): Promise<string | undefined>;
  close(): Promise<void>;
}

/** All methods are idempotent. */
export interface SourceControl {
  readAutostart(guest: string): Promise<AutostartState>;
  /** Prevents HA and the next boot of the host from starting the guest. */
  disableAutostart(guest: string): Promise<void>;
  restoreAutostart(guest: string, state: AutostartState): Promise<void>;
  /** Requests a clean shutdown and never forces it. The assistant polls `powerState` afterwards. */
  shutDown(guest: string): Promise<void>;
  /** Changes nothing. Returns the reason why `start` would be refused, if there is one. */
  startObstacle(guest: string): Promise<AnyText | undefined>;
  start(guest: string): Promise<void>;
}

/** The changes of a cutover at the source, which ensure that the original is neither backed up nor started. */
export interface Retirement {
  /** IDs of the backup jobs that no longer include the guest. */
  readonly jobs?: string[];
  /** The pool that the guest has left, because a backup job selects it. */
  readonly pool?: string;
  readonly isLocked?: boolean;
}

type Output = Pick<TaskContext, 'log' | 'warn'>;

/** All methods are idempotent. `retire` and `rejoinJobs` warn about a change that the source refuses. */
export interface RetirementControl {
  /** `done` is the state of an earlier attempt. Calls `record` before each change. */
  retire(
    guest: string,
    done: Retirement,
    output: Output & { record(state: Retirement): Promise<void> },
  ): Promise<void>;
  unlock(guest: string): Promise<void>;
  rejoinJobs(guest: string, done: Retirement, output: Output): Promise<void>;
}

export interface SourceContext {
  readonly services: GuestServices;
  /** Aborts every call and stream of the source. */
  readonly signal: AbortSignal;
}

/** A type of source. source-types.ts lists them. */
export interface SourceType {
  /** For the type `esxi`, `id` is the storage ID and `settings` has only the type. */
  open(id: string, settings: ImportSourceSettings, context: SourceContext): Promise<ImportSource>;
  /** Returns the values to pin, without sending credentials. */
  identify?(
    settings: Pick<ImportSourceSettings, 'port' | 'ssh-port'> & { readonly server: string },
    context: SourceContext,
  ): Promise<Pick<ImportSourceSettings, 'fingerprint' | 'host-key'>>;
}
