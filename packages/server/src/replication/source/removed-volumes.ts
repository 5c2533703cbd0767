/**
 * Keeps a replica from standing in for a different disk. Replicas are matched by volume name, and the name of a removed
 * volume goes to the guest's next disk on that storage.
 */
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner } from '../../guests/core/guest-store.ts';
import { volumeExists } from '../../guests/core/owned-volumes.ts';
import { changeReplicationState } from '../job-state.ts';
import { replicationJobs, replicationState } from '../jobs.ts';
import { usesVolume } from '../target/promote.ts';

/** Records in the jobs of a local guest which of their volumes on `storage` the guest no longer has. */
export async function markRemovedVolumes(
  services: GuestServices,
  storage: string,
  vmid: number,
): Promise<void> {
  const { store, settings } = services;
  if (guestOwner(store, vmid)?.node !== settings.node) return;
  for (const job of replicationJobs(store).filter((job) => job.vmid === vmid)) {
    const { volumes, removedVolumes = [] } = replicationState(store, job.id);
    for (const volid of volumes) {
      if (parseVolumeId(volid).storage !== storage || removedVolumes.includes(volid)) continue;
      // If a disk that the guest still uses is missing, its replica is the way to recover it.
      if ((await volumeExists(services, volid)) || usesVolume(services, vmid)(volid)) continue;
      await changeReplicationState(store, job, (state) => ({
        ...state,
        removedVolumes: [...(state.removedVolumes ?? []), volid],
      }));
    }
  }
}
