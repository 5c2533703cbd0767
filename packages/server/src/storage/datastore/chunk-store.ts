/**
 * Content-addressed chunk store of a datastore. Each chunk is stored once under its SHA-256, such as
 * `.chunks/bb9f/bb9f8d…`. Chunks that garbage collection (garbage-collection.ts) has moved to
 * `.trash/<collection>/` can still be read.
 */

import { randomBytes } from 'node:crypto';
import { existsSync, type Stats } from 'node:fs';
import { chown, readdir, readFile, rename, rm, stat, utimes, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { errorCode, ignoreNoSpace, makeFolders } from '../../host/files.ts';
import { withPooledBuffer } from '../../host/native/buffer-pool.ts';
import { run } from '../../host/process/exec.ts';
import { mapConcurrent } from '../../util/map-concurrent.ts';
import { mapSyncFirst, syncFirstBatchSize } from '../../util/sync-first.ts';
import { blobParts, decodeBlob, isEncryptedBlob } from './blob.ts';
import { canOpen, isLocalFileSystem, readWhole, syncChunkFile, syncFile, writeNew } from './chunk-files.ts';
import { isStamped, removeStamp, stamp, touchIfStampedSync } from './chunk-stamp.ts';
import {
  corruptChunk,
  DamageError,
  damagedFolder,
  ignoreMissing,
  missingChunk,
  vanishedChunk,
} from './damage.ts';
import type { DataKey } from './data-key.ts';
import { digestOf, type WriteGuard } from './datastore.ts';

/** UID and GID that Proxmox Backup Server runs as. They are the same on all Debian-based systems. */
export const datastoreOwner = { uid: 34, gid: 34 };

/** Maximum number of chunks to fsync individually. Above this limit, the whole file system is synced. */
const maxIndividualSyncs = 2000;
const syncConcurrency = 8;

/** Marker file indicating that backups have been removed since the last garbage collection. */
export const gcMarkerFile = '.collect';

/** Follows the digest in the name of a chunk that space/sweep.ts is about to delete. */
export const hiddenInfix = '.gc_';

export class ChunkStore {
  /** If the directory is a namespace of Proxmox Backup Server (`STORE/ns/NAME`), the level above it. */
  private readonly parent: ChunkStore | undefined;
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
    readonly guard: WriteGuard = (_bytes, write) => write(),
    readonly isSuspect: (digest: string) => boolean = () => false,
  ) {
    const above = /^(.+)\/ns\/[^/]+\/?$/.exec(root)?.[1];
    this.parent = above === undefined ? undefined : new ChunkStore(above);
    this.chunks = join(root, '.chunks');
    this.trash = join(root, '.trash');
  }

  /** Returns false on a network or unknown file system, where each chunk is synced as soon as it is added. */
  isLocal(): Promise<boolean> {
    this.local ??= isLocalFileSystem(this.chunks).catch(() => isLocalFileSystem(this.root));
    return this.local;
  }

  /** Returns the nearest level that has a directory for chunks. The namespaces of a server share that of the root. */
  async chunkOwner(): Promise<ChunkStore | undefined> {
    return (await stat(this.chunks).catch(ignoreMissing)) ? this : this.parent?.chunkOwner();
  }

  path(digest: string): string {
    return join(this.chunks, digest.slice(0, 4), digest);
  }

  /**
   * Returns true if the chunk exists and is intact, and marks it as in use. A chunk without a stamp (see
   * chunk-stamp.ts) or a suspect one is read and checked, and `flush` then syncs it like a new one.
   */
  async reuse(digest: string): Promise<boolean> {
    if (this.unsynced.has(digest)) return true;
    const file = await this.retain(digest);
    if (!file || (isStamped(file) && !this.isSuspect(digest))) return file !== undefined;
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

  /** Like `reuse` for many chunks, but never reads one. Returns some of those that have no stamp, if there are any. */
  reuseStamped(digests: readonly string[]): Promise<string[]> {
    return this.findFailing(digests, touchIfStampedSync, async (digest) => {
      const file = await this.retain(digest);
      return file !== undefined && isStamped(file);
    });
  }

  /**
   * Tests the chunks in batches, and returns the failures of the first batch that has any. `passesSync` is a shortcut
   * for a local disk. A share could block it for minutes, or answer from its cache.
   */
  private async findFailing(
    digests: readonly string[],
    passesSync: (path: string) => boolean,
    passes: (digest: string) => Promise<boolean>,
  ): Promise<string[]> {
    const isLocal = await this.isLocal();
    const shortcut = (digest: string) => (isLocal && passesSync(this.path(digest))) || undefined;
    for (let first = 0; first < digests.length; first += syncFirstBatchSize) {
      const batch = digests.slice(first, first + syncFirstBatchSize);
      const results = await mapSyncFirst(batch, shortcut, passes);
      if (results.includes(false)) return batch.filter((_, index) => !results[index]);
      await setImmediate();
    }
    return [];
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

  /** Like `insert`, for a chunk that is already encoded. */
  async write(digest: string, parts: readonly Buffer[]): Promise<number> {
    const path = this.path(digest);
    const staged = `${path}.tmp_${randomBytes(3).toString('hex')}`;
    const size = parts.reduce((sum, part) => sum + part.length, 0);
    await this.guard(size, async () => {
      try {
        await stageChunk(path, staged, parts, await this.isLocal());
        await rename(staged, path);
      } catch (error) {
        if (errorCode(error) !== 'EEXIST') await rm(staged).catch(() => {});
        throw error;
      }
    });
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

  /** Moves a chunk back from `path`, where garbage collection has put it. */
  async restore(digest: string, path: string): Promise<void> {
    // A backup has stored the chunk again, possibly because the moved file is incomplete.
    if (await this.makeDurable(digest)) return rm(path, { force: true });
    // Create the chunk's directory first. Otherwise the rename would fail as if the chunk were gone.
    await makeFolders(dirname(this.path(digest)), 0o750);
    await rename(path, this.path(digest)).catch(ignoreMissing);
  }

  /** Syncs a chunk that a running backup may not have synced yet. Returns false if it is not in `.chunks/`. */
  private async makeDurable(digest: string): Promise<boolean> {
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
    if (!(await this.retain(digest)) && (await this.parent?.hasChunk(digest)))
      await this.parent?.quarantine(digest);
    // The rename comes first, because it also works on a full disk.
    await rename(path, `${path}.0.bad`).catch(ignoreMissing);
    await this.recordLoss(digest);
  }

  /** Makes the backups that need the chunk count as damaged until it is stored again. */
  async recordLoss(digest: string): Promise<void> {
    await makeFolders(join(this.root, damagedFolder), 0o755);
    await writeFile(join(this.root, damagedFolder, digest), '');
  }

  /** Returns the digests that were ever quarantined. The chunks may have been stored again since. */
  async quarantined(): Promise<string[]> {
    return (await readdir(join(this.root, damagedFolder)).catch(ignoreMissing)) ?? [];
  }

  async hasChunk(digest: string): Promise<boolean> {
    return (await this.retain(digest)) !== undefined || (await this.parent?.hasChunk(digest)) === true;
  }

  /** Rejects if one of the chunks is neither in the store nor in the trash. */
  async assertPresent(digests: readonly string[]): Promise<void> {
    this.trashDirs = undefined;
    const [vanished] = await this.findFailing(digests, existsSync, async (digest) => {
      // Unlike `stat`, opening a file always asks the server.
      const isPresent = () => canOpen(this.path(digest));
      if (await isPresent()) return true;
      await this.recover(digest);
      if (await isPresent()) return true;
      // A local collection has seen this backup, and brings back what it has moved.
      return (await this.isLocal()) && (await this.findBlob(digest)) !== undefined;
    });
    if (vanished !== undefined) throw vanishedChunk(vanished);
  }

  /**
   * Returns the decoded content of a chunk, using `memory` if it is large enough. Rejects if the chunk is
   * missing or corrupt. A corrupt chunk loses its stamp, which warns the other clusters that use the directory.
   */
  async read(digest: string, memory?: Buffer): Promise<Buffer> {
    try {
      return await this.decode(digest, memory);
    } catch (error) {
      // The storage may be read-only.
      if (error instanceof DamageError) await removeStamp(this.path(digest)).catch(() => {});
      throw error;
    }
  }

  private async decode(digest: string, memory?: Buffer): Promise<Buffer> {
    if (!memory) return openChunk(await this.blob(digest), digest, this.key);
    return withPooledBuffer(async (blob) =>
      openChunk(await this.blob(digest, blob), digest, this.key, memory),
    );
  }

  /**
   * Records that backups were removed, so that the next garbage collection scans for unreferenced chunks. Returns
   * false if the file system is full, which causes a scan as well.
   */
  async requestGarbageCollection(): Promise<boolean> {
    return (await writeFile(join(this.root, gcMarkerFile), '').then(() => true, ignoreNoSpace)) ?? false;
  }

  /** Lists the trash directories of garbage collections that have not completed. */
  async collections(): Promise<string[]> {
    return (await readdir(this.trash).catch(ignoreMissing)) ?? [];
  }

  /** Returns the chunk as stored, without decoding it. Rejects if the chunk is missing. */
  async blob(digest: string, memory?: Buffer): Promise<Buffer> {
    const found = await this.findBlob(digest, memory);
    if (found) return found;
    if (!this.parent || (await this.chunkOwner())) throw missingChunk(digest);
    throw new RyokanError(
      'failed',
      msg`[backup.namespaceWithoutChunks] '${this.root}' is a namespace, but the directory '.chunks' of its datastore is not above it. Mount or copy the whole datastore`,
    );
  }

  private async findBlob(digest: string, memory?: Buffer): Promise<Buffer | undefined> {
    const tryRead = () => readWhole(this.path(digest), memory).catch(ignoreMissing);
    const own = (await tryRead()) ?? (await this.readFromTrash(digest)) ?? (await tryRead());
    return own ?? this.parent?.findBlob(digest, memory);
  }

  private async readFromTrash(digest: string): Promise<Buffer | undefined> {
    const group = dirname(this.path(digest));
    const neighbors = (await readdir(group).catch(ignoreMissing)) ?? [];
    const paths = [
      ...(await this.collections()).map((collection) => join(this.trash, collection, digest)),
      ...neighbors.filter((name) => name.startsWith(digest + hiddenInfix)).map((name) => join(group, name)),
    ];
    for (const path of paths) {
      const blob = await readFile(path).catch(ignoreMissing);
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

async function stageChunk(
  path: string,
  staged: string,
  parts: readonly Buffer[],
  isLocal: boolean,
): Promise<void> {
  // Finished backups may rely on an existing file, so its replacement must be durable before the rename.
  const mustSync = !isLocal || (await stat(path).catch(ignoreMissing)) !== undefined;
  await writeNew(staged, parts, mustSync).catch(async (error: unknown) => {
    ignoreMissing(error);
    await makeFolders(dirname(path), 0o750);
    await writeNew(staged, parts, mustSync);
  });
  await chown(staged, datastoreOwner.uid, datastoreOwner.gid).catch(() => {});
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
