/** Classifies why a cluster node is offline, as far as its peers can tell. */
import { ConnectError } from '../host/net/peer-https-agent.ts';

export const offlineReasons = ['silent', 'stopped', 'stranger', 'refused', 'clock'] as const;
/**
 * Possible reasons:
 * - `silent`: there is no response.
 * - `stopped`: the host is up, but Ryokan is not running.
 * - `stranger`: a server with a different certificate responds at the node's address.
 * - `refused`: the node responds but rejects this node's request.
 * - `clock`: the node rejects this node's request because their clocks differ.
 */
export type OfflineReason = (typeof offlineReasons)[number];

export function offlineReason(error: unknown): OfflineReason {
  const cause = error instanceof ConnectError ? error.cause : error;
  const { code, message } =
    cause instanceof Error ? (cause as NodeJS.ErrnoException) : { code: '', message: '' };
  if (code === 'ECONNREFUSED') return 'stopped';
  if (/fingerprint/.test(message)) return 'stranger';
  if (/^it answered .*clocks of nodes/.test(message)) return 'clock';
  return /^it answered/.test(message) ? 'refused' : 'silent';
}
