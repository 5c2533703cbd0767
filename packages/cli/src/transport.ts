/**
 * API client of the CLI. `Transport` is an interface so that a TLS connection to another host can be added
 * next to the Unix socket.
 */

import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import { loginHeader } from '@ryokan/api/method.ts';
import { readServerEvents, type ServerEvent } from '@ryokan/api/server-events.ts';
import type { ParamValues } from './arguments.ts';
import { ApiError, LocalError } from './errors.ts';
import type { Verb } from './manifest.ts';

/** Envelope of an API response. */
export interface Envelope {
  readonly data: unknown;
  readonly total?: number;
  /** Warnings of a change that runs without a task. */
  readonly warnings?: readonly string[];
  /** Settings that were saved but cannot work. */
  readonly notes?: readonly string[];
}

export interface CallOptions {
  readonly signal?: AbortSignal;
  readonly headers?: Readonly<Record<string, string>>;
}

export interface Transport {
  /**
   * Calls `path` below /api2/json. The path must be percent-encoded and have no query string. Throws
   * `ApiError` for an error response, and `LocalError` if the daemon is unreachable.
   */
  call(verb: Verb, path: string, params: ParamValues, options?: CallOptions): Promise<Envelope>;
  /**
   * Yields server-sent events until the server closes the stream or `signal` aborts. Throws the same errors
   * as `call`.
   */
  events(path: string, params: ParamValues, signal: AbortSignal): AsyncIterable<ServerEvent>;
  /** Opens a WebSocket method as a byte stream. Throws the same errors as `call`. */
  stream(path: string, params: ParamValues): Promise<Duplex>;
}

interface Outgoing {
  readonly headers: Readonly<Record<string, string | number>>;
  readonly body?: string;
  readonly signal?: AbortSignal;
}

/** Plain HTTP over the daemon's Unix socket. Any caller that can open the socket is treated as root@pam. */
export class UnixTransport implements Transport {
  private readonly socketPath: string;
  private readonly headers: Readonly<Record<string, string>>;
  /** `sessionStart` is the start time of the current remote login session, if there is one. */
  constructor(socketPath: string, sessionStart?: number) {
    this.socketPath = socketPath;
    this.headers = {
      Host: 'localhost',
      ...(sessionStart === undefined ? {} : { [loginHeader]: String(sessionStart) }),
    };
  }

  async call(verb: Verb, path: string, params: ParamValues, options: CallOptions = {}): Promise<Envelope> {
    const fields = encodeFields(params);
    const inQuery = verb === 'GET' || verb === 'DELETE';
    const headers = options.headers ?? {};
    const signal = options.signal ? { signal: options.signal } : {};
    const response =
      inQuery || fields === ''
        ? await this.open(verb, fields === '' ? path : `${path}?${fields}`, { headers, ...signal })
        : await this.open(verb, path, {
            headers: {
              ...headers,
              'Content-Type': 'application/x-www-form-urlencoded; charset=UTF-8',
              'Content-Length': Buffer.byteLength(fields),
            },
            body: fields,
            ...signal,
          });
    return readEnvelope(response);
  }

  async *events(path: string, params: ParamValues, signal: AbortSignal): AsyncIterable<ServerEvent> {
    const fields = encodeFields(params);
    const response = await this.open('GET', fields === '' ? path : `${path}?${fields}`, {
      headers: { Accept: 'text/event-stream' },
      signal,
    });
    if (response.statusCode !== 200) await readEnvelope(response);
    try {
      yield* readServerEvents(response);
    } catch (error) {
      if (!signal.aborted) throw new LocalError('the connection to the node broke', { cause: error });
    }
  }

  async stream(path: string, params: ParamValues): Promise<Duplex> {
    const fields = encodeFields(params);
    const response = await this.open('GET', fields === '' ? path : `${path}?${fields}`, {
      headers: { Connection: 'Upgrade', Upgrade: 'stream' },
    });
    if (response.statusCode === 101) return response.socket;
    await readEnvelope(response);
    throw new LocalError('the node did not open a stream for this command');
  }

  private async open(verb: Verb, path: string, outgoing: Outgoing): Promise<IncomingMessage> {
    // Imported lazily, because help and command name completion do not need HTTP.
    const { request } = await import('node:http');
    const { connect } = await import('node:net');
    return new Promise((resolve, reject) => {
      const outbound = request(
        {
          // An HTTP agent would spend 5 ms on compiling its pattern for IPv6 addresses.
          createConnection: () => connect(this.socketPath),
          method: verb,
          path: `/api2/json${path}`,
          headers: { ...this.headers, Accept: 'application/json', ...outgoing.headers },
          ...(outgoing.signal ? { signal: outgoing.signal } : {}),
        },
        resolve,
      );
      outbound.on('upgrade', (response, socket, first) => {
        if (first.length > 0) socket.unshift(first);
        resolve(response);
      });
      outbound.on('error', (error: NodeJS.ErrnoException) => reject(connectionError(error, this.socketPath)));
      outbound.end(outgoing.body);
    });
  }
}

/** Encodes parameters as form fields. An array becomes a repeated key. */
export function encodeFields(params: ParamValues): string {
  const fields = new URLSearchParams();
  for (const [name, value] of Object.entries(params)) {
    for (const item of Array.isArray(value) ? value : [value]) fields.append(name, item);
  }
  return fields.toString();
}

function connectionError(error: NodeJS.ErrnoException, socketPath: string): Error {
  switch (error.code) {
    case 'ENOENT':
    case 'ECONNREFUSED':
      return new LocalError(
        `the node is not running: nothing answers at ${socketPath}. Start it with 'ryokan up', or name its folder with --data`,
        { cause: error },
      );
    case 'EACCES':
    case 'EPERM':
      return new LocalError(`only root may use ${socketPath}: run this with sudo`, { cause: error });
    case 'ECONNRESET':
    case 'EPIPE':
      return new LocalError('the node closed the connection before it had answered', { cause: error });
    default:
      return error.name === 'AbortError'
        ? error
        : new LocalError(`${socketPath}: ${error.message}`, { cause: error });
  }
}

async function readEnvelope(response: IncomingMessage): Promise<Envelope> {
  const status = response.statusCode ?? 0;
  const text = await readText(response);
  if (status === 200 && response.headers['content-type']?.startsWith('text/plain')) return { data: text };
  const body = parseEnvelope(text);
  if (status >= 200 && status < 300 && body) return { ...body, data: body.data ?? null };
  const message = body?.message?.trimEnd() || response.statusMessage || `HTTP status ${status}`;
  throw new ApiError(status, message, body?.errors ?? {});
}

interface RawEnvelope {
  readonly data?: unknown;
  readonly total?: number;
  readonly message?: string;
  readonly errors?: Readonly<Record<string, string>>;
}

function parseEnvelope(text: string): RawEnvelope | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === 'object' && value !== null ? value : undefined;
  } catch {
    // The body is empty (as with a 401) or plain text. The caller falls back to the status line.
    return undefined;
  }
}

async function readText(response: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = [];
  try {
    for await (const chunk of response) chunks.push(chunk as Buffer);
  } catch (error) {
    throw new LocalError('the node closed the connection in the middle of its answer', { cause: error });
  }
  return Buffer.concat(chunks).toString('utf8');
}
