/** The inputs from which a join is planned. */
import type { ConfigStore } from '../../config-store/store.ts';

export type Documents = Pick<ConfigStore, 'get' | 'list'>;

export interface PlanParts {
  readonly node: string;
  readonly own: Documents;
  readonly cluster: Documents;
  readonly isRunning: (vmid: number) => boolean;
}
