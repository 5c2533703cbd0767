/** Builds the etcd connection settings that all processes on this node share through `config.db`. */
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { clusterFiles, type DataPaths } from '../host/paths.ts';
import type { Connection } from './sqlite/replica.ts';

/** Common prefix of all config keys in etcd. */
export const prefix = '/ryokan';

/**
 * Processes reuse their connection as long as these settings are unchanged, so the settings include a digest
 * of the certificates. A node that leaves and rejoins has the same endpoints, but they no longer accept its
 * old certificate.
 */
export function ownConnection(paths: DataPaths, endpoints: readonly string[]): Connection {
  const { ca, cert } = clusterFiles(paths);
  const certificates = createHash('sha256').update(readFileSync(ca)).update(readFileSync(cert));
  return { endpoints, prefix, trust: certificates.digest('base64url').slice(0, 16) };
}
