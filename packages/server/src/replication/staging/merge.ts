/** Applies a committed increment to the volumes of a replica. */
import { createReadStream } from 'node:fs';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { type IncrementPart, readLoggedRecords, readRecords } from '../../transfer/increment/format.ts';
import { ByteReader } from '../../util/byte-reader.ts';
import { replicaPaths } from '../replica-files.ts';
import { applyIncrement, partsForVolumes } from '../target/apply-increment.ts';
import { removeUncommittedData, stagingMark } from './cleanup.ts';
import { commitIncrement, type PendingIncrement } from './pending.ts';
import { type StagingTask, withSegmentParts } from './segment.ts';

/** Writes only to `volids`. Frees each segment once it is applied, and continues with the rest after an interruption. */
export async function applyPendingIncrement(
  services: GuestServices,
  job: string,
  pending: PendingIncrement,
  volids: readonly string[],
  task: StagingTask,
): Promise<void> {
  const { paths, storage, locks } = services;
  const apply = (parts: AsyncIterable<IncrementPart>, kept: readonly string[]) =>
    applyIncrement(services, kept, partsForVolumes(parts, pending.volumes, kept), task);
  const { segments } = pending;
  if (!segments) {
    const input = new ByteReader(
      createReadStream(replicaPaths(paths, job).increment, { highWaterMark: 1024 ** 2 }),
    );
    return apply('isRollback' in pending ? readLoggedRecords(input) : readRecords(input), volids);
  }
  const volumesOn = (id: string) => volids.filter((volid) => parseVolumeId(volid).storage === id);
  const unmark = locks.mark?.(stagingMark(job));
  try {
    for (const [index, segment] of segments.entries()) {
      const holder = parseVolumeId(segment.volid).storage;
      const own = volumesOn(segment.forStorage ?? holder);
      // If the volumes are missing too, the storage may only be unmounted. The segment must not count as lost then.
      for (const volid of volumesOn(holder)) await storage.info(volid);
      if (own.length > 0) await withSegmentParts(services, segment, task, (parts) => apply(parts, own));
      await commitIncrement(paths, job, { ...pending, segments: segments.slice(index + 1) });
      await removeUncommittedData(services, job);
    }
  } finally {
    unmark?.();
  }
}
