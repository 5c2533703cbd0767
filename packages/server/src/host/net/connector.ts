/**
 * The HTTP client for all servers outside the cluster. It applies the egress policy, the proxy, the certificate check
 * and the silence timeout, and follows no redirects.
 */
import {
  Agent,
  type AgentOptions,
  type ClientRequest,
  type ClientRequestArgs,
  type IncomingMessage,
  type OutgoingHttpHeaders,
  request,
} from 'node:http';
import type { OnReadOpts, Socket } from 'node:net';
import { type Duplex, Readable } from 'node:stream';
import { type DetailedPeerCertificate, type SecureContext, TLSSocket } from 'node:tls';
import { urlHost } from '@ryokan/api/host-port.ts';
import { CertificateError, verificationCode } from './connection-error.ts';
import {
  basicAuthorization,
  connectRoute,
  forwardingHeaders,
  portOf,
  proxyFor,
  proxyStatusError,
  type Route,
} from './proxy.ts';
import { hostOf, timeoutError } from './sockets.ts';
import { trustedAuthorities } from './trusted-authorities.ts';

export interface Target extends Route {
  /** Defaults to true. */
  readonly usesTls?: boolean;
  /** SHA-256 fingerprint of a certificate that is accepted besides the trusted ones, as in proxmox-backup-client. */
  readonly fingerprint?: string | undefined;
  /** Returns whether a certificate is accepted besides the trusted ones, for a pin that is not one fingerprint. */
  readonly isPinned?: (certificate: DetailedPeerCertificate) => boolean;
  /** Replaces the name of the server in the TLS handshake. */
  readonly serverName?: string;
  /** Accepts only a pinned certificate, if there is a pin. */
  readonly isPinStrict?: boolean;
  /** Replaces the certificate authorities of this host. */
  readonly authorities?: SecureContext | undefined;
  /** Accepts any certificate. */
  readonly skipVerification?: boolean | undefined;
}

export interface HttpRequest {
  readonly method: string;
  /** Must be URL-encoded, and includes the query. */
  readonly path: string;
  readonly headers?: Readonly<OutgoingHttpHeaders> | undefined;
  readonly body?: string | Buffer | Readable | undefined;
  /** Also ends the body of the response. */
  readonly signal?: AbortSignal | undefined;
  /** Fails with ETIMEDOUT if no data moves for this long. The time that the reader of the response takes does not count. */
  readonly silenceTimeoutMs?: number | undefined;
}

/** Node.js passes the options of a request to its agent, except for `signal`. */
interface ConnectOptions extends ClientRequestArgs {
  readonly connectSignal?: AbortSignal | undefined;
}

/** Keep-alive probes detect a lost server during a request that has no timeout. */
const keepAliveDelayMs = 120_000;

export class Connector extends Agent {
  /** By default, each request has its own connection. */
  constructor(
    private readonly target: Target,
    pool: AgentOptions = {},
  ) {
    super(pool);
  }

  override createConnection(
    { connectSignal }: ConnectOptions,
    done?: (error: Error | null, stream: Duplex) => void,
  ): undefined {
    this.open(connectSignal).then(
      (socket) => done?.(null, socket),
      (error: Error) => done?.(error, undefined as unknown as Duplex),
    );
  }

  /** Opens a connection outside the pool. See `net.connect` for `onread`, which a tunnel ignores. */
  async open(signal?: AbortSignal, onread?: OnReadOpts): Promise<Socket> {
    const { target } = this;
    const { usesTls = true } = target;
    const payload = usesTls && {
      secureContext: target.authorities ?? trustedAuthorities(),
      // The certificate is checked below, before anything is sent.
      rejectUnauthorized: false,
      ...(target.serverName && { servername: target.serverName }),
      ...(onread && { onread }),
    };
    const socket = await connectRoute(target, payload || 'http', signal);
    const error = usesTls && socket instanceof TLSSocket && certificateError(socket, target);
    if (!error) return socket.setNoDelay(true).setKeepAlive(true, keepAliveDelayMs);
    socket.destroy();
    throw error;
  }

