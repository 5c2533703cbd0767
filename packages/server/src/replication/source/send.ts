/** Source side of a replication run, for both guest types. */
import { replicationFields } from '@ryokan/api/schema/cluster-options.ts';
import { parsePropertyString } from '@ryokan/api/schema/property-string.ts';
import { datacenterOption } from '../../config-store/documents/datacenter-options.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import type { LockedGuest } from '../../guests/guest.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { streamAddressOf } from '../../transfer/endpoint.ts';
import {
  startTargetTask,
  type TargetTask,
  waitForTargetEndpoint,
  waitForTargetTask,
} from '../../transfer/target-task.ts';
import type { ReplicationJob, ReplicationState } from '../jobs.ts';
import { offerFieldFor, type ReplicaOffer } from '../protocol.ts';
import { replicationStrategies } from '../strategies.ts';
import type { ReplicaTarget, SyncResult } from '../strategy.ts';
import { replicaContents } from './volumes.ts';

/** Brings the replica on the job's target node up to date. `previous` is the state after the last run. */
export async function sendReplica(
  services: GuestServices,
  guest: LockedGuest,
  job: ReplicationJob,
  previous: ReplicationState,
  task: TaskContext,
): Promise<SyncResult & Pick<ReplicationState, 'volumes'>> {
  const { type } = guest.driver;
  const network = networkOf(services);
  // A job that is marked for removal runs only to create the initial copy for a migration. A migration needs
  // every volume.
  const contents = await replicaContents(services, guest, job.removal !== undefined);
  const offer: ReplicaOffer = {
    vmid: guest.vmid,
    volumes: contents.volumes,
    snapshots: contents.snapshots,
    hadGuest: previous.formerNode === job.target,
    ...offerFieldFor(type),
    ...(network === undefined ? {} : { network }),
  };
  const result = await replicationStrategies[type].send({
    ...contents,
    services,
    guest,
    job,
    previous,
    task,
    startTarget: () => startTarget(services, job, offer, task),
  });
  return { ...result, volumes: contents.volumes.map(({ volid }) => volid) };
}

async function startTarget(
  services: GuestServices,
  { id, target }: ReplicationJob,
  offer: ReplicaOffer,
  task: TaskContext,
): Promise<ReplicaTarget> {
  const targetTask: TargetTask = {
    services,
    target,
    path: `/nodes/${target}/replication/${id}/arrival`,
    task,
  };
  const upid = await startTargetTask(targetTask, offer);
  return {
    address: streamAddressOf(await waitForTargetEndpoint(targetTask, upid)),
    waitForTask: () => waitForTargetTask(targetTask, upid),
  };
}

function networkOf({ store }: GuestServices): string | undefined {
  const text = datacenterOption(store, 'replication') ?? datacenterOption(store, 'migration');
  return text === undefined ? undefined : parsePropertyString(replicationFields, text).network;
}
