/**
 * Deduplicated backups, wherever they are: in a folder of this node (folder-datastore.ts) or on a server. All have the parts and
 * formats of Proxmox Backup Server: chunks named after their content, an index for each disk or stream, small files as
 * blobs, and a manifest that names the others.
 */
import { sha256OnThread } from '../../host/native/sha256.ts';
import type { DataKey } from './data-key.ts';
import { type DynamicIndex, type FixedIndex, zerosDigest } from './index-file.ts';
import type { ManifestEntry, SnapshotType } from './manifest.ts';

export interface Datastore {
  /** New backups of the storage go here; otherwise they become archives, and only earlier ones are here. */
  readonly isTarget: boolean;
  /** Folder, or server and name, for messages. */
  readonly place: string;
  /**
   * The caller holds the guest: what else is unfinished of it belongs to backups that have died. `onName` is told of the
   * backup's name before anything is made.
   */
  begin(wish: NewBackupWish, onName?: (name: string) => void): Promise<NewBackup>;
  /** Rejects with 'not-found'. */
  open(name: string): Promise<StoredBackup>;
  /** Removes what a backup that has died leaves; a finished one stays. */
  dropUnfinished(name: string): Promise<void>;
  /** Adds the log to a finished backup. */
  writeLog(name: string, text: string): Promise<void>;
  /** Keeps a file beside the backups, in place of an earlier one. Absent where that is a folder anyway. */
  keepFile?(name: string, data: Buffer): Promise<void>;
  /** Frees the space of removed backups; absent where the server does it by itself. */
  collect?(signal?: AbortSignal): Promise<Collected>;
}

export interface NewBackupWish {
  readonly type: SnapshotType;
  readonly vmid: number;
  /** Seconds since the epoch. */
  readonly time: number;
}

export interface Collected {
  /** Chunks that are gone, and their bytes in the store. */
  readonly chunks: number;
  readonly bytes: number;
  /** Backups that have to end first. */
  readonly waitsFor: readonly string[];
}

/** Takes chunks. */
export interface ChunkSink {
  /** With it, chunks have other names, and are encrypted. */
  readonly key?: DataKey | undefined;
  /** Is the content there already? It is kept for this backup then. */
  reuse(digest: string): Promise<boolean>;
  /** Stores content that is not there yet; gives its size in the store. */
  insert(digest: string, content: Buffer): Promise<number>;
}

/** The chunks of one disk or stream of a new backup. */
export interface NewIndex extends ChunkSink {
  /** All its chunks are stored. */
  finish(index: FixedIndex | DynamicIndex): Promise<void>;
}

/** A backup that is being made. */
export interface NewBackup {
  /** `vm/100/2026-01-31T23:59:59Z` */
  readonly name: string;
  readonly vmid: number;
  /** Hexadecimal. By it a running guest knows what it has changed since this very backup. */
  readonly uuid: string;
  /** The last backup of this guest, which `previous` looks into. */
  readonly lastName: string | undefined;
  /** An index (`drive-scsi0.img.fidx`) of the last backup of this guest, whose chunks can be used again; with its uuid. */
  previous(filename: string): Promise<{ readonly file: Buffer; readonly uuid: string } | undefined>;
  addBlob(name: string, data: Buffer): Promise<void>;
  /** `name`: `drive-scsi0.img` with the bytes of the disk, or `root.tar` for a stream. */
  beginIndex(name: string, size?: number): Promise<NewIndex>;
  /** The backup is there, and safe, when this has resolved. */
  finish(): Promise<void>;
  /** Lets connections go; without `finish` the backup is given up. */
  close(): void;
}

/** A backup to be read. */
export interface StoredBackup {
  readonly name: string;
  readonly files: readonly ManifestEntry[];
  /** That of the storage. */
  readonly key?: DataKey | undefined;
  /** Undefined when it has none of this name (`qemu-server.conf`). */
  blob(name: string): Promise<Buffer | undefined>;
  /** The file of an index, whose checksum is that of the manifest. */
  index(filename: string): Promise<Buffer>;
  /**
   * Content of a chunk. Rejects when it is missing or damaged, and with 'unsupported' when its key is. `memory`: for the content, where
   * there is enough of it (util/buffer-pool.ts).
   */
  chunk(digest: string, memory?: Buffer): Promise<Buffer>;
  /** Digests of zeros that a chunk of so many bytes may have. */
  zeros(length: number): readonly string[];
  /** Moves a corrupt chunk away without deleting it, so that the next backup stores it again. Ignores a missing chunk. */
  quarantine?(digest: string): Promise<void>;
  /** Notes the result of a verification. */
  noteVerification?(state: 'ok' | 'failed', upid: string): Promise<void>;
  close(): void;
}

export interface AddedChunk {
  readonly digest: Buffer;
  /** Bytes that it takes in the store; 0 when it was there already. */
  readonly stored: number;
}

/** Stores the content unless it is there. */
export async function addChunk(sink: ChunkSink, content: Buffer): Promise<AddedChunk> {
  const digest = await digestOf(content, sink.key);
  const name = digest.toString('hex');
  return { digest, stored: (await sink.reuse(name)) ? 0 : await sink.insert(name, content) };
}

/** Of zeros there are many, and one look at the store is enough. */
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

/** The name of a chunk. */
export const digestOf = (content: Buffer, key?: DataKey): Promise<Buffer> =>
  sha256OnThread(content, key?.idKey);
