/**
 * Sends one HTTP request to an address that a user configured, such as a webhook or a metric server. The
 * request follows the egress policy (egress-policy.ts), has a time limit, and does not follow redirects.
 */
import {
  type ClientRequest,
  type IncomingMessage,
  type OutgoingHttpHeaders,
  request as requestHttp,
} from 'node:http';
import { request as requestHttps } from 'node:https';
import { isIP, type Socket } from 'node:net';
import { connect as connectTls, TLSSocket } from 'node:tls';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { networkMatcher, parseIp } from '@ryokan/api/ip-address.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { errorCode } from '../files.ts';
import { assertEgressAllowed, type EgressPolicy, egressConnectOptions } from './egress-policy.ts';
import { trustedAuthorities } from './trusted-authorities.ts';

export interface EgressRequest {
  readonly method: 'GET' | 'HEAD' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Buffer | undefined;
  /** The policy of the user who entered the address (`urlReach`). Store it together with the address. */
  readonly reach: EgressPolicy;
  /** URL of an HTTP proxy: the datacenter option `http_proxy`. Requests to the node itself bypass it. */
  readonly proxy?: string | undefined;
  /** Limit for the whole exchange. Defaults to 10 s. */
  readonly timeoutMs?: number | undefined;
  /** The rest of a longer response body is dropped. Defaults to 4 KiB. */
  readonly maxBodyBytes?: number | undefined;
  /** Defaults to true. */
  readonly verifyCertificates?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
}

interface PinnedRequest extends EgressRequest {
  /** SHA-256 fingerprint that the certificate of an HTTPS server must have. It replaces the usual verification. */
  readonly fingerprint?: string | undefined;
}

export interface EgressResponse {
  readonly status: number;
  readonly statusText: string;
  readonly headers: IncomingMessage['headers'];
  /** The first `maxBodyBytes` of the body. */
  readonly body: string;
}

/**
 * Resolves for every HTTP status. Rejects with RyokanError 'forbidden' if the policy blocks the address, and
 * with 'failed' otherwise. The error states only the reason, because the URL may contain a secret.
 */
export async function egressRequest(address: string, request: PinnedRequest): Promise<EgressResponse> {
  const { timeoutMs = 10_000 } = request;
  const url = URL.canParse(address) ? new URL(address) : undefined;
  if (url?.protocol !== 'http:' && url?.protocol !== 'https:') {
    throw new RyokanError(
      'failed',
      msg('network.requestInvalidUrl')`the address is not a valid HTTP or HTTPS URL`,
    );
  }
  const controller = new AbortController();
  const abort = () => controller.abort();
  const timer = setTimeout(abort, timeoutMs);
  request.signal?.addEventListener('abort', abort);
  try {
    request.signal?.throwIfAborted();
    const pin = url.protocol === 'https:' ? request.fingerprint : undefined;
    const outgoing = await openRequest(
      url,
      pin ? { ...request, verifyCertificates: false } : request,
      controller.signal,
    );
    if (pin) await verifyFingerprint(outgoing, pin);
    return await exchange(outgoing, request);
  } catch (cause) {
    if (request.signal?.aborted) throw cause;
    if (controller.signal.aborted) {
      throw new RyokanError(
        'failed',
        msg('network.requestTimeout')`the server did not respond within ${timeoutMs / 1000} s`,
      );
    }
    throw cause instanceof RyokanError
      ? cause
      : new RyokanError('failed', explainConnectionError(cause), { cause });
  } finally {
    clearTimeout(timer);
    request.signal?.removeEventListener('abort', abort);
  }
}

/** Must finish before the request is sent, so that its credentials reach only the right server. */
function verifyFingerprint(outgoing: ClientRequest, expected: string): Promise<void> {
  return new Promise((resolve, reject) => {
    outgoing.on('error', reject).once('socket', (socket) =>
      socket.once('secureConnect', () => {
        const actual = socket instanceof TLSSocket ? socket.getPeerCertificate().fingerprint256 : undefined;
        if (actual === expected.toUpperCase()) resolve();
        else
          outgoing.destroy(
            Object.assign(new Error('wrong certificate'), { code: 'CERT_FINGERPRINT_MISMATCH' }),
          );
      }),
    );
  });
}

/** Opens the request, directly or through the proxy. The caller sends it with `end` and limits its time. */
export async function openRequest(
  url: URL,
  request: EgressRequest,
  signal: AbortSignal,
): Promise<ClientRequest> {
  const { method, body = '', reach, verifyCertificates = true } = request;
  const host = url.hostname.replace(/^\[(.*)\]$/, '$1');
  const isTls = url.protocol === 'https:';
  const given = Object.entries(request.headers ?? {}).map(([name, value]) => [name.toLowerCase(), value]);
  const headers: Record<string, string> = {
    'user-agent': 'Ryokan',
    host: url.host,
    ...basicAuthorization('authorization', url),
    ...Object.fromEntries(given),
    ...(method === 'GET' && body.length === 0 ? {} : { 'content-length': String(Buffer.byteLength(body)) }),
  };
  const tls = isTls ? { secureContext: trustedAuthorities(), rejectUnauthorized: verifyCertificates } : {};
  const proxy = await proxyFor(host, request);
  if (!proxy) {
    const options = { method, headers, signal, agent: false, ...tls, ...egressConnectOptions(host, reach) };
    return clientFor(url)(url, options);
  }
  if (!isTls)
    return proxyRequest(proxy, method, `${url.origin}${url.pathname}${url.search}`, headers, signal);
  const socket = await openTunnel(proxy, `${url.hostname}:${url.port || 443}`, signal);
  const createConnection = () =>
    connectTls({ socket, host, ...(isIP(host) ? {} : { servername: host }), ...tls });
  return requestHttps(url, { method, headers, signal, createConnection });
}

