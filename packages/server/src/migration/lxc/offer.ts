/** Messages exchanged by the two nodes of a container migration. */
import type { MovingTree } from './plan.ts';

/** Sent by the source node. */
export interface ContainerOffer {
  readonly source: string;
  /** Digest of the locked config. The target node waits until it sees this version. */
  readonly digest: string;
  readonly volumes: readonly MovingTree[];
  /** True if the container is running and must be restarted on the target. */
  readonly restart: boolean;
  /** CIDR of the migration network. */
  readonly network?: string;
  /** ID of a replication job to the target node. The replica is brought up to date before the handover. */
  readonly replication?: string;
}
