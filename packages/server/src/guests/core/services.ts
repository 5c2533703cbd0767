/** Services available to API handlers. `daemon/composition.ts` builds them for the daemon and for workers. */

import type { AccessControl } from '../../access/access-control.ts';
import type { Membership } from '../../cluster/membership.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import type { Logger } from '../../host/log.ts';
import type { NodeSettings } from '../../host/node-settings.ts';
import type { DataPaths } from '../../host/paths.ts';
import type { StorageManager } from '../../storage/manager.ts';
import type { ClusterLog } from '../../tasks/cluster-log.ts';
import type { Locks } from '../../tasks/locks.ts';
import type { Tasks } from '../../tasks/tasks.ts';
import type { GuestServices } from './guest-services.ts';

export interface Services {
  readonly settings: NodeSettings;
  readonly paths: DataPaths;
  readonly store: ConfigStore;
  /** Cluster membership of this node. */
  readonly membership: Membership;
  readonly access: AccessControl;
  readonly storage: StorageManager;
  readonly tasks: Tasks;
  readonly locks: Locks;
  readonly clusterLog: ClusterLog;
  readonly log: Logger;
  readonly beforeStart: GuestServices['beforeStart'];
  readonly beforeConfigRemoval: GuestServices['beforeConfigRemoval'];
}
