/**
 * Client for etcd's JSON gateway, built on Node's HTTP client
 * (docs/decisions/0002-etcd-over-json-gateway.md).
 */
import http from 'node:http';
import https from 'node:https';
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { NoQuorumError } from '../no-quorum-error.ts';
import { closedError } from '../transaction.ts';
import { grpcCode, type StreamLine, type WatchRequest, type WatchResponse } from './wire.ts';

/** TLS credentials in PEM format. */
export interface EtcdTls {
  readonly ca?: string | Buffer;
  readonly cert?: string | Buffer;
  readonly key?: string | Buffer;
}

/** An error response from etcd. */
export class EtcdError extends Error {
  /** gRPC status code. */
  readonly code: number;
  constructor(code: number, message: string) {
    super(message);
    this.name = 'EtcdError';
    this.code = code;
  }
}

/** Minimum time that a member is given to respond before the next member is tried. */
const minAttemptTimeoutMs = 1000;

/** Pause before a hedged request is sent again to a member that has failed. */
const hedgeRetryDelayMs = 250;

/** Response size limit, so that a server that is not etcd cannot exhaust memory. */
const maxResponseBytes = 256 * 1024 * 1024;

export class EtcdClient {
  readonly #endpoints: readonly URL[];
  readonly #agent: http.Agent | https.Agent;
  readonly #open = new Set<http.ClientRequest>();
  /** Index of the endpoint that responded most recently. */
  #preferred = 0;
  /** Index of the endpoint that serves the most recent watch. */
  #watched = 0;
  #closed = false;

