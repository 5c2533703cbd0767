/** Cleans up the source node after the target node has taken over the guest. */

import { textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { reportConsequences } from '../config-store/dry-run.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import type { StoredGuest } from '../guests/core/guest-store.ts';
import { removeVolumeIfExists, withoutForeignReferences } from '../guests/core/owned-volumes.ts';
import { heldConsequences } from '../guests/core/trash/held-consequences.ts';
import { reportHeldImage, trashHeldImage } from '../guests/core/trash/held-image.ts';
import { setJobSource } from '../replication/job-state.ts';
import { recordModificationTimes } from '../replication/target/ownership.ts';
import { becomeReplica } from '../replication/target/replica.ts';
import type { TaskContext } from '../tasks/task.ts';
import { waitUntil } from '../util/wait-until.ts';
import type { SourceVolumesUndo } from './left-volumes.ts';
import type { OutgoingMigration, PlannedVolume } from './strategy.ts';

interface SourceVolumes {
  /** Volumes that were copied to the target node. */
  readonly copied: readonly string[];
  /** Volumes whose replicas the guest uses on the target node. */
  readonly replicated: readonly string[];
  /** ID of the replication point at which the guest changed nodes. */
  readonly moment: string;
}

/** Returns the volumes that this node removes after the migration. The others become the replica. */
export const departingVolumes = (
  { replica }: Pick<OutgoingMigration, 'replica'>,
  { copied, replicated }: Omit<SourceVolumes, 'moment'>,
): readonly string[] => (replica?.isSeed ? [...copied, ...replicated] : copied);

/** Dry-run counterpart of `releaseSource`. It names only what the target does not get: the states in the trash. */
export async function reportRelease(
  services: GuestServices,
  replica: OutgoingMigration['replica'],
  volumes: readonly PlannedVolume[],
): Promise<void> {
  const copied = volumes.flatMap(({ volid, isReplica }) => (isReplica ? [] : [volid]));
  const replicated = volumes.flatMap(({ volid, isReplica }) => (isReplica ? [volid] : []));
  const departing = departingVolumes({ replica }, { copied, replicated });
  for (const volid of departing) await reportHeldImage(services, volid);
  // The next replication deletes the snapshots that the guest does not have.
  const staying = replicated.filter((volid) => !departing.includes(volid));
  reportConsequences(heldConsequences(services, staying));
}

/**
 * Commits the migration and removes the local volumes. If a replication job continues, the job's volumes are
 * kept and become the replica. `origin` is the locked guest as it was stored on this node.
 */
export async function releaseSource(
  { services, guest, replica, target, task }: OutgoingMigration,
  origin: StoredGuest,
  { copied, replicated, moment }: SourceVolumes,
  undo: Pick<SourceVolumesUndo, 'keepOnly'>,
): Promise<void> {
  await waitForConfigHandover(services, origin);
  undo.keepOnly();
  try {
    if (replica && !replica.isSeed) {
      await becomeReplica(services, replica.job, moment, { file: origin.file, volids: replicated });
      await recordModificationTimes(services, replica.job.id, guest.driver.type);
    }
    await setJobSource(services.store, origin.vmid, target);
  } finally {
    // The target has confirmed its copies.
    const sources = departingVolumes({ replica }, { copied, replicated });
    await removeSourceVolumes(services, withoutForeignReferences(services, origin.vmid, sources, task), task);
  }
}

async function removeSourceVolumes(
  services: GuestServices,
  volids: readonly string[],
  task: Pick<TaskContext, 'log' | 'warn'>,
): Promise<void> {
  for (const volid of volids) {
    try {
      if (await trashHeldImage(services, volid, (line) => task.log(line))) continue;
      await removeVolumeIfExists(services, volid, 'own-copy');
      task.log(msg`[migration.removed] removed '${volid}'`);
    } catch (error) {
      task.warn(
        msg`[migration.notRemoved] '${volid}' is no longer used, but could not be removed: ${textOf(error)}`,
      );
    }
  }
}

/**
 * Waits until the local config store reflects the takeover. The store update can arrive later than the
 * completion of the target's task.
 */
export async function waitForConfigHandover(
  { store }: GuestServices,
  { path, revision }: StoredGuest,
): Promise<void> {
  await waitUntil(() => store.get(path)?.revision !== revision, { intervalMs: 20, timeoutMs: 20_000 });
}
