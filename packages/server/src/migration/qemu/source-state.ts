/** Source-side state of a VM migration. */
import type { ReplicationJob } from '../../replication/jobs.ts';
import type { TargetTask } from '../../transfer/target-task.ts';
import type { Offer } from './offer.ts';
import type { MigrationRequest } from './plan.ts';
import type { SendOptions } from './send-running.ts';

export interface MigrationOptions extends MigrationRequest, SendOptions {
  readonly encrypted: boolean;
  readonly network?: string | undefined;
  /** Also transfer the guest's conntrack entries. */
  readonly withConnections: boolean;
  /**
   * Replication job to the target node, and a function that updates the replica. `update` is called with the
   * guest lock held.
   */
  readonly replication?: { readonly job: ReplicationJob; update(): Promise<void> } | undefined;
}

export interface SourceState extends TargetTask {
  readonly vmid: number;
  readonly offer: Offer;
  readonly options: MigrationOptions;
}
