/** Lets the target node correct the state of a job whose replica has lost volumes, so that HA does not rely on it. */
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner } from '../../guests/core/guest-store.ts';
import { volumeExists } from '../../guests/core/owned-volumes.ts';
import { changeReplicationState } from '../job-state.ts';
import { type ReplicationJob, replicationState } from '../jobs.ts';
import { isOwnReplica } from './ownership.ts';
import { isReplicaVolumeComplete, readReplica } from './replica.ts';

/** Makes the job due if its state lists a volume that is not here. Rejects and changes nothing if a check fails. */
export async function reportLostVolumes(services: GuestServices, job: ReplicationJob): Promise<void> {
  const { store, paths, settings } = services;
  // Read the state first. The source writes it only after the replica is complete.
  const state = replicationState(store, job.id);
  if (state.lastSync === 0) return;
  const replica = readReplica(paths, job.id);
  const volumes: string[] = [];
  if (replica && isOwnReplica(replica, { uid: state.uid, isFirstRun: false }))
    for (const volid of state.volumes)
      if (isReplicaVolumeComplete(replica, volid) && (await volumeExists(services, volid)))
        volumes.push(volid);
  if (volumes.length === state.volumes.length) return;
  await changeReplicationState(store, job, (present) =>
    present.lastSync === state.lastSync && guestOwner(store, job.vmid)?.node !== settings.node
      ? { ...present, volumes, lastSync: volumes.length === 0 ? 0 : present.lastSync, lastTry: 0 }
      : undefined,
  );
}
