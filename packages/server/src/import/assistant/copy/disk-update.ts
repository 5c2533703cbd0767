/** Brings an existing copy of a disk up to date by transferring only what differs, and reads back what it has written. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { driverOf } from '../../../guests/core/snapshots/operations.ts';
import { chunkBytes, compareDigests, writeChunks } from '../../../storage/copy/blocks/changed-chunks.ts';
import { readBlocks } from '../../../storage/copy/blocks/reader.ts';
import type { NbdClient } from '../../../storage/images/nbd/client.ts';
import type { DiskChanges, DiskReader } from '../source.ts';
import { ChunkDigests, digestChunk } from './chunk-digests.ts';
import { invalidData, readInto } from './disk-stream.ts';
import { type Destination, readBack, withCopy } from './volumes.ts';

/** Enough requests in flight to hide the latency of a remote link. */
const concurrency = 6;

export interface DiskUpdate {
  readonly key: string;
  readonly volid: string;
  readonly reader: DiskReader;
  /** The content of the copy, if this run has read it back already. */
  readonly present: ChunkDigests | undefined;
  /** An earlier content of the source, and what has changed since. Without it, the source hashes the whole disk. */
  readonly since: { readonly base: ChunkDigests; readonly changes: DiskChanges } | undefined;
  /** The guest may write to the disk meanwhile. */
  readonly isChanging: boolean;
  onProgress(offset: number): void;
}

export class CopyMismatch extends RyokanError {
  constructor(key: string) {
    super(
      'failed',
      msg`[assistant.stillDiffers] ${key}: the copy still differs from the source. Check that nothing writes to the disk at the source and that the storage here is healthy, and resume the import`,
    );
  }
}

/** Lets the source hash the whole disk. */
export async function sourceDigests(
  reader: DiskReader,
  signal: AbortSignal,
  onProgress: (offset: number) => void,
): Promise<ChunkDigests> {
  if (!reader.digests) throw new Error('the source cannot hash its disks');
  const digests = new ChunkDigests(reader.size);
  let chunk = 0;
  for await (const digest of reader.digests()) {
    signal.throwIfAborted();
    if (chunk === digests.count) throw invalidData();
    digests.set(chunk++, digest);
    onProgress(chunk * chunkBytes);
  }
  if (chunk < digests.count) throw invalidData();
  return digests;
}

/** Returns the verified content of the copy, and the number of bytes written. */
export async function updateDisk(
  destination: Destination,
  update: DiskUpdate,
): Promise<{ digests: ChunkDigests; written: number }> {
  const { key, volid, reader, since, onProgress } = update;
  const { signal } = destination.task;
  const { present, wanted } = await compareSides(destination, update);
  // The digests of these chunks are known only once they have been fetched.
  const unknown = new Set(since?.changes.chunks);
  let written = 0;
  // In a thin pool that does not zero new blocks, a write exposes old data next to it, which a second round clears.
  const exposesOldData =
    (await (await driverOf(destination.services, volid)).driver.zeroesNewBlocks?.()) === false;
  for (let round = 0; ; round++) {
    const changed = compareDigests(present, wanted);
    for (const chunk of unknown) if (present.digest(chunk).equals(wanted.digest(chunk))) changed.add(chunk);
    if (changed.size === 0) return { digests: wanted, written };
    if (round === 2) throw new CopyMismatch(key);
    const fetch = async (disk: NbdClient, chunk: number, memory: Buffer) => {
      const data = memory.subarray(0, wanted.lengthOf(chunk));
      const digest = await fetchChunk(update, disk, chunk, data);
      if (unknown.delete(chunk) || update.isChanging) wanted.set(chunk, digest);
      else if (!digest.equals(wanted.digest(chunk))) throw new CopyMismatch(key);
      return data;
    };
    written += await withCopy(destination, volid, true, (disk) =>
      writeChunks(
        disk,
        {
          ...wanted,
          isZero: (chunk) => !unknown.has(chunk) && wanted.isZero(chunk),
          hash: digestChunk,
          fetch: (chunk, memory) => fetch(disk, chunk, memory),
        },
        changed,
        { concurrency, signal, onProgress: (fraction) => onProgress(fraction * reader.size) },
      ),
    );
    if (exposesOldData)
      (await readBack(destination, volid, reader.size, onProgress)).digests.bytes.copy(present.bytes);
    else await rereadChunks(destination, volid, [...changed], present);
  }
}

/** Both sides are read at the same time. */
async function compareSides(destination: Destination, update: DiskUpdate) {
  const { volid, reader, since, onProgress } = update;
  const failed = new AbortController();
  const signal = AbortSignal.any([destination.task.signal, failed.signal]);
  const readCopy = async () => {
    if (update.present) return new ChunkDigests(reader.size, update.present.bytes);
    await clearPadding(destination, volid, reader.size);
    return (await readBack(destination, volid, reader.size, since ? onProgress : () => {}, signal)).digests;
  };
  const readSource = async () =>
    since ? new ChunkDigests(reader.size, since.base.bytes) : sourceDigests(reader, signal, onProgress);
  const sides = [readCopy(), readSource()] as const;
  await Promise.all(sides.map((side) => side.catch((error: unknown) => failed.abort(error))));
  failed.signal.throwIfAborted();
  const [present, wanted] = await Promise.all(sides);
  return { present, wanted };
}

/** The storage may have rounded the size up, and a rehearsal may have written to that space. */
async function clearPadding(destination: Destination, volid: string, size: number): Promise<void> {
  const padding = (await destination.services.storage.info(volid)).size - size;
  if (padding > 0) await withCopy(destination, volid, true, (disk) => disk.writeZeroes(size, padding));
}

/** Fills `data` with a chunk of the source, reusing what the copy already has. Returns its digest. */
async function fetchChunk(
  { key, reader, since }: DiskUpdate,
  disk: NbdClient,
  chunk: number,
  data: Buffer,
): Promise<Buffer> {
  const offset = chunk * chunkBytes;
  await disk.read(offset, data);
  if (reader.patch) {
    const expected = await reader.patch(offset, data);
    if (!expected.equals(await digestChunk(data))) throw new CopyMismatch(key);
    return expected;
  }
  // The changes apply only to the earlier content of the source, which a rehearsal may have overwritten here.
  if (since?.changes.apply && since.base.digest(chunk).equals(await digestChunk(data)))
    await since.changes.apply(offset, data);
  else await readInto(reader, offset, data);
  return digestChunk(data);
}

const rereadChunks = (
  destination: Destination,
  volid: string,
  chunks: readonly number[],
  digests: ChunkDigests,
): Promise<void> =>
  withCopy(destination, volid, false, (disk) =>
    readBlocks(
      disk,
      chunks.map((chunk) => ({ offset: chunk * chunkBytes, length: digests.lengthOf(chunk), zero: false })),
      { depth: concurrency, signal: destination.task.signal },
      async ({ offset, data }) => data && digests.set(offset / chunkBytes, await digestChunk(data)),
    ),
  );
