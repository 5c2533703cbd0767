/**
 * Implements the `Idempotency-Key` header, following the IETF draft "The Idempotency-Key HTTP Header Field".
 * A POST that is repeated with the same key runs only once, and each retry receives the first response. Keys
 * are scoped to the caller and expire after a day. A failed call releases its key, so that it can be retried.
 */
import { createHash } from 'node:crypto';
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import type { Method } from '@ryokan/api/method.ts';
import { msg } from '@ryokan/api/text.ts';
import type { IdempotencyStore } from '../tasks/idempotency-store.ts';
import { boundedCache } from '../util/bounded-cache.ts';
import { type HttpReply, jsonType } from './reply.ts';

const keyTtlSeconds = 24 * 3600;
/**
 * Maximum number of responses cached in memory, across all users. An evicted call is still recorded as
 * completed in the database.
 */
const maxCachedResponses = 2000;
/** Larger responses are not cached. No POST method of the API returns this much. */
const maxResponseBytes = 64 * 1024;

interface CachedResponse {
  readonly fingerprint: string;
  readonly until: number;
  readonly reply: Promise<HttpReply>;
}

/**
 * Matches a response that contains only null or a UPID, and optionally the assigned VMID. Such a response has
 * no secrets and is safe to persist.
 */
const persistableResponse = /^\{"data":(null|"UPID:[^"]{1,200}")(,"assigned":\{"\w{1,20}":\d{1,10}\})?\}$/;

export interface KeyedCall {
  readonly key: string;
  readonly user: string;
  readonly method: Method;
  readonly raw: Readonly<Record<string, unknown>>;
  /** Response format. The same request in another format counts as a different call. */
  readonly format: string;
}

export class IdempotentCalls {
  readonly #remembered = boundedCache<string, CachedResponse>(maxCachedResponses);

  constructor(
    private readonly kept: IdempotencyStore,
    private readonly now: () => number = () => Math.floor(Date.now() / 1000),
  ) {}

  /**
   * Runs `act`, or replays its earlier response for the same key. Rejects with any error that `act` throws.
   */
  async run(call: KeyedCall, act: () => Promise<HttpReply>): Promise<HttpReply> {
    const key = hashOf(validKey(call.key));
    const id = `${call.user}\n${key}`;
    const fingerprint = hashOf(
      JSON.stringify([call.method.id, call.format, Object.entries(call.raw).sort(byName)]),
    );
    const present = this.#remembered.get(id);
    if (present && present.until > this.now()) {
      assertSameRequest(present.fingerprint, fingerprint);
      return present.reply;
    }
    const oldest = this.now() - keyTtlSeconds;
    const stored = this.kept.find(call.user, key, oldest);
    if (stored) {
      assertSameRequest(stored.fingerprint, fingerprint);
      return storedReply(stored.state, stored.body);
    }
    this.kept.begin(call.user, key, fingerprint, this.now(), oldest);
    const reply = this.#first(call.user, key, act);
    this.#remembered.set(id, { fingerprint, until: this.now() + keyTtlSeconds, reply });
    try {
      const { body } = await reply;
      if (body.length > maxResponseBytes) this.#remembered.delete(id);
    } catch (error) {
      this.#remembered.delete(id);
      throw error;
    }
    return reply;
  }

  async #first(user: string, key: string, act: () => Promise<HttpReply>): Promise<HttpReply> {
    let reply: HttpReply;
    try {
      reply = await act();
    } catch (error) {
      this.kept.forget(user, key);
      throw error;
    }
    const text = reply.body.length > 500 ? '' : reply.body.toString('utf8');
    this.kept.complete(user, key, persistableResponse.test(text) ? text : undefined);
    return reply;
  }
}

function storedReply(state: 'begun' | 'answered', body: string | undefined): HttpReply {
  if (body !== undefined)
    return { status: 200, reason: 'OK', contentType: jsonType, body: Buffer.from(body) };
  throw new RyokanError(
    'conflict',
    state === 'begun'
      ? msg`[api.interruptedCall] the server was stopped during the first call with this Idempotency-Key. Check whether the change was made; if not, repeat the call with a new key`
      : msg`[api.answerNotKept] the first call with this Idempotency-Key succeeded, but its response is no longer stored. Check its result`,
  );
}

function assertSameRequest(first: string, now: string): void {
  if (first === now) return;
  throw new RyokanError(
    'parameter',
    msg`[api.otherCall] this Idempotency-Key was used for a different call. Repeat a call with the same path and parameters, and use a new key for a new call`,
  );
}

function validKey(key: string): string {
  if (/^[\x21-\x7e]{1,255}$/.test(key)) return key;
  throw new ParameterError(
    {},
    msg`[api.invalidKey] Idempotency-Key must consist of 1 to 255 printable ASCII characters without spaces`,
  );
}

const byName = ([a]: [string, unknown], [b]: [string, unknown]): number => (a < b ? -1 : a > b ? 1 : 0);

const hashOf = (text: string): string => createHash('sha256').update(text).digest('hex');
