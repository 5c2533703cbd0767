/** What the daemon tells the heartbeat process, in a file: the one goes on when the other does not run. */
import { join } from 'node:path';
import type { DataPaths } from '../../host/paths.ts';
import type { Beat } from './keys.ts';

export interface HeartbeatSettings {
  readonly node: string;
  /** Members of etcd, the nearest first. */
  readonly endpoints: readonly string[];
  /** Another text when certificates have changed. */
  readonly connection: string;
  /** As the guard was started with. */
  readonly beat: Beat;
}

export const heartbeatSettings = (paths: DataPaths): string => join(paths.run, 'heartbeat.json');
