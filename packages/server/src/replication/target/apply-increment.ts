/**
 * Applies an increment to a replica's volumes. This advances them to the next point in time and recreates the
 * snapshots that were taken in between.
 */

import type { GuestServices } from '../../guests/core/guest-services.ts';
import { releaseBlockBuffer } from '../../storage/copy/blocks/buffers.ts';
import { writeBlock } from '../../storage/copy/blocks/writer.ts';
import { readImageHeader } from '../../storage/images/image-header.ts';
import { withImage } from '../../storage/images/image-server.ts';
import { type NewImage, withNewImage } from '../../storage/images/image-writer.ts';
import { maxNbdRangeBytes, type NbdClient } from '../../storage/images/nbd/client.ts';
import { readsAsZeros } from '../../storage/images/new-image.ts';
import { shrinkImage } from '../../storage/images/qemu-img.ts';
import type { TaskContext } from '../../tasks/task.ts';
import {
  type IncrementPart,
  type IncrementRecord,
  isMark,
  type ReplicaSnapshot,
  type SnapshotMark,
} from '../../transfer/increment/format.ts';
import type { ReplicaVolume } from '../protocol.ts';
import { takeReplicaSnapshot } from './snapshots.ts';

type CopyTask = Pick<TaskContext, 'signal' | 'undo'>;

type WrittenDisks = readonly Pick<NbdClient, 'write' | 'writeZeroes'>[];

/** The volumes of a replica, indexed by their disk numbers in the increment. */
export interface CopyVolumes<Disks extends WrittenDisks> {
  /** Opens the volumes for `work`. All writes are flushed to disk when this resolves. */
  open<T>(work: (disks: Disks) => Promise<T>): Promise<T>;
  /** Takes the snapshot on the volumes that do not have it yet. */
  take(snapshot: ReplicaSnapshot): Promise<void>;
  /** See `fitVolumes`. */
  fit(sizes: readonly number[]): Promise<readonly IncrementRecord[]>;
}

/**
 * Applies the parts of an increment in order. After an interruption, it is safe to start again from the
 * beginning, because data of a later state is written only after the preceding snapshots exist.
 * `concurrentWork` runs while the first parts are applied. It receives the disks in their previous state and
 * must finish before the first snapshot is taken.
 */
export async function applyParts<Disks extends WrittenDisks>(
  copy: CopyVolumes<Disks>,
  parts: AsyncIterable<IncrementPart>,
  concurrentWork: (disks: Disks) => Promise<void> = async () => {},
): Promise<void> {
  const iterator = parts[Symbol.asyncIterator]();
  let mark = await copy.open(async (disks) => {
    const other = concurrentWork(disks);
    const next = await applyUpToMark(disks, iterator);
    await other;
    return next;
  });
  while (mark) {
    await copy.take(mark.snapshot);
    const tailRecords = await copy.fit(mark.sizes);
    mark = await copy.open(async (disks) => {
      for (const record of tailRecords) await applyTo(disks, record);
      return applyUpToMark(disks, iterator);
    });
  }
}

/** A volume that has just been created can only be written. */
export type ReplicaDisk = NbdClient | NewImage;

/** `newVolids` are the volumes that have been created for this increment, and never written to. */
export function applyIncrement(
  services: GuestServices,
  volids: readonly string[],
  parts: AsyncIterable<IncrementPart>,
  task: CopyTask,
  concurrentWork?: (disks: readonly ReplicaDisk[]) => Promise<void>,
  newVolids: readonly string[] = [],
): Promise<void> {
  const unopened = new Set(newVolids);
  return applyParts<readonly ReplicaDisk[]>(
    {
      open: (work) => withVolumes(services, volids, (volid) => unopened.delete(volid), task, work),
      take: (snapshot) => takeReplicaSnapshot(services, snapshot),
      fit: (sizes) => fitVolumes(services, volids, sizes),
    },
    parts,
    concurrentWork,
  );
}

/** Converts an increment for the volumes `all` into one for their subset `kept`. */
export async function* partsForVolumes(
  parts: AsyncIterable<IncrementPart>,
  all: readonly string[],
  kept: readonly string[],
): AsyncGenerator<IncrementPart> {
  for await (const part of parts) {
    if (isMark(part)) {
      const disks = part.snapshot.disks.filter(({ volid }) => kept.includes(volid));
      const sizes = kept.map((volid) => part.sizes[all.indexOf(volid)] ?? 0);
      yield { snapshot: { ...part.snapshot, disks }, sizes };
      continue;
    }
    const volid = all[part.disk];
    if (volid === undefined) throw new Error('the increment names a disk that does not exist');
    if (kept.includes(volid)) yield { ...part, disk: kept.indexOf(volid) };
    else releaseBlockBuffer(part.data);
  }
}

