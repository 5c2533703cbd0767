/** The services of a node that certificates need. */
import type { ConfigStore } from '../config-store/store.ts';
import type { Logger } from '../host/log.ts';
import type { NodeSettings } from '../host/node-settings.ts';
import type { DataPaths } from '../host/paths.ts';
import type { Locks } from '../tasks/locks.ts';
import type { Tasks } from '../tasks/tasks.ts';

export interface CertificateServices {
  readonly store: ConfigStore;
  readonly paths: DataPaths;
  readonly settings: NodeSettings;
  readonly locks: Locks;
  readonly tasks: Tasks;
  readonly log: Logger;
}
