/** Builds the etcd connection settings that all processes on this node share through `config.db`. */
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { clusterFiles, type DataPaths } from '../host/paths.ts';
import type { Connection } from './sqlite/replica.ts';

/** Common prefix of all config keys in etcd. */
export const prefix = '/ryokan';

/**
 * Returns this node's etcd connection settings. They include a digest of the certificates, because processes
 * keep their connection until the settings change. After a node leaves and rejoins, the endpoints are the
 * same but no longer accept the node's old certificate.
 */
export function ownConnection(paths: DataPaths, endpoints: readonly string[]): Connection {
  const { ca, cert } = clusterFiles(paths);
  const certificates = createHash('sha256').update(readFileSync(ca)).update(readFileSync(cert));
  return { endpoints, prefix, trust: certificates.digest('base64url').slice(0, 16) };
}
