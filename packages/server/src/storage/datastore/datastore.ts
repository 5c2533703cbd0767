/**
 * Interface to a store of deduplicated backups, either in a local directory (folder-datastore.ts) or on a
 * server. All implementations use the Proxmox Backup Server formats. A backup consists of content-addressed
 * chunks, one index per disk or stream, blobs for small files, and a manifest that lists the indexes and
 * blobs.
 */
import { chunksInFlight } from '../../host/native/compute.ts';
import { sha256OnThread } from '../../host/native/sha256.ts';
import type { DataKey } from './data-key.ts';
import { type DynamicIndex, type FixedIndex, zerosDigest } from './index-file.ts';
import type { ManifestEntry, SnapshotType } from './manifest.ts';

export interface Datastore {
  /**
   * True if new backups on the storage are written to this datastore. If false, new backups are archives and
   * the datastore holds only older backups.
   */
  readonly isTarget: boolean;
  /** Location to show in messages, either a directory or a server and datastore name. */
  readonly place: string;
  /** How many backups retention may open or remove at the same time, if the datastore is limited by latency. */
  readonly maxConcurrentBackups?: number;
  /**
   * Starts a backup. Other unfinished backups with this VMID are left alone, because another node or cluster
   * may be writing them. `onName` is called with the backup name before anything is created, so that the caller
   * can register `dropUnfinished` as its undo.
   */
  begin(request: NewBackupRequest, onName?: (name: string) => void): Promise<NewBackup>;
  /** Opens a backup for reading. Rejects with 'not-found' if it does not exist. */
  open(name: string): Promise<StoredBackup>;
  /** Returns true if a condemned chunk has not been stored again. Otherwise no backup has a lost chunk. */
  mayLackChunks?(): Promise<boolean>;
  /** Removes the remains of an interrupted backup. Does nothing if the backup is finished. */
  dropUnfinished(name: string): Promise<void>;
  /**
   * Removes the unfinished backups that a finished one has superseded, and returns their names. Not implemented if
   * `collect` discards them.
   */
  pruneUnfinished?(filter: { readonly type?: SnapshotType; readonly vmid?: number }): Promise<string[]>;
  /** Returns false if the storage's account is not permitted to remove its backups. */
  mayRemove?(): Promise<boolean>;
  /** Adds the log to a finished backup. */
  writeLog(name: string, text: string): Promise<void>;
  /**
   * Stores a file alongside the backups, without encrypting it. A datastore that keeps several versions prunes only
   * those with the same `series`; any other replaces the file. Not implemented by plain directories.
   */
  keepFile?(name: string, data: Buffer, series: string): Promise<void>;
  /** Returns the file that `keepFile` would replace, if any. */
  keptFile?(name: string): Promise<Buffer | undefined>;
  /** Returns true if `keepFile` has stored a file with this name. */
  hasKeptFile?(name: string): Promise<boolean>;
  /**
   * Frees the space of removed backups. `isForced` starts a scan even without the record of a removal, for
   * which there may have been no space. Not implemented if the server runs its own garbage collection.
   */
  collect?(signal?: AbortSignal, isForced?: boolean): Promise<GarbageCollectionResult>;
  /** Makes the next `collect` scan. Returns false if there is no space to record that. */
  markCollectionDue?(): Promise<boolean>;
  /** Returns true if there are so many backups that an operation on one of them should not wait for a scan of all. */
  isLarge?(): Promise<boolean>;
  /** Marks the backups whose files or chunks no longer exist. Not implemented if a server manages the datastore. */
  findLostData?(options?: LostDataOptions): Promise<LostData | undefined>;
  /** Returns the settings of the storage service that harm backups or keep their space billed. */
  risks?(): Promise<readonly StorageRisk[]>;
}

export type StorageRisk =
  | { readonly kind: 'expiry'; readonly rule: string }
  | { readonly kind: 'archive'; readonly storageClass: string }
  /** Not certain if the lifecycle rules cannot be read. */
  | { readonly kind: 'versions'; readonly isCertain: boolean };

export interface LostDataOptions {
  readonly signal?: AbortSignal | undefined;
  /** Checks even a large datastore that was checked recently. */
  readonly isForced?: boolean;
}

