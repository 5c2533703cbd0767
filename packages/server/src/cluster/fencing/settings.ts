/**
 * Settings that the daemon passes to the heartbeat process. They are stored in a file because heartbeats must
 * continue while the daemon is down.
 */
import { join } from 'node:path';
import type { DataPaths } from '../../host/paths.ts';
import type { Beat } from './keys.ts';

export interface HeartbeatSettings {
  readonly node: string;
  /** etcd endpoints, nearest first. Empty if the node has left its cluster. */
  readonly endpoints: readonly string[];
  /** A string that changes whenever the certificates change. */
  readonly connection: string;
  /** The timeouts that the guard was started with. */
  readonly beat: Beat;
}

export const heartbeatSettings = (paths: DataPaths): string => join(paths.run, 'heartbeat.json');
