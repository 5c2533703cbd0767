/**
 * A change that may lock the caller out is confirmed over a connection that is newer than the change: the firewall lets known
 * connections go on, so an older one says nothing about the next.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { uptime } from '../host/process/procfs.ts';
import { checkFirewall, type FirewallHost, firewallState } from './firewall/guard.ts';

/** Seconds for which a connection may wait on a busy node until it is accepted: it began that much earlier. */
const acceptDelay = 0.25;

/**
 * Loads the firewall rules if others are due, and tells whether a connection is newer than they and than `changedAt`. Times are
 * seconds since boot. Callers at the node itself have no `connectedAt`, and nothing to show.
 */
export async function isNewConnection(
  host: FirewallHost,
  connectedAt: number | undefined,
  changedAt = 0,
): Promise<boolean> {
  if (connectedAt === undefined) return true;
  await checkFirewall(host);
  const { loadedAt = 0 } = firewallState(host.paths);
  // From before the boot: the state outlives it.
  const rulesAt = loadedAt > uptime() ? 0 : loadedAt;
  return connectedAt > Math.max(rulesAt, changedAt) + acceptDelay;
}

/** Rejects with RyokanError 'state' for an older connection; the gateway closes it, and the caller tries again. */
export async function demandNewConnection(...given: Parameters<typeof isNewConnection>): Promise<void> {
  if (await isNewConnection(...given)) return;
  throw new RyokanError(
    'state',
    msg(
      'network.oldConnection',
    )`This connection is older than the change. Confirm the change over a new connection.`,
  );
}
