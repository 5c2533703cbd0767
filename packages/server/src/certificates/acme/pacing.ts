/** Follows the Retry-After headers of an ACME server (RFC 8555, sections 6.6 and 7.5.1). */
import { setTimeout as sleep } from 'node:timers/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { EgressResponse } from '../../host/net/egress-request.ts';
import { retryAfterMs } from '../../host/net/retry-after.ts';
import { parseJsonObject } from './directory.ts';

/** A task fails rather than wait longer for a busy server, and polls an order at least this often. */
const maxWaitMs = 120_000;
const maxRetries = 3;
/** The longest rate limits of Let's Encrypt last a week. */
export const maxRetryAfterMs = 7 * 86_400_000;

export class RetryLaterError extends RyokanError {
  /** `retryAt` is in ms since the epoch. */
  constructor(
    readonly retryAt: number,
    detail: string,
  ) {
    super(
      'failed',
      msg`[certificate.retryLater] the ACME server asks to try again after ${new Date(retryAt).toISOString()}: ${detail}`,
    );
  }
}

/** Paces the requests of one task. */
export class Pacing {
  private readonly notBefore = new Map<string, number>();
  private retries = 0;

  constructor(private readonly signal: AbortSignal) {}

  async send(url: string, request: () => Promise<EgressResponse>): Promise<EgressResponse> {
    const waitMs = (this.notBefore.get(url) ?? 0) - performance.now();
    if (waitMs > 0) await sleep(waitMs, undefined, { signal: this.signal });
    const response = await request();
    const delayMs = Math.min(retryAfterMs(response.headers['retry-after']), maxRetryAfterMs);
    const { status, detail = response.statusText } = parseJsonObject(response.body) ?? {};
    const isBusy = delayMs > 0 && (response.status === 429 || response.status === 503);
    if (isBusy || status === 'pending' || status === 'processing')
      this.notBefore.set(url, performance.now() + Math.min(delayMs, maxWaitMs));
    if (!isBusy) return response;
    if (delayMs > maxWaitMs || ++this.retries > maxRetries)
      throw new RetryLaterError(Date.now() + delayMs, String(detail).slice(0, 500));
    // If the server has consumed the nonce, it responds with badNonce, and the library signs the request again.
    return this.send(url, request);
  }
}