const maxConcurrentWrites = 8;

const overlap = (a: IncrementRecord, b: IncrementRecord): boolean =>
  a.disk === b.disk && a.offset < b.offset + b.length && b.offset < a.offset + a.length;

/** Writes several records at once, unless they overlap. No write is in progress when this settles. */
async function applyUpToMark(
  disks: WrittenDisks,
  parts: AsyncIterator<IncrementPart>,
): Promise<SnapshotMark | undefined> {
  const writes: { readonly record: IncrementRecord; readonly done: Promise<void> }[] = [];
  try {
    for (;;) {
      const next = await parts.next();
      const part = next.done ? undefined : next.value;
      if (!part || isMark(part)) {
        await Promise.all(writes.map(({ done }) => done));
        return part;
      }
      while (writes.length >= maxConcurrentWrites || writes.some(({ record }) => overlap(record, part)))
        await writes.shift()?.done;
      const done = applyTo(disks, part).then(() => releaseBlockBuffer(part.data));
      // The error is thrown when this write is awaited in order.
      done.catch(() => {});
      writes.push({ record: part, done });
    }
  } finally {
    await Promise.allSettled(writes.map(({ done }) => done));
  }
}

async function applyTo(disks: WrittenDisks, record: IncrementRecord): Promise<void> {
  const disk = disks[record.disk];
  if (!disk) throw new Error('the increment names a disk that does not exist');
  await writeBlock(disk, record);
}

/**
 * Grows the volumes to the source's sizes. Sizes are in bytes, and 0 means any size. Volumes are not
 * shrunk here, so a volume is too large after the guest was rolled back to a smaller disk. Returns the records
 * that zero the excess part of such volumes.
 */
export async function fitVolumes(
  { storage }: Pick<GuestServices, 'storage'>,
  volids: readonly string[],
  sizes: readonly number[],
): Promise<IncrementRecord[]> {
  const tailRecords: IncrementRecord[] = [];
  for (const [disk, volid] of volids.entries()) {
    const wanted = sizes[disk] ?? 0;
    if (wanted === 0) continue;
    const { size } = await storage.info(volid);
    if (size < wanted) await storage.resize(volid, wanted);
    for (let offset = wanted; offset < size; offset += maxNbdRangeBytes)
      tailRecords.push({ disk, offset, length: Math.min(maxNbdRangeBytes, size - offset) });
  }
  return tailRecords;
}

/**
 * Shrinks image files to the source's sizes, because a live migration needs equal sizes. Call this only when the
 * volumes match the source, so that the excess part is all zeros. Block devices and overlays stay too large.
 */
export async function shrinkVolumes(
  { storage }: Pick<GuestServices, 'storage'>,
  volumes: readonly ReplicaVolume[],
): Promise<void> {
  for (const { volid, size } of volumes) {
    const { format, size: present } = await storage.info(volid);
    if (size === 0 || present <= size || (format !== 'raw' && format !== 'qcow2')) continue;
    const { source } = await storage.imageSource(volid);
    if (source.driver !== 'file') continue;
    const path = String(source.filename);
    if ((await readImageHeader(path, format))?.backingFile === undefined)
      await shrinkImage(path, format, size);
  }
}

/** Opens local volumes for writing and runs `work`. All writes are flushed to disk when this resolves. */
async function withVolumes<T>(
  services: GuestServices,
  volids: readonly string[],
  isNew: (volid: string) => boolean,
  task: CopyTask,
  work: (disks: readonly ReplicaDisk[]) => Promise<T>,
  open: readonly ReplicaDisk[] = [],
): Promise<T> {
  const volid = volids[open.length];
  if (volid === undefined) return work(open);
  const options = {
    name: volid,
    run: services.paths.run,
    signal: task.signal,
    writable: true,
    undo: (name: string, args: Readonly<Record<string, string>>) => task.undo(name, args),
  };
  const image = await services.storage.imageSource(volid);
  const openNext = (disk: ReplicaDisk) => withVolumes(services, volids, isNew, task, work, [...open, disk]);
  if (!isNew(volid)) return withImage(image, options, openNext);
  return withNewImage(
    image,
    await readsAsZeros(services.storage, volid),
    { ...options, bypassesCache: true },
    openNext,
  );
}
