/**
 * Names, records and removes the sync points of replication jobs (see storage/copy/streams/snapshot-streams.ts). Each pair of
 * job and volume has an empty file in DATA/replication-bases, so that its sync points are found after the job is gone.
 */
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { parseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { volumeExists } from '../../guests/core/owned-volumes.ts';
import { driverOf } from '../../guests/core/snapshots/operations.ts';
import type { DataPaths } from '../../host/paths.ts';
import {
  type IdentifiedSnapshot,
  isSyncPoint,
  type SnapshotStreams,
} from '../../storage/copy/streams/snapshot-streams.ts';

/** Without a point in time, the name matches no snapshot. */
export const syncPointName = (job: string, moment = 'none'): string => `__sync_${job}_${moment}__`;

export const jobOfPoint = (point: string): string | undefined => /^__sync_(\d+-\d+)_/.exec(point)?.[1];
export const isPointOf = (job: string, point: string): boolean => jobOfPoint(point) === job;

export const pointRecordFolder = (paths: DataPaths): string => join(paths.root, 'replication-bases');

/** Must be called before the snapshot is created. Does nothing unless it is a sync point. */
export async function recordSyncPoint(paths: DataPaths, volid: string, snapshot: string): Promise<void> {
  const job = jobOfPoint(snapshot);
  if (job === undefined) return;
  await mkdir(pointRecordFolder(paths), { recursive: true, mode: 0o700 });
  await writeFile(join(pointRecordFolder(paths), `${job}@${encodeURIComponent(volid)}`), '');
}

export interface StreamedVolume {
  readonly streams: SnapshotStreams;
  /** Volume name within the storage. */
  readonly name: string;
  readonly snapshots: readonly IdentifiedSnapshot[];
}

/** Returns undefined if the volume does not exist, or if its driver cannot stream it. */
export async function streamedVolume(
  services: GuestServices,
  volid: string,
): Promise<StreamedVolume | undefined> {
  const { driver, name } = await driverOf(services, volid);
  const streams = driver.snapshotStreams;
  if (!streams || parseVolumeName(name).format !== 'subvol') return undefined;
  try {
    return { streams, name, snapshots: await streams.list(name) };
  } catch (error) {
    if (await volumeExists(services, volid)) throw error;
    return undefined;
  }
}

export async function removeSyncPoints(
  services: GuestServices,
  volid: string,
  shouldRemove: (point: string) => boolean,
): Promise<void> {
  const volume = await streamedVolume(services, volid);
  for (const { name } of volume?.snapshots ?? [])
    if (isSyncPoint(name) && shouldRemove(name)) await volume?.streams.removePoint(volume.name, name);
}
