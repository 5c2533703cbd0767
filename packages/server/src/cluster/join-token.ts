/**
 * Join tokens let a node join without a password. They are created by root on a cluster member and are valid
 * for one hour.
 */
import { createHash, randomBytes, timingSafeEqual } from 'node:crypto';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { type ConfigStore, update } from '../config-store/store.ts';

const path = 'priv/join-token.json';
const tokenLifetimeMs = 3600_000;

/** Maximum number of valid tokens. The oldest is dropped first. */
const maxTokens = 5;

interface Stored {
  readonly digest: string;
  readonly until: number;
}

const digestOf = (token: string): string => createHash('sha256').update(token).digest('hex');

function readTokens(text = '[]'): readonly Stored[] {
  const stored = JSON.parse(text) as Stored | readonly Stored[];
  // Earlier versions stored a single token instead of a list.
  const all = 'digest' in stored ? [stored] : stored;
  return all.filter(({ until }) => until > Date.now());
}

export async function makeJoinToken(store: ConfigStore): Promise<string> {
  // Use hex because a token that starts with a hyphen would be parsed as a command-line option.
  const token = randomBytes(24).toString('hex');
  const stored: Stored = { digest: digestOf(token), until: Date.now() + tokenLifetimeMs };
  await update(store, path, (text) => JSON.stringify([...readTokens(text), stored].slice(-maxTokens)));
  return token;
}

export function assertValidJoinToken(store: ConfigStore, token: string): void {
  const digest = Buffer.from(digestOf(token));
  const isValid = readTokens(store.get(path)?.text).some((entry) =>
    timingSafeEqual(Buffer.from(entry.digest), digest),
  );
  if (isValid) return;
  throw new RyokanError(
    'unauthenticated',
    msg(
      'cluster.badJoinToken',
    )`This join token is wrong or has expired. 'pvecm token' on a node of the cluster makes a new one`,
  );
}
