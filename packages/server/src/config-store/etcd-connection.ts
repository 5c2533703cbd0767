/** How the processes of this node reach the cluster's etcd, as `config.db` keeps it for all of them. */
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { clusterFiles } from '../cluster/pki/cluster-certificates.ts';
import type { DataPaths } from '../host/paths.ts';
import type { Connection } from './sqlite/replica.ts';

/** Starts all keys in etcd. */
export const prefix = '/ryokan';

/**
 * A process keeps its connection for as long as this stays the same. So it names the certificates too: a node that has left and joined
 * again finds the same members, which do not accept what it showed before.
 */
export function ownConnection(paths: DataPaths, endpoints: readonly string[]): Connection {
  const { ca, cert } = clusterFiles(paths);
  const certificates = createHash('sha256').update(readFileSync(ca)).update(readFileSync(cert));
  return { endpoints, prefix, trust: certificates.digest('base64url').slice(0, 16) };
}
