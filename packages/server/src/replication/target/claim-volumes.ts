/**
 * Frees the volume names that a replication run needs. A run overwrites only its own unchanged replica. Anything else
 * under these names is set aside, or makes the run fail if its origin is unknown.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { currentIdentity } from '../../guests/core/identity.ts';
import { volumeExists } from '../../guests/core/owned-volumes.ts';
import { setAsideVolume } from '../../guests/core/set-aside.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { ReplicaOffer } from '../protocol.ts';
import { removeUncommittedData } from '../staging/cleanup.ts';
import {
  assertNotInUse,
  failoverReason,
  isOwnReplica,
  modifiedVolumes,
  orphanReason,
  setAsideReason,
  setReplicaAside,
  warnSetAside,
} from './ownership.ts';
import {
  localReplicaJobs,
  mergeIncrement,
  readReplica,
  removeReplicaMetadata,
  writeReplica,
} from './replica.ts';

type ClaimTask = Pick<TaskContext, 'signal' | 'undo' | 'warn'>;

/** Afterward, each offered volume is either missing or part of the job's replica, which matches one point in time. */
export async function claimVolumes(
  services: GuestServices,
  job: string,
  offer: ReplicaOffer,
  task: ClaimTask,
): Promise<void> {
  const { paths, storage, settings } = services;
  // An interrupted run may have filled the data folder, which the following steps write to.
  await removeUncommittedData(services, job);
  await setOtherReplicasAside(services, job, offer, task);
  const setAside = async (volid: string, reason: Text) =>
    warnSetAside(task, await setAsideVolume(services, volid, { reason, freeName: true }), reason);
  const known = readReplica(paths, job);
  for (const { volid } of offer.volumes) {
    if (!(await volumeExists(services, volid))) continue;
    assertNotInUse(services, volid);
    const { setAside: record } = await storage.info(volid);
    if (record)
      await setAside(
        volid,
        offer.hadGuest
          ? record.reason
          : msg`[replication.asideName] Older copy whose name replication job '${job}' needed`,
      );
    else if (known?.volumes.includes(volid)) continue;
    else if (offer.hadGuest) await setAside(volid, failoverReason(offer.vmid));
    // The volume may even be the guest's own disk, if both nodes see a storage that is not marked as shared.
    else
      throw new RyokanError(
        'exists',
        msg`[replication.foreignVolume] volume '${volid}' already exists on node '${settings.node}' and is no copy of this guest. Remove or rename it there`,
      );
  }
  if (!known) return;
  const modified = await modifiedVolumes(services, known);
  for (const volid of modified)
    await setAside(
      volid,
      msg`[replication.asideModified] Copy from replication job '${job}' that was modified on this node`,
    );
  // The run changes the modification times, even if it fails.
  const volumes: string[] = [];
  for (const volid of known.volumes) if (await volumeExists(services, volid)) volumes.push(volid);
  await writeReplica(paths, job, { ...known, volumes, modified: undefined });
  await mergeIncrement(services, job, task);
}

/**
 * Frees the names of replicas that the run must not update. A guest has only one job per target, so the replica of
 * another job with this VMID is a leftover. The job's own replica may have been set aside in a failover.
 */
async function setOtherReplicasAside(
  services: GuestServices,
  job: string,
  offer: ReplicaOffer,
  task: ClaimTask,
): Promise<void> {
  const { paths, store } = services;
  const claim = {
    uid: (offer.guest ?? currentIdentity(store, offer.vmid))?.uid,
    isFirstRun: offer.isFirstRun,
  };
  for (const id of localReplicaJobs(paths).filter((id) => id.startsWith(`${offer.vmid}-`))) {
    const replica = readReplica(paths, id);
    if (!replica) continue;
    const isOwn = id === job && isOwnReplica(replica, claim);
    const reason = isOwn ? await setAsideReason(services, replica) : orphanReason(id);
    if (!reason) continue;
    await mergeIncrement(services, id, task);
    for (const volid of await setReplicaAside(services, replica, reason, { freeName: true }))
      warnSetAside(task, volid, reason);
    await removeReplicaMetadata(paths, id);
  }
}
