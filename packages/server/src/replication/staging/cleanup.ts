/** Removes the staged data that no committed increment needs. */
import { rm, truncate } from 'node:fs/promises';
import { messageOf } from '@ryokan/api/errors.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { removeVolumeIfExists, volumeExists } from '../../guests/core/owned-volumes.ts';
import { type StagedVolume, StagedVolumes } from '../../storage/deletion/staged-volumes.ts';
import { replicaPaths } from '../replica-files.ts';
import { readPendingIncrement } from './pending.ts';

/** Name of the mark (`Locks.mark`) of a task that writes or merges the segments of a job. */
export const stagingMark = (job: string): string => `replica-staging-${job}`;

/** The caller must hold the replica's lock. */
export async function removeUncommittedData(services: GuestServices, job: string): Promise<void> {
  const { paths } = services;
  if (!readPendingIncrement(paths, job)) await rm(replicaPaths(paths, job).increment, { force: true });
  for (const volume of new StagedVolumes(paths).list())
    if (volume.job === job) await removeUnlessCommitted(services, volume);
}

/**
 * Cleans up after a killed worker, a power cut or a failed removal. This needs no lock, because only the task that
 * created a segment can commit it.
 */
export async function removeAbandonedSegments(services: GuestServices): Promise<void> {
  for (const volume of new StagedVolumes(services.paths).list())
    if (!services.locks.isMarked?.(stagingMark(volume.job))) await removeUnlessCommitted(services, volume);
}

/** Never rejects, so that it cannot fail a failover. The record stays for another attempt. */
async function removeUnlessCommitted(services: GuestServices, { job, volid }: StagedVolume): Promise<void> {
  const { paths, log } = services;
  try {
    if (readPendingIncrement(paths, job)?.segments?.some((segment) => segment.volid === volid)) return;
    await emptyFile(services, volid).catch(() => {});
    await removeVolumeIfExists(services, volid, 'created-by-task');
    await new StagedVolumes(paths).drop(volid);
  } catch (error) {
    log.warn({ job, volid, reason: messageOf(error) }, 'staged changes could not be removed');
  }
}

/** btrfs frees a deleted subvolume only after half a minute, and a merge needs the space at once. */
async function emptyFile(services: GuestServices, volid: string): Promise<void> {
  if (!volid.endsWith('.raw') || !(await volumeExists(services, volid))) return;
  const { driver, filename } = await services.storage.blockSource(volid);
  if (driver === 'file') await truncate(String(filename));
}
