/**
 * Replicas whose job or guest has disappeared without a removal request, for example after a configuration restore. Such a
 * replica may be the last copy of the guest, so it is kept until the user removes its volumes.
 */
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner } from '../../guests/core/guest-store.ts';
import { volumeExists } from '../../guests/core/owned-volumes.ts';
import { replicationJobs } from '../jobs.ts';
import {
  localReplicaJobs,
  type Replica,
  readReplica,
  removeReplicaMetadata,
  writeReplica,
} from './replica.ts';

/**
 * Marks replicas that have become orphaned. Otherwise a later guest or job with the same ID would mistake
 * such a replica for its own.
 */
export async function markOrphanedReplicas(services: GuestServices): Promise<void> {
  for (const id of localReplicaJobs(services.paths))
    await markIfOrphaned(services, id).catch((error: unknown) =>
      services.log.warn({ job: id, reason: messageOf(error) }, 'a replica could not be checked'),
    );
}

export async function markIfOrphaned(services: GuestServices, id: string): Promise<void> {
  const { paths, locks, log } = services;
  if (!newOrphan(services, id)) return;
  await locks.with(`replica-${id}`, async () => {
    // Check again now that the lock is held. A migration may have reversed the job in the meantime.
    const replica = newOrphan(services, id);
    if (!replica) return;
    await writeReplica(paths, id, { ...replica, isOrphaned: true });
    log.warn({ job: id, volumes: replica.volumes }, 'keeping a replica whose job or guest is missing');
  });
}

function newOrphan({ paths, store, settings: { node } }: GuestServices, id: string): Replica | undefined {
  const replica = readReplica(paths, id);
  if (!replica || replica.isOrphaned) return undefined;
  const owner = guestOwner(store, replica.vmid);
  // The replica is becoming the guest.
  if (owner?.node === node) return undefined;
  const job = replicationJobs(store).find((job) => job.id === id);
  const hasJob = job !== undefined && (job.target === node || job.source === node);
  return hasJob && (owner || job.removal) ? undefined : replica;
}

/**
 * Throws if an orphaned replica with this VMID still has volumes. Deletes the metadata of orphaned replicas
 * whose volumes the user has removed.
 */
export async function assertNoOrphan(services: GuestServices, vmid: number): Promise<void> {
  const { paths, settings } = services;
  for (const id of localReplicaJobs(paths).filter((id) => id.startsWith(`${vmid}-`))) {
    const replica = readReplica(paths, id);
    if (!replica?.isOrphaned) continue;
    for (const volid of replica.volumes)
      if (await volumeExists(services, volid))
        throw new RyokanError(
          'exists',
          msg(
            'replication.orphanExists',
          )`Volume '${volid}' on node '${settings.node}' was kept from an earlier replication job and may be the last copy of its data. If you no longer need it, remove it there with 'pvesm free'`,
        );
    await removeReplicaMetadata(paths, id);
  }
}
