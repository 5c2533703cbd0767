/** Source side of a replication run, for both guest types. */
import { replicationFields } from '@ryokan/api/schema/cluster-options.ts';
import { parsePropertyString } from '@ryokan/api/schema/property-string.ts';
import { datacenterOption } from '../../config-store/documents/datacenter-options.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { describeGuest } from '../../guests/core/set-aside.ts';
import type { LockedGuest } from '../../guests/guest.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { parallelConnections } from '../../transfer/connection-settings.ts';
import { streamAddressOf } from '../../transfer/endpoint.ts';
import { clusterPeer, withPeerWatch } from '../../transfer/peer-watch.ts';
import {
  startTargetTask,
  type TargetTask,
  waitForTargetEndpoint,
  waitForTargetTask,
} from '../../transfer/target-task.ts';
import { isFirstRun, type ReplicationJob, type ReplicationState } from '../jobs.ts';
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
): Promise<SyncResult & Pick<ReplicationState, 'volumes' | 'uid'>> {
  const { type } = guest.driver;
  const network = networkOf(services);
  // A job that is marked for removal runs only to create the initial copy for a migration. A migration needs
  // every volume.
  const contents = await replicaContents(services, guest, job.removal !== undefined);
  const { store, settings } = services;
  const offer: ReplicaOffer = {
    vmid: guest.vmid,
    volumes: contents.volumes,
    snapshots: contents.snapshots,
    hadGuest: previous.formerNode === job.target,
    guest: describeGuest(type, guest.config.properties),
    isFirstRun: isFirstRun(previous),
    source: settings.node,
    connections: parallelConnections(),
    ...offerFieldFor(type),
    ...(network === undefined ? {} : { network }),
  };
  const result = await withPeerWatch(clusterPeer(store, job.target), task.signal, async (watch) => {
    const targetTask: TargetTask = {
      services,
      target: job.target,
      subject: { type: 'replica', id: job.id },
      task: { ...task, signal: watch.signal },
      watch,
    };
    return replicationStrategies[type].send({
      ...contents,
      services,
      guest,
      job,
      previous,
      task: targetTask.task,
      startTarget: () => startTarget(targetTask, offer),
    });
  });
  return { ...result, uid: offer.guest?.uid, volumes: contents.volumes.map(({ volid }) => volid) };
}

async function startTarget(targetTask: TargetTask, offer: ReplicaOffer): Promise<ReplicaTarget> {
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
