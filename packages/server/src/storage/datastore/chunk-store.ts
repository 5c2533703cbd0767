/**
 * Content-addressed chunk store of a datastore. Each chunk is stored once under its SHA-256, such as
 * `.chunks/bb9f/bb9f8d…`. Chunks that garbage collection (garbage-collection.ts) has moved to
 * `.trash/<collection>/` can still be read.
 */
import { randomBytes } from 'node:crypto';
import type { Stats } from 'node:fs';
import { chown, mkdir, readdir, readFile, rename, stat, utimes, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { errorCode } from '../../host/files.ts';
import { run } from '../../host/process/exec.ts';
import { withPooledBuffer } from '../../util/buffer-pool.ts';
import { mapConcurrent } from '../../util/map-concurrent.ts';
import { blobParts, decodeBlob, isEncryptedBlob } from './blob.ts';
import { canOpen, isLocalFileSystem, readWhole, syncChunkFile, syncFile, writeNew } from './chunk-files.ts';
import { isStamped, stamp } from './chunk-stamp.ts';
import { corruptChunk, damagedFolder, ignoreMissing, missingChunk } from './damage.ts';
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
  /** File size of each chunk that is known to be intact but has not been synced, by digest. */
  private unsynced = new Map<string, number>();
  private local: Promise<boolean> | undefined;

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

  /** Returns false on a network or unknown file system, where each chunk is synced as soon as it is added. */
  isLocal(): Promise<boolean> {
    this.local ??= isLocalFileSystem(this.chunks).catch(() => isLocalFileSystem(this.root));
    return this.local;
  }

  path(digest: string): string {
    return join(this.chunks, digest.slice(0, 4), digest);
  }

  /**
   * Returns true if the chunk exists and is intact, and marks it as in use. A chunk without a stamp (see
   * chunk-stamp.ts) is read and checked, and `flush` then syncs it like a new one.
   */
  async reuse(digest: string): Promise<boolean> {
    if (this.unsynced.has(digest)) return true;
    const file = await this.retain(digest);
    if (!file || isStamped(file)) return file !== undefined;
    try {
      await withPooledBuffer((memory) => this.read(digest, memory));
      if (!(await this.isLocal()) && !(await syncChunkFile(this.path(digest)))) return false;
    } catch {
      // The caller has the content, so even a chunk that is merely unreadable is best written again.
      return false;
    }
    this.unsynced.set(digest, file.size);
    return true;
  }

  /** Like `reuse`, but never reads the chunk. Returns false if it has no stamp. */
  async reuseIfStamped(digest: string): Promise<boolean> {
    const file = await this.retain(digest);
    return file !== undefined && isStamped(file);
  }

  /**
   * Restores the chunk if our own garbage collection has moved it to the trash, and updates its access time
   * for servers whose garbage collection relies on it. Returns undefined if the chunk does not exist.
   */
  private async retain(digest: string): Promise<Stats | undefined> {
    const path = this.path(digest);
    const touch = async () => {
      const file = await stat(path);
      // On a network file system, `stat` may answer from the cache for a chunk that another node has deleted.
      await utimes(path, new Date(), file.mtime);
      return file;
    };
    const find = () => touch().catch(ignoreMissing);
    return (await find()) ?? ((await this.recover(digest)) ? await find() : undefined);
  }

  /** Stores a new chunk and returns its size on disk. */
  insert(digest: string, content: Buffer): Promise<number> {
    return withPooledBuffer(async (memory) => this.write(digest, await blobParts(content, memory, this.key)));
  }

  private async write(digest: string, parts: readonly Buffer[]): Promise<number> {
    const path = this.path(digest);
    const staged = `${path}.tmp_${randomBytes(3).toString('hex')}`;
    // Finished backups may rely on an existing file, so its replacement must be durable before the rename.
    const isReplacement = (await stat(path).catch(ignoreMissing)) !== undefined;
    const mustSync = isReplacement || !(await this.isLocal());
    const write = () => writeNew(staged, parts, mustSync);
    await write().catch(async (error: unknown) => {
      if (errorCode(error) !== 'ENOENT') throw error;
      await mkdir(dirname(path), { recursive: true, mode: 0o750 });
      await write();
    });
    await chown(staged, datastoreOwner.uid, datastoreOwner.gid).catch(() => {});
    await rename(staged, path);
    const size = parts.reduce((sum, part) => sum + part.length, 0);
    this.unsynced.set(digest, size);
    return size;
  }

  /** Makes the content and the names of all inserted and newly checked chunks durable, then stamps them. */
  async flush(): Promise<void> {
    const chunks = [...this.unsynced];
    this.unsynced = new Map();
    if (chunks.length === 0) return;
    const paths = chunks.map(([digest]) => this.path(digest));
    if (!(await this.isLocal())) await this.syncEach(paths, true);
    // Syncing the file system also waits for unrelated writes by other programs.
    else if (paths.length > maxIndividualSyncs || !(await this.syncEach(paths)))
      await run('sync', ['--file-system', this.chunks]);
    this.trashDirs = undefined;
    await mapConcurrent(chunks.length, syncConcurrency, async (number) => {
      const [digest, size] = chunks[number] as [string, number];
      await stamp(this.path(digest), size).catch(async (error: unknown) => {
        ignoreMissing(error);
        if (await this.recover(digest)) await stamp(this.path(digest), size).catch(ignoreMissing);
      });
    });
  }

  /** Syncs a chunk that a running backup may not have synced yet. Returns false if it is not in `.chunks/`. */
  async makeDurable(digest: string): Promise<boolean> {
    const path = this.path(digest);
    const file = await stat(path).catch(ignoreMissing);
    return file !== undefined && (isStamped(file) || (await this.syncEach([path])));
  }

  /** Syncs files and their directories. Returns false if garbage collection has moved a file to the trash. */
  private async syncEach(files: readonly string[], onlyFolders = false): Promise<boolean> {
    const folders = new Set([...files.map((file) => dirname(file)), this.chunks]);
    const paths = [...(onlyFolders ? [] : files), ...folders];
    let isComplete = true;
    await mapConcurrent(paths.length, syncConcurrency, async (number) => {
      const path = paths[number] as string;
      if (isComplete && !(await (folders.has(path) ? syncFile(path) : syncChunkFile(path))))
        isComplete = false;
    });
    return isComplete;
  }

  /** Records that the chunk is corrupt or missing, and moves its file out of the way. */
  async quarantine(digest: string): Promise<void> {
    const path = this.path(digest);
    await this.retain(digest);
    // The rename comes first, because it also works on a full disk.
    await rename(path, `${path}.0.bad`).catch(ignoreMissing);
    await mkdir(join(this.root, damagedFolder), { recursive: true });
    await writeFile(join(this.root, damagedFolder, digest), '');
  }

  /** Returns the digests that were ever quarantined. The chunks may have been stored again since. */
  async quarantined(): Promise<string[]> {
    return (await readdir(join(this.root, damagedFolder)).catch(ignoreMissing)) ?? [];
  }

  async hasChunk(digest: string): Promise<boolean> {
    return (await this.retain(digest)) !== undefined;
  }

  /** Rejects if one of the chunks is neither in the store nor in the trash. */
  async assertPresent(digests: readonly string[]): Promise<void> {
    this.trashDirs = undefined;
    await mapConcurrent(digests.length, syncConcurrency, async (number) => {
      const digest = digests[number] as string;
      // Unlike `stat`, opening a file always asks the server.
      const isPresent = () => canOpen(this.path(digest));
      if (await isPresent()) return;
      await this.recover(digest);
      if (await isPresent()) return;
      throw new RyokanError(
        'failed',
        msg(
          'backup.chunkVanished',
        )`The chunk '${digest}' disappeared from the storage while this backup was using it. Run the backup again`,
      );
    });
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
   * Trash directories, listed only once until `flush`. If a later garbage collection trashes a chunk during this backup,
   * the chunk is simply stored again and no data is lost.
   */
  private trashDirs: Promise<string[]> | undefined;

  private async recover(digest: string): Promise<boolean> {
    this.trashDirs ??= this.collections();
    for (const collection of await this.trashDirs) {
      const restored = await rename(join(this.trash, collection, digest), this.path(digest)).then(
        () => true,
        () => false,
      );
      if (restored) return true;
    }
    return false;
  }
}

/** Decodes a chunk with the key of its backup. Rejects if the content does not match the digest. */
export async function openChunk(
  blob: Buffer,
  digest: string,
  key: DataKey | undefined,
  memory?: Buffer,
): Promise<Buffer> {
  const content = await decodeBlob(blob, key, memory).catch((error: unknown) => {
    // The key is the right one, so the IV or the tag is corrupt. The CRC covers neither.
    throw key && error instanceof RyokanError && error.code === 'unsupported' ? corruptChunk(digest) : error;
  });
  const found = await digestOf(content, isEncryptedBlob(blob) ? key : undefined);
  if (found.toString('hex') === digest) return content;
  throw corruptChunk(digest);
}
