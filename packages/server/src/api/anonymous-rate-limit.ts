/**
 * Per-address rate limit for unauthenticated requests. Such requests are cheap to send but expensive to
 * handle (password hashing, queries to an identity provider). Authenticated requests are never counted or
 * refused, so logged-in users cannot be locked out. Loopback addresses are exempt, because all clients behind
 * a proxy on this node would share one limit.
 */
import { formatRange, isLoopback, networkOf, parsePeerIp, withoutZone } from '@ryokan/api/ip-address.ts';
import { boundedCache } from '../util/bounded-cache.ts';

/** Token bucket size and refill rate, in requests. */
const burst = 300;
const perSecond = 10;
/** Maximum number of tracked addresses. The least recently seen address is evicted first. */
const maxAddresses = 10_000;

interface Bucket {
  left: number;
  /** Time of the last update, in ms. */
  time: number;
}

export class AnonymousRateLimiter {
  private readonly buckets = boundedCache<string, Bucket>(maxAddresses);

  constructor(private readonly clock: () => number = Date.now) {}

  /**
   * Counts a request. Returns 0 if it is allowed, otherwise the number of seconds until the address may
   * retry.
   */
  take(address: string): number {
    const name = bucketKey(address);
    if (name === undefined) return 0;
    const now = this.clock();
    const known = this.buckets.get(name);
    const left = known ? Math.min(burst, known.left + ((now - known.time) / 1000) * perSecond) : burst;
    const isAllowed = left >= 1;
    this.buckets.set(name, { left: isAllowed ? left - 1 : left, time: now });
    return isAllowed ? 0 : Math.ceil((1 - left) / perSecond);
  }
}

/**
 * Returns the rate limit key for an address, or undefined for a local one. IPv6 addresses are grouped by /64,
 * because a single client controls the whole prefix.
 */
function bucketKey(address: string): string | undefined {
  const ip = parsePeerIp(withoutZone(address));
  // Only a caller on the Unix socket has no IP address.
  if (!ip || isLoopback(ip)) return undefined;
  return formatRange(networkOf(ip, ip.family === 4 ? 32 : 64));
}
