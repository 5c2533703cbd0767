/**
 * Content-addressed chunk store of a datastore. Each chunk is stored once under its SHA-256, such as
 * `.chunks/bb9f/bb9f8d…`. Chunks that garbage collection (garbage-collection.ts) has moved to
 * `.trash/<collection>/` can still be read.
 */
import { randomBytes } from 'node:crypto';
import { chown, mkdir, open, readdir, readFile, rename, utimes, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { msg } from '@ryokan/api/text.ts';
import { errorCode } from '../../host/files.ts';
import { beginWriteBack } from '../../host/native/write-back.ts';
import { run } from '../../host/process/exec.ts';
import { withPooledBuffer } from '../../util/buffer-pool.ts';
import { blobParts, decodeBlob, isEncryptedBlob } from './blob.ts';
import { DamageError, ignoreMissing, missingChunk } from './damage.ts';
import type { DataKey } from './data-key.ts';
import { digestOf } from './datastore.ts';

/** UID and GID that Proxmox Backup Server runs as. They are the same on all Debian-based systems. */
export const datastoreOwner = { uid: 34, gid: 34 };

/** Maximum number of chunks to fsync individually. Above this limit, the whole file system is synced. */
const maxIndividualSyncs = 2000;
const syncConcurrency = 8;

/** Marker file indicating that backups have been removed since the last garbage collection. */
export const gcMarkerFile = '.collect';

export class ChunkStore {
  readonly chunks: string;
  readonly trash: string;
  /** Paths of chunks that have been written but not yet synced. */
  private written: string[] = [];

  /**
   * `root` is the datastore directory. If `key` is given, new chunks are encrypted with it. Chunks encrypted
   * with other keys cannot be read.
   */
  constructor(
    readonly root: string,
    readonly key?: DataKey,
  ) {
    this.chunks = join(root, '.chunks');
    this.trash = join(root, '.trash');
  }

  path(digest: string): string {
    return join(this.chunks, digest.slice(0, 4), digest);
  }

  /**
   * Returns true if the chunk already exists, and marks it as in use. Updates its access time for servers
   * whose garbage collection relies on atime, and restores the chunk if our own garbage collection has moved
   * it to the trash.
   */
  async reuse(digest: string): Promise<boolean> {
    const now = new Date();
    const touch = () =>
      utimes(this.path(digest), now, now).then(
        () => true,
        (error: unknown) => {
          if (errorCode(error) === 'ENOENT') return false;
          throw error;
        },
      );
    return (await touch()) || ((await this.recover(digest)) && (await touch()));
  }

  /** Stores a new chunk and returns its size on disk. */
  insert(digest: string, content: Buffer): Promise<number> {
    return withPooledBuffer(async (memory) => this.write(digest, await blobParts(content, memory, this.key)));
  }

  private async write(digest: string, parts: readonly Buffer[]): Promise<number> {
    const path = this.path(digest);
    const staged = `${path}.tmp_${randomBytes(3).toString('hex')}`;
    const write = () => writeNew(staged, parts);
    await write().catch(async (error: unknown) => {
      if (errorCode(error) !== 'ENOENT') throw error;
      await mkdir(dirname(path), { recursive: true, mode: 0o750 });
      await write();
    });
    await chown(staged, datastoreOwner.uid, datastoreOwner.gid).catch(() => {});
    await rename(staged, path);
    this.written.push(path);
    return parts.reduce((sum, part) => sum + part.length, 0);
  }

  /** Flushes all inserted chunks to disk. */
  async flush(): Promise<void> {
    const paths = this.written;
    this.written = [];
    let syncIndividually = paths.length <= maxIndividualSyncs;
    const worker = async () => {
      for (let path = paths.pop(); path !== undefined && syncIndividually; path = paths.pop())
        // Garbage collection may have moved the chunk to the trash in the meantime.
        if (!(await syncFile(path))) syncIndividually = false;
    };
    if (syncIndividually) await Promise.all(Array.from({ length: syncConcurrency }, worker));
    // This also waits for unrelated writes by other programs to the same file system.
    if (!syncIndividually) await run('sync', ['--file-system', this.root]);
  }

  /**
   * Returns the decoded content of a chunk, using `memory` if it is large enough. Rejects if the chunk is
   * missing or corrupt.
   */
  async read(digest: string, memory?: Buffer): Promise<Buffer> {
    if (!memory) return openChunk(await this.blob(digest), digest, this.key);
    return withPooledBuffer(async (blob) =>
      openChunk(await this.blob(digest, blob), digest, this.key, memory),
    );
  }

  /** Records that backups were removed, so that the next garbage collection scans for unreferenced chunks. */
  async requestGarbageCollection(): Promise<void> {
    await writeFile(join(this.root, gcMarkerFile), '');
  }

  /** Lists the trash directories of garbage collections that have not completed. */
  async collections(): Promise<string[]> {
    return (await readdir(this.trash).catch(ignoreMissing)) ?? [];
  }

  /** Returns the chunk as stored, without decoding it. Rejects if the chunk is missing. */
  async blob(digest: string, memory?: Buffer): Promise<Buffer> {
    const tryRead = () => readWhole(this.path(digest), memory).catch(ignoreMissing);
    const found = (await tryRead()) ?? (await this.readFromTrash(digest)) ?? (await tryRead());
    if (found) return found;
    throw missingChunk(digest);
  }

  private async readFromTrash(digest: string): Promise<Buffer | undefined> {
    for (const collection of await this.collections()) {
      const blob = await readFile(join(this.trash, collection, digest)).catch(ignoreMissing);
      if (blob) return blob;
    }
    return undefined;
  }

  /**
   * Trash directories, listed only once. If a later garbage collection trashes a chunk during this backup,
   * the chunk is simply stored again and no data is lost.
   */
  private initialTrashDirs: Promise<string[]> | undefined;

  private async recover(digest: string): Promise<boolean> {
    this.initialTrashDirs ??= this.collections();
    for (const collection of await this.initialTrashDirs) {
      const restored = await rename(join(this.trash, collection, digest), this.path(digest)).then(
        () => true,
        () => false,
      );
      if (restored) return true;
    }
    return false;
  }
}

/** Writes a new file with a single call. `writeFile` would need eight calls for 4 MiB. */
async function writeNew(path: string, parts: readonly Buffer[]): Promise<void> {
  const file = await open(path, 'wx', 0o644);
  try {
    const size = parts.reduce((sum, part) => sum + part.length, 0);
    const { bytesWritten } = await file.writev(parts);
    // A nearly full disk causes a short write. Writing the remainder surfaces the error.
    if (bytesWritten < size) await file.writeFile(Buffer.concat(parts).subarray(bytesWritten));
    await beginWriteBack(file);
  } finally {
    await file.close();
  }
}

/** Reads a whole file with a single call. */
async function readWhole(path: string, memory?: Buffer): Promise<Buffer> {
  const file = await open(path, 'r');
  try {
    const { size } = await file.stat();
    const data = memory && memory.length >= size ? memory.subarray(0, size) : Buffer.allocUnsafeSlow(size);
    const { bytesRead } = await file.read(data, 0, size, 0);
    return bytesRead === size ? data : await file.readFile();
  } finally {
    await file.close();
  }
}

/** Syncs a file to disk. Returns false if the file does not exist. */
async function syncFile(path: string): Promise<boolean> {
  const file = await open(path, 'r').catch(ignoreMissing);
  await file?.sync().finally(() => file.close());
  return file !== undefined;
}

/** Decodes a chunk. Rejects if the content does not match the digest. */
export async function openChunk(
  blob: Buffer,
  digest: string,
  key: DataKey | undefined,
  memory?: Buffer,
): Promise<Buffer> {
  const content = await decodeBlob(blob, key, memory);
  const found = await digestOf(content, isEncryptedBlob(blob) ? key : undefined);
  if (found.toString('hex') === digest) return content;
  throw new DamageError(
    msg('backup.chunkDamaged')`The chunk '${digest}' of the datastore is damaged. Restore another backup`,
  );
}
