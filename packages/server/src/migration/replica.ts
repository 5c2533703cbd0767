/**
 * Uses a replica on the target node for a migration, so that only the changes must be sent.
 *
 * Some storages cannot send a local disk together with its snapshots. For such a disk, a temporary
 * replication job first creates a copy (a seed) on the target node. The job is marked for removal from the
 * start and is removed once the guest is unlocked. By then, either the guest has moved or the copy is no
 * longer needed.
 */

import { parseVolumeId, withoutBase } from '@ryokan/api/schema/volume-id.ts';
import { replicationCfg } from '../config-store/documents/replication-config.ts';
import { changeSections } from '../config-store/documents/section-document.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { assertNoOtherUser, volumeExists } from '../guests/core/owned-volumes.ts';
import type { Guest } from '../guests/guest.ts';
import { changeReplicationState } from '../replication/job-state.ts';
import { isFirstRun, type ReplicationJob, replicationJobs, replicationState } from '../replication/jobs.ts';
import { syncReplica } from '../replication/run.ts';
import { hasReplicableVolumes, replicaContents } from '../replication/source/volumes.ts';
import { catchUp } from '../transfer/catch-up.ts';
import { mapName } from './name-mapping.ts';
import type { MigrationStrategy, OutgoingMigration, ProposedMigration, TargetReplica } from './strategy.ts';

/** Returns the replica that the target node has or needs, or undefined if there is none. Changes nothing. */
export async function planReplica(
  services: GuestServices,
  strategy: MigrationStrategy,
  guest: Guest,
  target: string,
): Promise<TargetReplica | undefined> {
  const { store } = services;
  const own = replicationJobs(store).find(
    (job) => job.vmid === guest.vmid && job.target === target && !job.removal,
  );
  // A job that has never worked, or has nothing left to copy, must not block a migration that can do without it.
  const isUseful =
    own !== undefined &&
    !isFirstRun(replicationState(store, own.id)) &&
    hasReplicableVolumes(services, guest);
  if (!isUseful && !(await strategy.needsReplicationSeed(services, guest))) return undefined;
  const isSeed = own === undefined;
  const { volumes } = await replicaContents(services, guest, isSeed);
  // The volumes on this node become the replica, which later runs overwrite.
  if (!isSeed) for (const { volid } of volumes) assertNoOtherUser(services, guest.vmid, volid);
  const job = own ?? seedJob(services, guest.vmid, target);
  return { job, isSeed, volids: volumes.map(({ volid }) => volid) };
}

function seedJob({ store, settings }: GuestServices, vmid: number, target: string): ReplicationJob {
  const taken = new Set(replicationJobs(store).map(({ id }) => id));
  let number = 0;
  while (taken.has(`${vmid}-${number}`)) number++;
  return {
    id: `${vmid}-${number}`,
    vmid,
    target,
    source: settings.node,
    schedule: '*/15',
    rate: undefined,
    isDisabled: true,
    removal: 'full',
    comment: undefined,
  };
}

/**
 * Creates or updates the replica, if the migration uses one. The config must already have the `migrate` lock,
 * because the scheduler would otherwise remove a temporary job at once.
 */
export async function updateReplica({ services, guest, replica, task }: OutgoingMigration): Promise<void> {
  if (!replica) return;
  if (replica.isSeed) {
    const { id, target } = replica.job;
    const lines = Object.entries({
      target,
      source: services.settings.node,
      disable: '1',
      remove_job: 'full',
    });
    await changeSections(services.store, replicationCfg, { author: task.user }, (sections) =>
      sections.some((section) => section.id === id) ? sections : [...sections, { type: 'local', id, lines }],
    );
  }
  await syncReplica(services, guest, replica.job, task);
}

/** If a run takes longer than this, another one follows, so that little is left for the migration itself. */
const catchUpThresholdMs = 3000;

/** Updates the replica until few changes are left. */
export async function catchUpReplica(migration: OutgoingMigration): Promise<void> {
  await catchUp(catchUpThresholdMs, async () => {
    await updateReplica(migration);
    return migration.guest.isRunning();
  });
}

/**
 * Must be awaited before QEMU writes directly to a replica that has no rollback log, and that then matches no point in
 * time. If the migration fails, the job runs at once and repairs the replica.
 */
export async function invalidateReplica({ services, replica }: OutgoingMigration): Promise<void> {
  if (replica)
    await changeReplicationState(services.store, replica.job, (state) => ({
      ...state,
      lastSync: 0,
      lastTry: 0,
    }));
}

/**
 * Returns the volumes of an incoming guest in the order in which to create them. A volume that has a replica on a third
 * node gets its present `name` if that is free here, because a failover finds the replica only under this name.
 */
export async function withReplicaNames<Volume extends { readonly volid: string; readonly storage: string }>(
  services: GuestServices,
  vmid: number,
  volumes: readonly Volume[],
): Promise<(Volume & { readonly name?: string })[]> {
  const replicated = replicationJobs(services.store)
    .filter((job) => job.vmid === vmid)
    .flatMap(({ id }) => replicationState(services.store, id).volumes);
  const named: (Volume & { readonly name: string })[] = [];
  const others: Volume[] = [];
  for (const volume of volumes) {
    const volid = withoutBase(volume.volid);
    const { storage, name } = parseVolumeId(volid);
    if (storage === volume.storage && replicated.includes(volid) && !(await volumeExists(services, volid)))
      named.push({ ...volume, name: name.slice(name.lastIndexOf('/') + 1) });
    else others.push(volume);
  }
  return [...named, ...others];
}

/**
 * Returns whether the target node can use its replica in place of the volume. The volume must stay on the
 * same storage, which is always the case if a snapshot references the volume.
 */
export function hasUsableReplica(
  { request, replica }: ProposedMigration,
  { volid, inSnapshot }: { readonly volid: string; readonly inSnapshot: boolean },
): boolean {
  const { storage } = parseVolumeId(volid);
  const keepsStorage = inSnapshot || mapName(request.storages, storage) === storage;
  return keepsStorage && replica?.volids.includes(withoutBase(volid)) === true;
}
