/** Each user gets ten single-use recovery keys of 64 random bits each. Only their HMACs are stored. */
import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import type { RecoveryKeys } from './tfa-config.ts';

const keyCount = 10;

/**
 * Returns the plaintext `keys`, which are shown once, and the `recovery` record to store. `now` is in seconds
 * since the epoch.
 */
export function makeRecoveryKeys(now: number): { keys: string[]; recovery: RecoveryKeys } {
  const secret = randomBytes(8).toString('hex');
  const keys = Array.from(
    { length: keyCount },
    () => randomBytes(8).toString('hex').match(/.{4}/g)?.join('-') ?? '',
  );
  return { keys, recovery: { secret, entries: keys.map((key) => hashOf(secret, key)), created: now } };
}

/** Consumes a recovery key. Returns false if it does not match any unused key. */
export function useRecoveryKey(recovery: RecoveryKeys, key: string): boolean {
  const wanted = Buffer.from(hashOf(recovery.secret, key.trim().toLowerCase()));
  const at = recovery.entries.findIndex((entry) => {
    const known = Buffer.from(entry ?? '');
    return known.length === wanted.length && timingSafeEqual(known, wanted);
  });
  if (at < 0) return false;
  recovery.entries[at] = null;
  return true;
}

/** Returns the indexes of the unused keys. */
export function remainingKeys(recovery: RecoveryKeys): number[] {
  return recovery.entries.flatMap((entry, index) => (entry === null ? [] : [index]));
}

const hashOf = (secret: string, key: string): string =>
  createHmac('sha256', secret).update(key).digest('hex');
