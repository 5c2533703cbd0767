/** Why a node of the cluster counts as offline, as far as the others can know. */
import { ConnectError } from '../host/net/peer-https-agent.ts';

export const offlineReasons = ['silent', 'stopped', 'stranger', 'refused'] as const;
/**
 * `silent`: no answer at all; `stopped`: the machine runs, Ryokan on it does not; `stranger`: something else answers at its
 * address; `refused`: it answers, but not to this node.
 */
export type OfflineReason = (typeof offlineReasons)[number];

export function offlineReason(error: unknown): OfflineReason {
  const cause = error instanceof ConnectError ? error.cause : error;
  const { code, message } =
    cause instanceof Error ? (cause as NodeJS.ErrnoException) : { code: '', message: '' };
  if (code === 'ECONNREFUSED') return 'stopped';
  if (/fingerprint/.test(message)) return 'stranger';
  return /^it answered/.test(message) ? 'refused' : 'silent';
}
