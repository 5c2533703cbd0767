/** The part of replication that depends on the guest type. It is implemented in qemu/ and lxc/. */

import type { ConfigProperties } from '../guests/core/config/config-file.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import type { LockedGuest } from '../guests/guest.ts';
import type { StreamAddress } from '../storage/copy/streams/node-stream.ts';
import type { TaskContext } from '../tasks/task.ts';
import type { ReplicaSnapshot } from '../transfer/increment/format.ts';
import type { ReplicationJob, ReplicationState } from './jobs.ts';
import type { ReplicaOffer, ReplicaVolume } from './protocol.ts';
import type { Replica } from './target/replica.ts';

export interface ReplicationStrategy {
  /** Returns the volumes in the current config or in a snapshot section, on any storage. */
  volumesIn(properties: ConfigProperties): ConfiguredVolume[];
  /** Brings the replica up to date. */
  send(outgoing: OutgoingReplica): Promise<SyncResult>;
  /** Fills the replica's volumes, which already exist. The caller holds the replica's lock. */
  receive(incoming: IncomingReplica): Promise<void>;
}

export interface ConfiguredVolume {
  readonly key: string;
  readonly volid: string;
  /** False if the volume has `replicate=0`. */
  readonly isWanted: boolean;
  /** True if the guest writes to the volume while it is running. */
  readonly isWritable: boolean;
}

/** The volumes and snapshots of a guest that a replica contains. */
export interface ReplicaContents {
  readonly volumes: readonly ReplicaVolume[];
  /** The members of `volumes` that the guest writes to. They must be read at one point in time. */
  readonly writable: readonly ReplicaVolume[];
  readonly snapshots: readonly ReplicaSnapshot[];
}

/** One replication run on the source node. */
export interface OutgoingReplica extends ReplicaContents {
  readonly services: GuestServices;
  readonly guest: LockedGuest;
  readonly job: ReplicationJob;
  /** State after the previous run. */
  readonly previous: ReplicationState;
  readonly task: TaskContext;
  /** Starts the receiving task on the target node and resolves once it is listening. */
  startTarget(): Promise<ReplicaTarget>;
}

export interface ReplicaTarget {
  readonly address: StreamAddress;
  /** Waits for the target's task to finish. Rejects if that task has failed. */
  waitForTask(): Promise<void>;
}

export type SyncResult = Pick<ReplicationState, 'lastSync' | 'unchanged' | 'moment' | 'fullStreams'>;

/** One replication run on the target node. */
export interface IncomingReplica {
  readonly services: GuestServices;
  /** ID of the replication job. */
  readonly job: string;
  readonly offer: ReplicaOffer;
  readonly replica: Replica;
  /** Keys of the volumes that were created for this run. */
  readonly fresh: readonly string[];
  readonly task: TaskContext;
}