/** Returns the proxy for a connection to `host`, or undefined if the connection is direct. */
export async function proxyFor(
  host: string,
  { proxy, reach }: Pick<EgressRequest, 'proxy' | 'reach'>,
): Promise<URL | undefined> {
  if (proxy === undefined || isLoopback(host)) return undefined;
  // The proxy resolves the name itself, so the policy can be checked only beforehand.
  await assertEgressAllowed(host, reach);
  if (!URL.canParse(proxy)) throw proxyError('invalid URL');
  return new URL(proxy);
}

export function proxyRequest(
  proxy: URL,
  method: string,
  path: string,
  headers: OutgoingHttpHeaders,
  signal: AbortSignal,
): ClientRequest {
  const isTls = proxy.protocol === 'https:';
  // Without `servername`, Node.js would check the certificate of the proxy against the Host header.
  const servername = isIP(proxy.hostname.replace(/^\[(.*)\]$/, '$1')) ? '' : proxy.hostname;
  return clientFor(proxy)(proxy.origin, {
    method,
    path,
    headers: { ...headers, ...basicAuthorization('proxy-authorization', proxy) },
    signal,
    agent: false,
    ...(isTls ? { secureContext: trustedAuthorities(), servername } : {}),
  });
}

export function openTunnel(proxy: URL, authority: string, signal: AbortSignal): Promise<Socket> {
  return new Promise((resolve, reject) => {
    proxyRequest(proxy, 'CONNECT', authority, { host: authority }, signal)
      .on('connect', ({ statusCode = 0 }, socket) => {
        if (statusCode === 200) return resolve(socket);
        socket.destroy();
        const text = msg('network.proxyStatus')`the HTTP proxy responded with status ${statusCode}`;
        reject(new RyokanError('failed', text));
      })
      .on('error', (error) => reject(proxyError(explainConnectionError(error))))
      .end();
  });
}

function exchange(
  outgoing: ClientRequest,
  { body, maxBodyBytes = 4096 }: EgressRequest,
): Promise<EgressResponse> {
  return new Promise<EgressResponse>((resolve, reject) => {
    outgoing.on('error', reject);
    outgoing.on('response', (response) => {
      // The status is the server's answer, even if the rest of the body never arrives.
      outgoing.off('error', reject).on('error', () => {});
      const { statusCode: status = 0, statusMessage: statusText = '', headers } = response;
      let received = Buffer.alloc(0);
      response.on('data', (chunk: Buffer) => {
        received = Buffer.concat([received, chunk]).subarray(0, maxBodyBytes);
        if (received.length === maxBodyBytes) response.destroy();
      });
      response.on('error', () => {});
      response.on('close', () => resolve({ status, statusText, headers, body: received.toString() }));
    });
    // Node.js reports a switch of protocols as neither a response nor an error.
    outgoing.on('upgrade', ({ headers }, socket) => {
      socket.destroy();
      resolve({ status: 101, statusText: 'Switching Protocols', headers, body: '' });
    });
    // With a string, Node.js would encode the headers as UTF-8 too.
    outgoing.end(typeof body === 'string' ? Buffer.from(body) : body);
  }).finally(() => outgoing.destroy());
}

const clientFor = (url: URL) => (url.protocol === 'https:' ? requestHttps : requestHttp);

const isLoopbackAddress = networkMatcher('127.0.0.0/8', '::1/128');

function isLoopback(host: string): boolean {
  const ip = parseIp(host);
  return ip === undefined ? host === 'localhost' : isLoopbackAddress(ip);
}

function basicAuthorization(header: string, { username, password }: URL): Record<string, string> {
  if (username === '' && password === '') return {};
  const pair = `${decodeURIComponent(username)}:${decodeURIComponent(password)}`;
  return { [header]: `Basic ${Buffer.from(pair).toString('base64')}` };
}

const proxyError = (reason: AnyText) =>
  new RyokanError('failed', msg('network.proxyFailed')`cannot use the HTTP proxy: ${reason}`);

export function explainConnectionError(error: unknown): AnyText {
  const code = errorCode(error);
  if (code === 'ECONNREFUSED') return msg('network.requestRefused')`the server refused the connection`;
  if (code === 'ECONNRESET' || code === 'EPIPE')
    return msg('network.requestClosed')`the server closed the connection`;
  if (code === 'ENOTFOUND' || code === 'EAI_AGAIN')
    return msg('network.requestUnknownHost')`the name of the server cannot be resolved`;
  if (/CERT|SELF_SIGNED|UNABLE_TO_(GET|VERIFY)/.test(code))
    return msg('network.requestUntrusted')`the certificate of the server could not be verified (${code})`;
  return messageOf(error) || code;
}