  /**
   * `endpoints` are URLs such as `https://10.0.0.1:2379`. They must all use the same protocol, http or https.
   */
  constructor(endpoints: readonly string[], tls: EtcdTls = {}) {
    this.#endpoints = endpoints.map(endpointUrl);
    const secure = this.#endpoints[0]?.protocol === 'https:';
    if (this.#endpoints.some((url) => (url.protocol === 'https:') !== secure) || this.#endpoints.length === 0)
      throw new RyokanError(
        'parameter',
        msg`[cluster.mixedEndpoints] specify at least one etcd endpoint. Either all endpoints use http, or all use https`,
      );
    this.#agent = secure ? new https.Agent({ keepAlive: true, ...tls }) : new http.Agent({ keepAlive: true });
  }

  /**
   * Sends a request, retrying across members until it gets a response or `deadline` (ms since the epoch)
   * passes. The request must be idempotent. Rejects with EtcdError if etcd refuses it, or with RyokanError
   * 'unavailable' if the deadline passes.
   *
   * By default, a member that does not respond in time is given up. With `hedgeDelayMs`, the request is also
   * sent to the next member after that delay, and the first response wins. This keeps a cluster usable in
   * which every member is slow.
   */
  async request<Answer>(
    path: string,
    body: object,
    deadline: number,
    hedgeDelayMs?: number,
  ): Promise<Answer> {
    if (hedgeDelayMs !== undefined) return (await this.#hedged(path, body, deadline, hedgeDelayMs)) as Answer;
    let reason = 'no time left';
    for (let attempt = 0; ; attempt++) {
      if (this.#closed) throw closedError();
      const left = deadline - Date.now();
      if (left <= 0) throw unavailable(this.#endpoints, reason);
      const index = this.#preferred % this.#endpoints.length;
      try {
        const attemptTimeoutMs = Math.max(minAttemptTimeoutMs, left / this.#endpoints.length);
        return (await this.#once(index, path, body, Math.min(attemptTimeoutMs, left))) as Answer;
      } catch (error) {
        if (this.#closed) throw closedError();
        if (error instanceof EtcdError && !isTransient(error)) throw error;
        reason = messageOf(error);
        if (this.#preferred === index) this.#preferred = (index + 1) % this.#endpoints.length;
      }
      // Try each member without delay, then pause to give them time to start or elect a leader.
      if ((attempt + 1) % this.#endpoints.length === 0)
        await sleep(Math.min(100, Math.max(0, deadline - Date.now())));
    }
  }

  /**
   * Opens a watch on the member that responded most recently and passes each message to `onMessage`. Resolves
   * when `signal` aborts. Rejects if the connection closes or etcd ends the watch.
   */
  watch(
    request: WatchRequest,
    onMessage: (message: WatchResponse) => void,
    signal: AbortSignal,
  ): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#watched = this.#preferred;
      const httpRequest = this.#send(this.#watched, '/v3/watch', request, reject);
      const stop = (): void => {
        httpRequest.destroy();
        resolve();
      };
      signal.addEventListener('abort', stop, { once: true });
      httpRequest.once('close', () => signal.removeEventListener('abort', stop));
      httpRequest.on('response', (response) => {
        response.on('error', reject);
        response.on('close', () => reject(new Error('etcd closed the watch')));
        readLines(response, (line) => {
          try {
            onMessage(watchMessage(line));
          } catch (error) {
            reject(error);
            httpRequest.destroy();
          }
        });
      });
    });
  }

  /**
   * Pings the member that serves the watch. Rejects if that member does not respond in time. The ping does
   * not need quorum.
   */
  async ping<Answer>(path: string, body: object, milliseconds: number): Promise<Answer> {
    return (await this.#once(this.#watched, path, body, milliseconds)) as Answer;
  }

  /** Switches to the next member for subsequent requests. */
  avoidMember(): void {
    this.#preferred = (this.#preferred + 1) % this.#endpoints.length;
  }

  close(): void {
    this.#closed = true;
    for (const request of this.#open) request.destroy(closedError());
    this.#agent.destroy();
  }

  /** Keeps at most one attempt open per member. A member that fails is tried again after a pause. */
  async #hedged(path: string, body: object, deadline: number, delayMs: number): Promise<unknown> {
    const done = new AbortController();
    const { signal } = done;
    const pause = (ms: number) =>
      sleep(Math.max(0, Math.min(ms, deadline - Date.now())), undefined, { signal });
    let reason = 'no time left';
    const ask = async (index: number, turn: Promise<unknown>, onFailure: () => void): Promise<unknown> => {
      for (await turn; Date.now() < deadline; await pause(hedgeRetryDelayMs)) {
        if (this.#closed) throw closedError();
        try {
          const answer = await this.#once(index, path, body, deadline - Date.now(), signal);
          this.#preferred = index;
          return answer;
        } catch (error) {
          if (error instanceof EtcdError && !isTransient(error)) throw error;
          reason = messageOf(error);
          onFailure();
        }
      }
      throw unavailable(this.#endpoints, reason);
    };
    let turn: Promise<unknown> = Promise.resolve();
    const attempts = this.#endpoints.map((_url, offset) => {
      const own = turn;
      let onFailure = (): void => {};
      const failure = new Promise<void>((resolve) => {
        onFailure = resolve;
      });
      turn = own.then(() => Promise.race([pause(delayMs), failure]));
      return ask((this.#preferred + offset) % this.#endpoints.length, own, onFailure);
    });
    // Nothing waits for the turn after the last member.
    turn.catch(() => {});
    return Promise.race(attempts).finally(() => done.abort());
  }

  #once(
    index: number,
    path: string,
    body: object,
    milliseconds: number,
    signal?: AbortSignal,
  ): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const request = this.#send(index, path, body, reject);
      const timer = setTimeout(() => request.destroy(new Error('no answer in time')), milliseconds);
      const cancel = (): void => void request.destroy();
      signal?.addEventListener('abort', cancel, { once: true });
      request.once('close', () => {
        clearTimeout(timer);
        signal?.removeEventListener('abort', cancel);
      });
      request.on('response', (response) => {
        // Leave the connection open for the next request.
        signal?.removeEventListener('abort', cancel);
        readAll(response)
          .then((text) => parseResponse(response.statusCode ?? 0, text))
          .then(resolve, reject);
      });
    });
  }

  #send(index: number, path: string, body: object, onError: (error: Error) => void): http.ClientRequest {
    const endpoint = this.#endpoints[index] as URL;
    const text = JSON.stringify(body);
    const request = (endpoint.protocol === 'https:' ? https : http).request(new URL(path, endpoint), {
      method: 'POST',
      agent: this.#agent,
      headers: {
        'content-type': 'application/json',
        'content-length': Buffer.byteLength(text),
        // With this header, a member that has no leader fails immediately instead of waiting for seconds.
        ...(isLocal(body) ? {} : { 'grpc-metadata-hasleader': 'true' }),
      },
    });
    this.#open.add(request);
    request.once('close', () => this.#open.delete(request));
    request.on('error', (error) =>
      onError(new Error(`${endpoint.origin}: ${error.message}`, { cause: error })),
    );
    request.end(text);
    return request;
  }
}

function endpointUrl(text: string): URL {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url?.protocol !== 'http:' && url?.protocol !== 'https:')
    throw new RyokanError(
      'parameter',
      msg`[cluster.badEndpoint] '${text}' is not a valid etcd endpoint. Example: https://10.0.0.1:2379`,
    );
  return url;
}

function isLocal(body: object): boolean {
  return 'serializable' in body && body.serializable === true;
}

const transientCodes: readonly number[] = [
  grpcCode.canceled,
  grpcCode.deadlineExceeded,
  grpcCode.unavailable,
];
/**
 * etcd has no distinct code for these errors (`togRPCError` in its source). They occur during a change of leader,
 * on a member that is stopping or is still a learner, and while a slow disk delays the committed writes.
 */
const transientMessage =
  /raft proposal dropped|raft: stopped|too many requests|not supported for learner|context (?:canceled|deadline exceeded)|request cancelled/;

/** Returns true for transient errors, such as no leader or a member that is starting or slow. */
function isTransient(error: EtcdError): boolean {
  return transientCodes.includes(error.code) || transientMessage.test(error.message);
}

function unavailable(endpoints: readonly URL[], reason: string): RyokanError {
  return new NoQuorumError(
    'unavailable',
    msg`[cluster.noQuorum] the configuration store of the cluster does not respond or has no quorum (${reason}). Check that a majority of the cluster nodes is online`,
    { context: { endpoints: endpoints.map((url) => url.origin).join(' ') } },
  );
}

function readAll(response: http.IncomingMessage): Promise<string> {
  return new Promise((resolve, reject) => {
    let text = '';
    response.setEncoding('utf8');
    response.on('data', (chunk: string) => {
      text += chunk;
      if (text.length > maxResponseBytes)
        response.destroy(new EtcdError(grpcCode.resourceExhausted, 'the answer is too large'));
    });
    response.on('end', () => resolve(text));
    response.on('error', reject);
    response.on('close', () => reject(new Error('the answer was cut off')));
  });
}

function readLines(response: http.IncomingMessage, onLine: (line: string) => void): void {
  // Collect the pieces and join them once, because a long line arrives in hundreds of chunks.
  let pieces: string[] = [];
  response.setEncoding('utf8');
  response.on('data', (chunk: string) => {
    const lines = chunk.split('\n');
    const rest = lines.pop() ?? '';
    for (const line of lines) {
      onLine(pieces.join('') + line);
      pieces = [];
    }
    if (rest) pieces.push(rest);
  });
}

/** Parses a response body. Throws EtcdError for an error response. */
function parseResponse(status: number, text: string): unknown {
  let body: unknown;
  try {
    body = JSON.parse(text);
  } catch (cause) {
    // A proxy or another service on that port may respond with HTML.
    throw new Error(`the answer is not etcd's (HTTP status ${status})`, { cause });
  }
  if (status === 200) return body;
  const error = body as { readonly code?: number; readonly error?: string; readonly message?: string };
  throw new EtcdError(error.code ?? 0, error.error ?? error.message ?? `HTTP status ${status}`);
}

function watchMessage(line: string): WatchResponse {
  const { result, error } = JSON.parse(line) as StreamLine;
  if (error) throw new EtcdError(error.grpc_code ?? 0, error.message ?? 'the watch failed');
  if (!result) throw new Error('a watch answer has neither result nor error');
  return result;
}
