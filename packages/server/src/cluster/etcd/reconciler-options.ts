/** Dependencies of the etcd reconciler and its parts. */
import type { NodeStore } from '../../config-store/config-store.ts';
import type { Logger } from '../../host/log.ts';
import type { NodeSettings } from '../../host/node-settings.ts';
import type { DataPaths } from '../../host/paths.ts';

export interface EtcdReconcilerOptions {
  readonly store: NodeStore;
  readonly paths: DataPaths;
  readonly settings: Pick<NodeSettings, 'node' | 'listen' | 'port'>;
  readonly log: Logger;
}
