/** What is known of a VM that leaves this node while it does so. */
import type { ReplicationJob } from '../../replication/jobs.ts';
import type { Arrival } from '../../transfer/target-task.ts';
import type { Offer } from '../protocol.ts';
import type { MigrationRequest } from './plan.ts';
import type { SendOptions } from './send-running.ts';

export interface MigrationOptions extends MigrationRequest, SendOptions {
  readonly encrypted: boolean;
  readonly network?: string | undefined;
  /** What the firewall knows of the guest's connections goes with it. */
  readonly withConnections: boolean;
  /** A replication job to the new node, and how its copy is brought up to date. The guest's lock is held meanwhile. */
  readonly replication?: { readonly job: ReplicationJob; update(): Promise<void> } | undefined;
}

export interface Departure extends Arrival {
  readonly vmid: number;
  readonly offer: Offer;
  readonly options: MigrationOptions;
}
