/** HTTPS requests to ESXi or vCenter. Redirects are not followed, so the session cookie reaches no other server. */

import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { isIPv6 } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { retryWhile } from '../../util/wait-until.ts';
import { CertificateError, hostOf, TlsAgent, type TlsServer } from '../datastore/tls-agent.ts';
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
  private readonly agent: TlsAgent;

  constructor(private readonly target: TlsServer) {
    this.agent = new TlsAgent(target, { keepAlive: true, timeout: 5000 });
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

  /** Time that the consumer takes between two chunks does not count as silence of the server. */
  async *body(response: IncomingMessage, signal?: AbortSignal): AsyncGenerator<Buffer> {
    let isWaiting = true;
    const timer = setTimeout(() => isWaiting && response.destroy(new Error('ETIMEDOUT')), silenceTimeoutMs);
    try {
      for await (const chunk of response) {
        isWaiting = false;
        yield chunk as Buffer;
        isWaiting = true;
        timer.refresh();
      }
    } catch (error) {
      signal?.throwIfAborted();
      throw this.connectionError(error);
    } finally {
      clearTimeout(timer);
    }
  }

  /** See `downloadInBulk`. */
  async *bulk(options: Omit<BulkRequest, 'silenceTimeoutMs'>): AsyncGenerator<Buffer, boolean> {
    const { server, port } = this.target;
    const name = isIPv6(server) ? `[${server}]` : server;
    const headers = { host: port === 443 ? name : `${name}:${port}`, ...options.headers };
    try {
      return yield* downloadInBulk(this.agent, { ...options, headers, silenceTimeoutMs });
    } catch (error) {
      options.signal?.throwIfAborted();
      throw this.connectionError(error);
    }
  }

  private sendOnce({ body, ...options }: HttpRequest): Promise<IncomingMessage> {
    const { server, port } = this.target;
    const outgoing = request({ ...options, host: hostOf(server), port, agent: this.agent });
    const timer = setTimeout(() => outgoing.destroy(new Error('ETIMEDOUT')), silenceTimeoutMs);
    return new Promise<IncomingMessage>((resolve, reject) => {
      outgoing.on('error', reject).on('response', (response) => {
        if (response.statusCode !== 503) return resolve(response);
        response.destroy();
        reject(new OverloadError('HTTP 503'));
      });
      outgoing.end(body);
    }).finally(() => clearTimeout(timer));
  }

  private connectionError(cause: unknown): RyokanError {
    return new RyokanError(
      cause instanceof CertificateError ? 'failed' : 'unavailable',
      msg(
        'vmware.connection',
      )`The connection to the VMware server '${this.target.server}' failed: ${textOf(cause)}`,
      { cause },
    );
  }
}

/** Returns the SHA-256 fingerprint of the server's certificate, without trusting it or sending credentials. */
export async function presentedFingerprint(
  server: string,
  port: number,
  signal: AbortSignal,
): Promise<string> {
  const transport = new Transport({ server, port, skipVerification: true });
  const response = await transport.send({ method: 'GET', path: '/sdk/vimServiceVersions.xml', signal });
  const { fingerprint256 } = (response.socket as TLSSocket).getPeerCertificate();
  response.destroy();
  return fingerprint256;
}