/** Each list has names of backups. */
export interface LostData {
  /** The damaged backups that had no mark before this check. */
  readonly found: string[];
  readonly known: string[];
  readonly repaired: string[];
  readonly unchecked: { readonly name: string; readonly error: unknown }[];
}

export interface NewBackupRequest {
  readonly type: SnapshotType;
  readonly vmid: number;
  /** Seconds since the epoch. */
  readonly time: number;
  /** Set for a copy. Its time only moves ahead if its name is taken, or if the server insists. */
  readonly keepsTime?: boolean;
  /** Encrypts the backup if the storage has no key of its own. Readers find it among the retained keys. */
  readonly fallbackKey?: DataKey | undefined;
  /** Tests whether this very guest has made an earlier backup. A backup server always builds on the newest. */
  readonly isOwn?: (name: string) => Promise<boolean>;
  /** Wraps the writes of a datastore in a directory. */
  readonly guard?: WriteGuard;
  /** Backups of any guest that failed a verification which the datastore itself could not record. */
  readonly damaged?: readonly string[];
  /** Aborts the wait for another node that has locked a bucket. */
  readonly signal?: AbortSignal;
  /** Called if that wait takes more than a moment. */
  readonly onWait?: () => void;
}

/** Runs a write of `bytes`. Rejects with 'no-space' if it does not fit. */
export type WriteGuard = <T>(bytes: number, write: () => Promise<T>) => Promise<T>;

export interface GarbageCollectionResult {
  /** Number of chunks deleted. The next field is the number of bytes freed. */
  readonly chunks: number;
  readonly bytes: number;
  /** Running backups that must end before more space can be freed. */
  readonly waitsFor: readonly string[];
  /** Abandoned backups that were removed. Absent if there were none. */
  readonly discarded?: readonly string[];
  /** Set if a collection was due but skipped: the directory of the Proxmox Backup Server datastore with the chunks. */
  readonly leftToServer?: string;
}

/** Destination for the chunks of a new backup. */
export interface ChunkSink {
  /** Encryption key. If set, chunks are encrypted and their digests depend on the key. */
  readonly key?: DataKey | undefined;
  /** Returns true if the chunk exists and shows no damage, in which case it is retained for this backup. */
  reuse(digest: string): Promise<boolean>;
  /** Stores a new chunk and returns its stored size in bytes. */
  insert(digest: string, content: Buffer): Promise<number>;
}

/** Writer for the chunks of one disk or stream in a new backup. */
export interface NewIndex extends ChunkSink {
  /** Writes the index. All of its chunks must already be stored. */
  finish(index: FixedIndex | DynamicIndex): Promise<void>;
}

/** A backup in progress. */
export interface NewBackup extends ChunkLocation {
  /** Backup name, such as `vm/100/2026-01-31T23:59:59Z`. */
  readonly name: string;
  readonly vmid: number;
  /** Unique ID in hex. It ties the dirty bitmap of a running guest to this specific backup. */
  readonly uuid: string;
  /** Name of the guest's most recent backup, which `previous` reads from. */
  readonly lastName: string | undefined;
  /** True once `previous` has missed a chunk that no verification has reported. Other backups may share it. */
  readonly hasFoundLoss?: boolean;
  /**
   * Returns an index file (such as `drive-scsi0.img.fidx`) and the UUID of the guest's most recent backup.
   * The chunks of that index can be reused. Returns undefined if one of them may be damaged.
   */
  previous(filename: string): Promise<{ readonly file: Buffer; readonly uuid: string } | undefined>;
  addBlob(name: string, data: Buffer): Promise<void>;
  /**
   * Starts an index. For a disk, pass a name such as `drive-scsi0.img` and the disk size in bytes. For a
   * stream, pass only a name such as `root.tar`.
   */
  beginIndex(name: string, size?: number): Promise<NewIndex>;
  /** Completes the backup. It is durably stored once the promise resolves. Rejects if one of its chunks is gone. */
  finish(): Promise<void>;
  /** Closes any connections. The backup is abandoned if `finish` was not called. */
  close(): void;
}

