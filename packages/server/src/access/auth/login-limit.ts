/**
 * Rate-limits password guessing. After too many failed logins for one user from one address, that pair must
 * wait. Other pairs are unaffected, so an attacker cannot lock a user out. The API kernel also delays the
 * response to every failed login.
 */
import { boundedCache } from '../../util/bounded-cache.ts';

/** Number of failures allowed per window before the pair is blocked. */
const maxFailures = 10;
const windowMs = 5 * 60_000;
/** Maximum number of user/address pairs to track. The least recently seen pair is evicted first. */
const maxPairs = 10_000;

export class LoginLimit {
  private readonly clock: () => number;
  private readonly failures = boundedCache<string, { count: number; since: number }>(maxPairs);

  constructor(clock: () => number) {
    this.clock = clock;
  }

  /** Returns the number of seconds until this pair may try again, or 0 if it is not blocked. */
  retryAfterSeconds(user: string, remote: string): number {
    const entry = this.failures.get(key(user, remote));
    if (!entry || entry.count < maxFailures) return 0;
    return Math.max(0, Math.ceil((entry.since + windowMs - this.clock()) / 1000));
  }

  recordFailure(user: string, remote: string): void {
    const now = this.clock();
    const name = key(user, remote);
    const entry = this.failures.get(name);
    if (entry && now - entry.since < windowMs) {
      entry.count++;
      return;
    }
    this.failures.set(name, { count: 1, since: now });
  }

  recordSuccess(user: string, remote: string): void {
    this.failures.delete(key(user, remote));
  }
}

const key = (user: string, remote: string): string => `${remote} ${user}`;
