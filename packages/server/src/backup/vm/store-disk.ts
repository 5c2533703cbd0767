/** Stores a disk in a datastore. It reads only chunks that may have changed and writes only new chunks. */
import { open } from 'node:fs/promises';
import type { DirectImage } from '../../guests/qemu/point-in-time/fleecing.ts';
import { dropPageCache } from '../../host/native/page-cache.ts';
import { addChunk, addZeros, type ChunkSink } from '../../storage/datastore/datastore.ts';
import { FixedIndex } from '../../storage/datastore/index-file.ts';
import type { NbdClient } from '../../storage/images/nbd/client.ts';
import {
  type Chunk,
  chunksWhere,
  dataBytesByChunk,
  type ReadChunksOptions,
  readChunks,
} from './read-chunks.ts';

export interface StoreDiskOptions extends ReadChunksOptions {
  /** The disk's chunk index from the last backup, and the ranges that have changed since then. */
  readonly base?: { readonly index: FixedIndex; readonly changes: Pick<NbdClient, 'extents'> };
  /** Cannot be combined with `order`, because some chunks are read twice. */
  readonly direct?: DirectImage;
  /** Reports progress, which follows the chunks that are read. The calls add up to the size of the disk. */
  readonly onBytes: (bytes: number) => void;
}

export interface StoredDisk {
  readonly index: FixedIndex;
  /** Number of bytes read. `written` is the compressed size of the new chunks among them. */
  readonly read: number;
  readonly written: number;
}

export async function storeDisk(
  disk: Pick<NbdClient, 'size' | 'extents' | 'read'>,
  sink: ChunkSink,
  { base, direct, onBytes, ...options }: StoreDiskOptions,
): Promise<StoredDisk> {
  const { size } = disk;
  const last = base?.index.size === size ? base : undefined;
  const index = new FixedIndex(size, last && Buffer.from(last.index.digests));
  const changed = last ? await dataBytesByChunk(last.changes, size) : undefined;
  const withData = await dataBytesByChunk(disk, size, changed);
  let [read, written] = [0, 0];
  const hasChanged = (chunk: number) => changed?.[chunk] !== 0;
  const isEmpty = (chunk: number) => withData[chunk] === 0 && hasChanged(chunk);
  // Empty chunks are entered in runs. There can be millions, and none of them would yield to the event loop.
  for (let first = 0; first < index.count; first++) {
    if (!isEmpty(first)) continue;
    const length = index.lengthOf(first);
    let count = 1;
    while (isEmpty(first + count) && index.lengthOf(first + count) === length) count++;
    const added = await addZeros(sink, length);
    index.set(first, added.digest, count);
    written += added.stored;
    first += count - 1;
  }
  const store = async ({ number, data }: Chunk) => {
    if (!data) return;
    const added = await addChunk(sink, data);
    index.set(number, added.digest);
    written += added.stored;
  };
  const only = chunksWhere(index.count, (chunk) => withData[chunk] !== 0 && hasChanged(chunk));
  if (only.length === 0) onBytes(size);
  const lengthOf = (chunk: number) => index.lengthOf(chunk);
  const pass = (source: Pick<NbdClient, 'read'>) =>
    readChunks(
      { size, read: (...args) => source.read(...args) },
      lengthOf,
      { ...options, only },
      async (chunk) => {
        await store(chunk);
        read += chunk.length;
        onBytes(size / only.length);
      },
    );
  if (!direct) await pass(disk);
  else {
    await withFile(direct.path, size, pass);
    const later = await direct.later();
    try {
      const rewritten = await dataBytesByChunk(later, size, withData);
      const stale = only.filter((chunk) => rewritten[chunk] !== 0);
      await readChunks(disk, lengthOf, { ...options, only: stale }, store);
    } finally {
      later.close();
    }
  }
  return { index, read, written };
}

/** QEMU rounds the size of a raw file up to whole sectors, and reads the added bytes as zeros. */
const sectorBytes = 512;

async function withFile(
  path: string,
  diskSize: number,
  work: (source: Pick<NbdClient, 'read'>) => Promise<void>,
): Promise<void> {
  const file = await open(path, 'r');
  try {
    // An earlier backup may have cached old data while an asynchronous O_DIRECT write of QEMU was in flight. When such
    // a write completes, the kernel invalidates the cache of a regular file, but not that of a block device.
    if ((await file.stat()).isBlockDevice()) await dropPageCache(file);
    await work({
      async read(offset, target) {
        const { bytesRead } = await file.read(target, 0, target.length, offset);
        if (bytesRead === target.length) return;
        if (diskSize - (offset + bytesRead) >= sectorBytes)
          throw new Error(`'${path}' is shorter than the disk`);
        target.fill(0, bytesRead);
      },
    });
  } finally {
    await file.close();
  }
}
