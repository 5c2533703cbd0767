/**
 * Removes freed volumes from the replica records. A record identifies its volumes only by name, so it would otherwise
 * claim the next volume with that name, and promotion would overwrite that volume or delete its snapshots.
 */
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { volumeExists } from '../../guests/core/owned-volumes.ts';
import { localReplicaJobs, readReplica, removeReplicaMetadata, writeReplica } from './replica.ts';

/**
 * Updates the replicas of `vmid`, and deletes a record that has no volumes left. `mergeIncrement` skips the data of a
 * volume that has left the record. Rejects and keeps the record if a volume cannot be checked.
 */
export async function forgetMissingReplicaVolumes(
  services: GuestServices,
  storage: string,
  vmid: number,
): Promise<void> {
  const { paths, locks } = services;
  // A replication run creates and removes volumes while it holds `replica-JOB`, so this needs a lock of its own.
  for (const job of localReplicaJobs(paths).filter((id) => id.startsWith(`${vmid}-`)))
    await locks.with(`replica-volumes-${job}`, async () => {
      const missing: string[] = [];
      for (const volid of readReplica(paths, job)?.volumes ?? [])
        if (parseVolumeId(volid).storage === storage && !(await volumeExists(services, volid)))
          missing.push(volid);
      // Read the record again, because the storage may have been slow.
      const replica = readReplica(paths, job);
      if (!replica || missing.length === 0) return;
      const volumes = replica.volumes.filter((volid) => !missing.includes(volid));
      if (volumes.length === 0) await removeReplicaMetadata(paths, job);
      else await writeReplica(paths, job, { ...replica, volumes });
    });
}
