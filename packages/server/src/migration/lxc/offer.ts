/** What the two nodes of a container's migration tell each other. */
import type { MovingTree } from './plan.ts';

/** From the node that has the container. */
export interface ContainerOffer {
  readonly source: string;
  /** Digest of the locked configuration: the new node waits until it has that. */
  readonly digest: string;
  readonly volumes: readonly MovingTree[];
  /** The container runs, and shall do so again. */
  readonly restart: boolean;
  /** CIDR of the network to use. */
  readonly network?: string;
  /** A replication job whose copy the new node has, up to date by then. */
  readonly replication?: string;
}
