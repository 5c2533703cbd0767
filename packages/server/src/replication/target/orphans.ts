/**
 * Replicas whose job or guest has disappeared without a removal request, for example after a configuration restore. Such a
 * replica may be the last copy of the guest, so it is set aside.
 */
import { messageOf } from '@ryokan/api/errors.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner, hasRenamedConfig } from '../../guests/core/guest-store.ts';
import { replicationJobs } from '../jobs.ts';
import { orphanReason, setReplicaAside } from './ownership.ts';
import {
  localReplicaJobs,
  mergeIncrement,
  type Replica,
  readReplica,
  replicaLock,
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
  await locks.with(replicaLock(id), async () => {
    // Check again now that the lock is held. A migration may have reversed the job in the meantime.
    const replica = newOrphan(services, id);
    if (!replica) return;
    // The daemon has no undo log. The merge cleans up after itself, and is repeated if it is interrupted.
    await mergeIncrement(services, id, { signal: new AbortController().signal, undo() {} });
    await setReplicaAside(services, replica, orphanReason(id));
    await writeReplica(paths, id, { ...(readReplica(paths, id) ?? replica), isOrphaned: true });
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
  return hasJob && (owner || job.removal || hasRenamedConfig(store, job.vmid)) ? undefined : replica;
}
