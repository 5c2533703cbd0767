/**
 * Join tokens let a node join without a password. They are created by root on a cluster member and are valid
 * for one hour.
 */
import { createHash, randomBytes, timingSafeEqual } from 'node:crypto';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import { type ConfigStore, update } from '../config-store/store.ts';

const path = catalog.joinTokens.path();
const tokenLifetimeMs = 3600_000;
const maxClockDifferenceMs = 60_000;

/** Maximum number of stored tokens. They are dropped by order, because another node's clock may be wrong. */
const maxTokens = 5;

interface Stored {
  readonly digest: string;
  /** Expiry in ms since the epoch, by the clock of `node`. */
  readonly until: number;
  /** The node that created the token. */
  readonly node: string;
}

const digestOf = (token: string): string => createHash('sha256').update(token).digest('hex');

const readTokens = (text = '[]'): readonly Stored[] => catalog.joinTokens.parse(text) ?? [];

/** The upper limit keeps a clock that is behind from extending the lifetime. */
function isCurrent({ until }: Stored): boolean {
  const remainingMs = until - Date.now();
  return remainingMs > 0 && remainingMs <= tokenLifetimeMs + maxClockDifferenceMs;
}

export async function makeJoinToken(store: ConfigStore, node: string): Promise<string> {
  // Use hex because a token that starts with a hyphen would be parsed as a command-line option.
  const token = randomBytes(24).toString('hex');
  const stored: Stored = { digest: digestOf(token), until: Date.now() + tokenLifetimeMs, node };
  await update(store, path, (text) => JSON.stringify([...readTokens(text), stored].slice(-maxTokens)));
  return token;
}

export function assertValidJoinToken(store: ConfigStore, node: string, token: string): void {
  const digest = Buffer.from(digestOf(token));
  const stored = readTokens(store.get(path)?.text).find((entry) =>
    timingSafeEqual(Buffer.from(entry.digest), digest),
  );
  if (stored && isCurrent(stored)) return;
  if (stored && stored.node !== node)
    throw new RyokanError(
      'unauthenticated',
      msg`[cluster.joinTokenOfOtherNode] this join token has expired, or the clocks of nodes '${stored.node}' and '${node}' differ. Synchronize their time, or run 'pvecm token' on '${node}'`,
    );
  throw new RyokanError(
    'unauthenticated',
    msg`[cluster.badJoinToken] this join token is wrong or has expired. 'pvecm token' on a node of the cluster makes a new one`,
  );
}
