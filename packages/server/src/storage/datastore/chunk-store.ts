/**
 * The chunks of a datastore: each content is there once, under its SHA-256. `.chunks/bb9f/bb9f8d…`; those that a collection
 * (garbage-collection.ts) has set aside are in `.trash/<collection>/` and are found there, too.
 */
import { randomBytes } from 'node:crypto';
import { chown, mkdir, open, readdir, readFile, rename, utimes, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { msg } from '@ryokan/api/text.ts';
import { errorCode } from '../../host/files.ts';
import { beginWriteBack } from '../../host/native/write-back.ts';
import { run } from '../../host/process/exec.ts';
import { withMemory } from '../../util/buffer-pool.ts';
import { blobParts, decodeBlob, isSealed } from './blob.ts';
import { DamageError, missingChunk, unlessMissing } from './damage.ts';
import type { DataKey } from './data-key.ts';
import { digestOf } from './datastore.ts';

/** The user of Proxmox Backup Server, on every system with Debian's ids. */
export const datastoreOwner = { uid: 34, gid: 34 };

/** More chunks than that are made durable together with the whole file system. */
const mostSyncs = 2000;
const syncsAtOnce = 8;

/** Says that backups have been removed since the last collection. */
export const collectFile = '.collect';

export class ChunkStore {
  readonly chunks: string;
  readonly trash: string;
  /** Paths that this store has written and not made durable yet. */
  private written: string[] = [];

  /** `root`: folder of the datastore. With a key, new chunks are encrypted; those of others are not readable. */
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
   * Is the content there already? It counts as used from now on: a server that collects by access times keeps it, and so
   * does a collection of ours that has set it aside.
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

  /** Stores content that is not there yet; gives its size in the store. */
  insert(digest: string, content: Buffer): Promise<number> {
    return withMemory(async (memory) => this.write(digest, await blobParts(content, memory, this.key)));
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

  /** All that was inserted is on the disk when this has resolved. */
  async settle(): Promise<void> {
    const paths = this.written;
    this.written = [];
    let isAll = paths.length <= mostSyncs;
    const lane = async () => {
      for (let path = paths.pop(); path !== undefined && isAll; path = paths.pop())
        // A collection may have set it aside meanwhile.
        if (!(await syncFile(path))) isAll = false;
    };
    if (isAll) await Promise.all(Array.from({ length: syncsAtOnce }, lane));
    // Waits for what other programs have written there, too.
    if (!isAll) await run('sync', ['--file-system', this.root]);
  }

  /** Rejects when it is missing or damaged. `memory`: for the content, where there is enough of it. */
  async read(digest: string, memory?: Buffer): Promise<Buffer> {
    if (!memory) return openChunk(await this.blob(digest), digest, this.key);
    return withMemory(async (blob) => openChunk(await this.blob(digest, blob), digest, this.key, memory));
  }

  /** Backups have gone: the next collection looks for chunks that nobody needs any more. */
  async wantCollection(): Promise<void> {
    await writeFile(join(this.root, collectFile), '');
  }

  /** The collections that have set chunks aside. */
  async collections(): Promise<string[]> {
    return (await readdir(this.trash).catch(unlessMissing)) ?? [];
  }

  /** As it is stored. Rejects when it is missing. */
  async blob(digest: string, memory?: Buffer): Promise<Buffer> {
    const look = () => readWhole(this.path(digest), memory).catch(unlessMissing);
    const found = (await look()) ?? (await this.setAside(digest)) ?? (await look());
    if (found) return found;
    throw missingChunk(digest);
  }

  private async setAside(digest: string): Promise<Buffer | undefined> {
    for (const one of await this.collections()) {
      const blob = await readFile(join(this.trash, one, digest)).catch(unlessMissing);
      if (blob) return blob;
    }
    return undefined;
  }

  /**
   * Looked up once: what a later collection sets aside while this backup runs is stored anew, and nothing is lost by that.
   */
  private setAsideAtBegin: Promise<string[]> | undefined;

  private async recover(digest: string): Promise<boolean> {
    this.setAsideAtBegin ??= this.collections();
    for (const one of await this.setAsideAtBegin) {
      const isBack = await rename(join(this.trash, one, digest), this.path(digest)).then(
        () => true,
        () => false,
      );
      if (isBack) return true;
    }
    return false;
  }
}

/** In one piece: `writeFile` would make eight calls of 4 MiB. */
async function writeNew(path: string, parts: readonly Buffer[]): Promise<void> {
  const file = await open(path, 'wx', 0o644);
  try {
    const size = parts.reduce((sum, part) => sum + part.length, 0);
    const { bytesWritten } = await file.writev(parts);
    // A disk that is nearly full takes a part, and says why with the next one.
    if (bytesWritten < size) await file.writeFile(Buffer.concat(parts).subarray(bytesWritten));
    await beginWriteBack(file);
  } finally {
    await file.close();
  }
}

/** In one piece as well. */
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

/** False when it is not there. */
async function syncFile(path: string): Promise<boolean> {
  const file = await open(path, 'r').catch(unlessMissing);
  await file?.sync().finally(() => file.close());
  return file !== undefined;
}

/** The content of a chunk; rejects when it is not what its name says. */
export async function openChunk(
  blob: Buffer,
  digest: string,
  key: DataKey | undefined,
  memory?: Buffer,
): Promise<Buffer> {
  const content = await decodeBlob(blob, key, memory);
  const found = await digestOf(content, isSealed(blob) ? key : undefined);
  if (found.toString('hex') === digest) return content;
  throw new DamageError(
    msg('backup.chunkDamaged')`The chunk '${digest}' of the datastore is damaged. Restore another backup`,
  );
}
