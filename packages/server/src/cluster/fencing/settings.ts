/**
 * Settings that the daemon passes to the heartbeat process. They are stored in a file because heartbeats must
 * continue while the daemon is down.
 */
import { join } from 'node:path';
import type { DataPaths } from '../../host/paths.ts';
import type { Beat } from './keys.ts';

export interface HeartbeatRules {
  /** The timeouts to announce. */
  readonly beat: Beat;
  /** The voters of etcd. Undefined on a node that has left its cluster, which turns off pings and the grace. */
  readonly voters?: readonly string[] | undefined;
}

export interface HeartbeatSettings extends HeartbeatRules {
  readonly node: string;
  /** etcd endpoints, nearest first. Empty if the node has left its cluster. */
  readonly endpoints: readonly string[];
  /** A string that changes whenever the certificates change. */
  readonly connection: string;
  /** The addresses of all nodes, `link0` first. */
  readonly addresses?: Readonly<Record<string, readonly string[]>>;
}

export const heartbeatSettings = (paths: DataPaths): string => join(paths.run, 'heartbeat.json');
