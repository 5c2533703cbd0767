/** Removes the sync points that no job needs. They would otherwise keep the space of all data that changes later. */
import { existsSync } from 'node:fs';
import { readdir, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner } from '../../guests/core/guest-store.ts';
import { replicationJobs, replicationState } from '../jobs.ts';
import { readReplica } from '../target/replica.ts';
import { isPointOf, pointRecordFolder, removeSyncPoints } from './sync-points.ts';

/** A storage that is offline does not hold back the others. Rejects with the first error at the end. */
export async function removeUnusedSyncPoints(services: GuestServices): Promise<void> {
  const folder = pointRecordFolder(services.paths);
  if (!existsSync(folder)) return;
  const errors: unknown[] = [];
  for (const file of await readdir(folder)) {
    try {
      const [job = '', volid = ''] = file.split('@').map(decodeURIComponent);
      const { mtimeMs } = await stat(join(folder, file));
      const isUnused = () => !isNeeded(services, job, volid, mtimeMs);
      if (!isUnused()) continue;
      await removeSyncPoints(services, volid, (point) => isPointOf(job, point) && isUnused());
      if (isUnused()) await rm(join(folder, file));
    } catch (error) {
      errors.push(error);
    }
  }
  if (errors.length > 0) throw errors[0];
}

function isNeeded(
  { store, paths, settings }: GuestServices,
  id: string,
  volid: string,
  recordedMs: number,
): boolean {
  // The sync point is the checkpoint of an interrupted run.
  if (readReplica(paths, id)?.trees === 'syncing') return true;
  const job = replicationJobs(store).find((candidate) => candidate.id === id);
  if (!job) return false;
  if (guestOwner(store, job.vmid)?.node !== settings.node) return true;
  // A later run has omitted a volume that was detached or excluded.
  const { volumes, lastSync } = replicationState(store, id);
  return volumes.includes(volid) || lastSync * 1000 <= recordedMs;
}
