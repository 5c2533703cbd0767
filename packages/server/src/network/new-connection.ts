/**
 * Some changes could lock the caller out. This module checks that the confirmation of such a change uses a
 * connection that was opened after the change. The firewall accepts established connections, so an older
 * connection does not prove that new connections work.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { uptime } from '../host/process/procfs.ts';
import { checkFirewall, firewallState } from './firewall/guard.ts';
import type { FirewallHost } from './firewall/node-facts.ts';

/**
 * Time that a connection may wait in the accept queue of a busy node. A connection can therefore be older
 * than its timestamp by this much.
 */
const acceptDelaySeconds = 0.25;

/**
 * Loads any pending firewall rules, then returns true if the connection is newer than both the rules and
 * `changedAt`. Times are in seconds since boot. Local callers have no `connectedAt` and always pass.
 */
export async function isNewConnection(
  host: FirewallHost,
  connectedAt: number | undefined,
  changedAt = 0,
): Promise<boolean> {
  if (connectedAt === undefined) return true;
  await checkFirewall(host);
  const { loadedAt = 0 } = firewallState(host.paths);
  // The state file survives reboots, so a timestamp in the future is from an earlier boot.
  const rulesAt = loadedAt > uptime() ? 0 : loadedAt;
  return connectedAt > Math.max(rulesAt, changedAt) + acceptDelaySeconds;
}

/**
 * Rejects with RyokanError 'state' if the connection predates the change. The gateway then closes it, and the
 * caller retries on a new one.
 */
export async function assertNewConnection(...args: Parameters<typeof isNewConnection>): Promise<void> {
  if (await isNewConnection(...args)) return;
  throw new RyokanError(
    'state',
    msg`[network.oldConnection] this connection is older than the change. Confirm the change over a new connection`,
  );
}
