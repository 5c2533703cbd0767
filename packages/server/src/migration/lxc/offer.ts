/** The offer with which the source node starts a container migration. */

import type { MigrationOffer } from '../strategy.ts';
import type { MovingTree } from './plan.ts';

export interface ContainerOffer extends MigrationOffer {
  readonly volumes: readonly MovingTree[];
  /** True if the container is running and must be restarted on the target. */
  readonly restart: boolean;
  /** True if the restart policy was about to start the container. */
  readonly awaitsRestart?: boolean;
  /** ID of a replication job to the target node. The replica is brought up to date before the handover. */
  readonly replication?: string;
}