/** A backup opened for reading. */
export interface StoredBackup extends ChunkLocation {
  readonly name: string;
  readonly files: readonly ManifestEntry[];
  /** Encryption key of this backup, if it has one and the key is available. */
  readonly key?: DataKey | undefined;
  /**
   * Returns the content of a blob such as `qemu-server.conf`, or undefined if the backup does not contain it.
   */
  blob(name: string): Promise<Buffer | undefined>;
  /** Returns an index file after checking its checksum against the manifest. */
  index(filename: string): Promise<Buffer>;
  /**
   * Returns the content of a chunk, using `memory` if it is large enough (see host/native/buffer-pool.ts). Rejects
   * if the chunk is missing or corrupt, and with 'unsupported' if its encryption key is not available.
   */
  chunk(digest: string, memory?: Buffer): Promise<Buffer>;
  /** Returns the manifest or one of its files as it is stored, or undefined if it is missing. */
  storedFile?(filename: string): Promise<Buffer | undefined>;
  /** Returns a chunk as it is stored, without decoding or verifying it. Rejects if it is missing. */
  storedChunk?(digest: string): Promise<Buffer>;
  /** Returns the possible digests of an all-zero chunk of `length` bytes. */
  zeros(length: number): readonly string[];
  /**
   * Records a corrupt or missing chunk and moves it away without deleting it, so that the next backup stores it
   * again. Storage driver packages depend on this name.
   */
  condemn?(digest: string): Promise<void>;
  /** Returns true if the backup needs a chunk that was condemned for any backup and has not been stored again. */
  hasLostChunk?(): Promise<boolean>;
  /** Returns one of the chunks that is missing or known to be damaged, without reading the others. On a server, only checks the latter. */
  findGoneChunk?(digests: readonly string[]): Promise<string | undefined>;
  /** Records the result of a verification. */
  noteVerification?(state: 'ok' | 'failed', upid: string): Promise<void>;
  close(): void;
}

/** Returns the key of a backup whose data is encrypted, and not only signed. */
export const encryptionKeyOf = ({ files, key }: Pick<StoredBackup, 'files' | 'key'>): DataKey | undefined =>
  files.some((entry) => entry['crypt-mode'] === 'encrypt') ? key : undefined;

interface ChunkLocation {
  /** Returns true if the chunks are on a disk of this node. */
  isLocal?(): Promise<boolean>;
}

/**
 * Returns how many chunks to process at a time. Over a network, it is `transfers`: more would share a slow link and
 * finish together after a long time, during which guest writes and aborts wait.
 */
export const chunkConcurrency = async (backup: ChunkLocation, transfers: number): Promise<number> =>
  (await backup.isLocal?.()) ? chunksInFlight : transfers;

export interface AddedChunk {
  readonly digest: Buffer;
  /** Bytes added to the store, or 0 if the chunk already existed. */
  readonly stored: number;
}

/** Stores a chunk unless it already exists. */
export async function addChunk(sink: ChunkSink, content: Buffer): Promise<AddedChunk> {
  const digest = await digestOf(content, sink.key);
  const name = digest.toString('hex');
  return { digest, stored: (await sink.reuse(name)) ? 0 : await sink.insert(name, content) };
}

/**
 * Zero chunks already added to each sink, by length. They are very common, so each is looked up in the store
 * only once.
 */
const seenZeros = new WeakMap<ChunkSink, Map<number, Promise<number>>>();

export async function addZeros(sink: ChunkSink, length: number): Promise<AddedChunk> {
  const seen = seenZeros.get(sink) ?? new Map<number, Promise<number>>();
  seenZeros.set(sink, seen);
  const digest = zerosDigest(length, sink.key);
  const isFirst = !seen.has(length);
  const stored = seen.get(length) ?? addChunk(sink, Buffer.alloc(length)).then((added) => added.stored);
  seen.set(length, stored);
  return { digest, stored: isFirst ? await stored : await stored.then(() => 0) };
}

/** Computes the digest that identifies a chunk. */
export const digestOf = (content: Buffer, key?: DataKey): Promise<Buffer> =>
  sha256OnThread(content, key?.idKey);
