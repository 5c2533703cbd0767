/** The state that the steps of one manager round share. */
import type { Configuration } from '../configuration.ts';
import type { ManagerEnv } from '../env.ts';
import type { EffectiveRules } from '../placement/effective-rules.ts';
import type { Placement } from '../placement/placement.ts';
import type { Usage } from '../placement/usage.ts';
import type { ManagerMemory, ManagerOptions } from './manager-state.ts';
import type { NodeTable } from './node-table.ts';
import type { OutageGrace } from './outage-grace.ts';
import type { ServiceTable } from './service-table.ts';

/** State shared by all steps of a round. */
export interface RoundView {
  readonly env: ManagerEnv;
  readonly configuration: Configuration;
  readonly rules: EffectiveRules;
  readonly services: ServiceTable;
  readonly nodes: NodeTable;
  readonly placement: Placement;
  readonly usage: Usage;
  readonly memory: ManagerMemory;
  readonly options: ManagerOptions;
  readonly grace: OutageGrace;
}
