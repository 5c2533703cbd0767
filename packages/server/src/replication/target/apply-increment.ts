/** Brings the volumes of a copy from one moment to the next, by way of the snapshots that were taken in between. */

import type { GuestServices } from '../../guests/core/guest-services.ts';
import { withImage } from '../../storage/images/image-server.ts';
import { longestRange, type NbdClient } from '../../storage/nbd/client.ts';
import type { TaskContext } from '../../tasks/task.ts';
import {
  applyRecord,
  type IncrementPart,
  type IncrementRecord,
  isMark,
  type SnapshotMark,
} from '../increment.ts';
import { type ReplicaSnapshot, takeOfCopy } from './snapshots.ts';

type CopyTask = Pick<TaskContext, 'signal' | 'undo'>;

type WrittenDisks = readonly Pick<NbdClient, 'write' | 'writeZeroes'>[];

/** The volumes of a copy, by the numbers that they have in the increment. */
export interface CopyVolumes<Disks extends WrittenDisks> {
  /** What `work` has written is on disk when this resolves. */
  open<T>(work: (disks: Disks) => Promise<T>): Promise<T>;
  /** Takes a snapshot of the volumes that do not have it yet. */
  take(snapshot: ReplicaSnapshot): Promise<void>;
  /** See fitVolumes. */
  fit(sizes: readonly number[]): Promise<readonly IncrementRecord[]>;
}

/**
 * Doing it again from the beginning after an interruption comes to the same: what belongs to a later state is written only when the snapshots
 * before it are there. `beside` gets the disks while they show what they did before, and ends before the first snapshot.
 */
export async function applyParts<Disks extends WrittenDisks>(
  copy: CopyVolumes<Disks>,
  parts: AsyncIterable<IncrementPart>,
  beside: (disks: Disks) => Promise<void> = async () => {},
): Promise<void> {
  const left = parts[Symbol.asyncIterator]();
  let mark = await copy.open(async (disks) => {
    const other = beside(disks);
    const next = await untilMark(disks, left);
    await other;
    return next;
  });
  while (mark) {
    await copy.take(mark.snapshot);
    const ends = await copy.fit(mark.sizes);
    mark = await copy.open(async (disks) => {
      for (const one of ends) await applyTo(disks, one);
      return untilMark(disks, left);
    });
  }
}

export const applyIncrement = (
  services: GuestServices,
  volids: readonly string[],
  parts: AsyncIterable<IncrementPart>,
  task: CopyTask,
  beside?: (disks: readonly NbdClient[]) => Promise<void>,
): Promise<void> =>
  applyParts(
    {
      open: (work) => withVolumes(services, volids, task, work),
      take: (snapshot) => takeOfCopy(services, snapshot),
      fit: (sizes) => fitVolumes(services, volids, sizes),
    },
    parts,
    beside,
  );

async function untilMark(
  disks: WrittenDisks,
  parts: AsyncIterator<IncrementPart>,
): Promise<SnapshotMark | undefined> {
  for (;;) {
    const { done, value: part } = await parts.next();
    if (done) return undefined;
    if (isMark(part)) return part;
    await applyTo(disks, part);
  }
}

async function applyTo(disks: WrittenDisks, record: IncrementRecord): Promise<void> {
  const disk = disks[record.disk];
  if (!disk) throw new Error('the increment names a disk that does not exist');
  await applyRecord(disk, record);
}

/**
 * Makes volumes as large as the other node's (bytes; 0 for any size). None gets smaller: of one that is larger, since the guest has gone back to a
 * smaller disk, the records that are returned clear the end.
 */
export async function fitVolumes(
  { storage }: Pick<GuestServices, 'storage'>,
  volids: readonly string[],
  sizes: readonly number[],
): Promise<IncrementRecord[]> {
  const ends: IncrementRecord[] = [];
  for (const [disk, volid] of volids.entries()) {
    const wanted = sizes[disk] ?? 0;
    if (wanted === 0) continue;
    const { size } = await storage.info(volid);
    if (size < wanted) await storage.resize(volid, wanted);
    for (let offset = wanted; offset < size; offset += longestRange)
      ends.push({ disk, offset, length: Math.min(longestRange, size - offset) });
  }
  return ends;
}

/** Opens volumes of this node for writing; what is written is on disk when this resolves. */
async function withVolumes<T>(
  services: GuestServices,
  volids: readonly string[],
  task: CopyTask,
  work: (disks: readonly NbdClient[]) => Promise<T>,
  open: readonly NbdClient[] = [],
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
  return withImage(await services.storage.imageSource(volid), options, (disk) =>
    withVolumes(services, volids, task, work, [...open, disk]),
  );
}