  /**
   * Resolves with the head of the response, whose body the caller must read or destroy. After status 101, the caller
   * owns `response.socket`.
   */
  send({ method, path, headers, body, signal, silenceTimeoutMs }: HttpRequest): Promise<IncomingMessage> {
    const { server, port, usesTls = true } = this.target;
    const host = urlHost(hostOf(server)) + (port === (usesTls ? 443 : 80) ? '' : `:${port}`);
    // With `Expect`, Node.js would fix the request line before the route is known.
    const given = Object.entries(headers ?? {}).filter(([name]) => name.toLowerCase() !== 'expect');
    const options: ConnectOptions = {
      method,
      path,
      headers: { host, ...Object.fromEntries(given) },
      agent: this,
      signal,
      connectSignal: signal,
    };
    return new Promise((resolve, reject) => {
      const outgoing = request(options).on('error', reject);
      outgoing.once('socket', (socket) => {
        const forwarding = forwardingHeaders(socket);
        if (forwarding) outgoing.path = `http://${host}${path}`;
        for (const [name, value] of Object.entries(forwarding ?? {})) outgoing.setHeader(name, value);
        if (silenceTimeoutMs !== undefined) limitSilence(outgoing, socket, silenceTimeoutMs);
        outgoing.once('response', (response) => {
          if (forwarding && response.statusCode === 407) outgoing.destroy(proxyStatusError(407));
          else resolve(response);
        });
        if (body instanceof Readable) body.pipe(outgoing);
        // With a string, Node.js would encode the headers as UTF-8 too.
        else outgoing.end(typeof body === 'string' ? Buffer.from(body) : body);
      });
      outgoing.once('upgrade', (response, socket, head) => {
        if (head.length > 0) socket.unshift(head);
        socket.setTimeout(0);
        resolve(response);
      });
    });
  }
}

function certificateError(socket: TLSSocket, target: Target): CertificateError | undefined {
  const expected = target.fingerprint?.toLowerCase() || undefined;
  const found = socket.getPeerCertificate().fingerprint256?.toLowerCase() ?? '';
  const isTrusted = socket.authorized || target.skipVerification;
  const isPinOnly = target.isPinStrict && (expected ?? target.isPinned) !== undefined;
  if (found === expected || (isTrusted && !isPinOnly)) return undefined;
  if (found !== '' && target.isPinned?.(socket.getPeerCertificate(true))) return undefined;
  if (isPinOnly && !expected)
    return new CertificateError(
      `its certificate has the unknown fingerprint ${found}`,
      'CERT_FINGERPRINT_MISMATCH',
    );
  return expected
    ? new CertificateError(
        `its certificate has the fingerprint ${found}, expected ${expected}`,
        'CERT_FINGERPRINT_MISMATCH',
      )
    : new CertificateError(
        `its certificate is not trusted. Set its fingerprint (${found}) if it is the right one`,
        verificationCode(socket),
      );
}

function limitSilence(outgoing: ClientRequest, socket: Socket, timeoutMs: number): void {
  let response: IncomingMessage | undefined;
  const restart = () => socket.setTimeout(timeoutMs);
  const onTimeout = () => {
    if (response?.complete) return;
    if (socket.isPaused()) return void socket.once('resume', restart);
    // Data may be waiting if this process was busy, or has only just resumed reading.
    const { bytesRead } = socket;
    setImmediate(() => {
      if (socket.bytesRead === bytesRead) (response ?? outgoing).destroy(timeoutError(timeoutMs));
    });
  };
  restart().on('timeout', onTimeout);
  outgoing.once('response', (incoming) => {
    response = incoming;
  });
  outgoing.once('close', () => socket.off('timeout', onTimeout).off('resume', restart));
}

export const targetOf = (url: URL): Target => ({
  server: url.hostname,
  port: portOf(url),
  usesTls: url.protocol === 'https:',
});

/** Sends one request, with the credentials of the URL if it has any. A request to the node itself bypasses `proxy`. */
export function requestUrl(
  url: URL,
  options: Omit<HttpRequest, 'path'> & Omit<Target, 'server' | 'port' | 'usesTls'>,
): Promise<IncomingMessage> {
  const target = { ...options, ...targetOf(url), proxy: proxyFor(url.hostname, options.proxy) };
  const headers = { 'user-agent': 'Ryokan', ...basicAuthorization('authorization', url), ...options.headers };
  return new Connector(target).send({ ...options, path: url.pathname + url.search, headers });
}

/** Returns the SHA-256 fingerprint of the server's certificate, without trusting it. Sends nothing after the handshake. */
export async function presentedFingerprint(
  server: string,
  port: number,
  { signal, timeoutMs = 15_000 }: { readonly signal?: AbortSignal; readonly timeoutMs?: number } = {},
): Promise<string> {
  const socket = await connectRoute(
    { server, port, connectTimeoutMs: timeoutMs },
    { rejectUnauthorized: false },
    signal,
  );
  const fingerprint = socket instanceof TLSSocket ? socket.getPeerCertificate().fingerprint256 : '';
  socket.destroy();
  return fingerprint;
}
