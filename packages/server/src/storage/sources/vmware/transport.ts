/** HTTPS requests to ESXi or vCenter. Redirects are not followed, so the session cookie reaches no other server. */

import type { IncomingMessage } from 'node:http';
import { isIPv6 } from 'node:net';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { CertificateError } from '../../../host/net/connection-error.ts';
import { Connector, type Target } from '../../../host/net/connector.ts';
import { retryWhile } from '../../../util/wait-until.ts';
import { type BulkRequest, downloadInBulk } from './bulk-download.ts';

export interface HttpRequest {
  readonly method: 'GET' | 'HEAD' | 'POST';
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
  readonly signal?: AbortSignal | undefined;
}

/** How long the server may be silent or overloaded. */
export const silenceTimeoutMs = 120_000;
/** ESXi responds with 503 to clients that send many requests at once. */
export const maxConcurrentRequests = 4;

class OverloadError extends Error {}

export class Transport {
  private readonly connector: Connector;

  constructor(private readonly target: Target) {
    this.connector = new Connector(target, { keepAlive: true, timeout: 5000 });
  }

  /** The caller must pass the response to `body` or destroy it. */
  async send(options: HttpRequest): Promise<IncomingMessage> {
    const { signal } = options;
    const waits = { intervalMs: 500, maxIntervalMs: 30_000, timeoutMs: silenceTimeoutMs, signal };
    try {
      return await retryWhile(
        (error) => error instanceof OverloadError,
        () => this.sendOnce(options),
        waits,
      );
    } catch (error) {
      signal?.throwIfAborted();
      throw this.connectionError(error);
    }
  }

  async *body(response: IncomingMessage, signal?: AbortSignal): AsyncGenerator<Buffer> {
    try {
      yield* response as AsyncIterable<Buffer>;
    } catch (error) {
      signal?.throwIfAborted();
      throw this.connectionError(error);
    }
  }

  /** See `downloadInBulk`. */
  async *bulk(options: Omit<BulkRequest, 'silenceTimeoutMs'>): AsyncGenerator<Buffer, boolean> {
    const { server, port } = this.target;
    const name = isIPv6(server) ? `[${server}]` : server;
    const headers = { host: port === 443 ? name : `${name}:${port}`, ...options.headers };
    try {
      return yield* downloadInBulk(this.connector, { ...options, headers, silenceTimeoutMs });
    } catch (error) {
      options.signal?.throwIfAborted();
      throw this.connectionError(error);
    }
  }

  private async sendOnce(options: HttpRequest): Promise<IncomingMessage> {
    const response = await this.connector.send({ ...options, silenceTimeoutMs });
    if (response.statusCode !== 503) return response;
    response.destroy();
    throw new OverloadError('HTTP 503');
  }

  private connectionError(cause: unknown): RyokanError {
    return vmwareConnectionError(this.target.server, cause);
  }
}

export const vmwareConnectionError = (server: string, cause: unknown): RyokanError =>
  new RyokanError(
    cause instanceof CertificateError ? 'failed' : 'unavailable',
    msg`[vmware.connection] the connection to the VMware server '${server}' failed: ${textOf(cause)}`,
    { cause },
  );
