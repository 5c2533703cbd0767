/** Opens TLS connections to a backup server, an S3 service or ESXi, directly or through an HTTP proxy. */
import { request } from 'node:http';
import { Agent, type AgentOptions } from 'node:https';
import { isIP, type OnReadOpts } from 'node:net';
import type { Duplex } from 'node:stream';
import { connect, type SecureContext, type TLSSocket } from 'node:tls';
import { trustedAuthorities } from '../../host/net/trusted-authorities.ts';

export interface TlsServer {
  readonly server: string;
  readonly port: number;
  /** SHA-256 fingerprint of the server certificate. If omitted, the certificate must be trusted by this host. */
  readonly fingerprint?: string | undefined;
  /** Accepts any certificate. */
  readonly skipVerification?: boolean | undefined;
  /** URL of an HTTP proxy. */
  readonly proxy?: string | undefined;
}

const connectTimeoutMs = 10_000;
const keepAliveDelayMs = 120_000;

/** The certificate is neither trusted nor has the configured fingerprint. Retrying does not help. */
export class CertificateError extends Error {}

/** Removes the brackets around an IPv6 address. */
export const hostOf = (server: string): string => server.replace(/^\[|\]$/g, '');

export class TlsAgent extends Agent {
  private trusted: SecureContext | undefined;

  constructor(
    private readonly target: TlsServer,
    options: AgentOptions,
  ) {
    super(options);
  }

  override createConnection(
    _options: unknown,
    done?: (error: Error | null, stream: Duplex) => void,
  ): undefined {
    this.open().then(
      (socket) => done?.(null, socket),
      (error: Error) => done?.(error, undefined as unknown as Duplex),
    );
  }

  /** Opens a connection outside the pool. See `net.connect` for `onread`. */
  async open(onread?: OnReadOpts): Promise<TLSSocket> {
    const { server, port, fingerprint, proxy } = this.target;
    const host = hostOf(server);
    this.trusted ??= trustedAuthorities();
    const socket = connect({
      host,
      port,
      secureContext: this.trusted,
      // The certificate is checked below, before anything is sent.
      rejectUnauthorized: false,
      ...(onread && { onread }),
      ...(isIP(host) ? {} : { servername: host }),
      ...(proxy === undefined ? {} : { socket: await openTunnel(proxy, host, port) }),
    });
    const timer = setTimeout(() => socket.destroy(timeoutError()), connectTimeoutMs);
    await new Promise((resolve, reject) => {
      socket.once('error', reject).once('secureConnect', resolve);
    }).finally(() => clearTimeout(timer));
    // Accept a certificate that is trusted by this host or that matches the configured fingerprint. The
    // official Proxmox Backup client uses the same rule.
    const found = socket.getPeerCertificate().fingerprint256?.toLowerCase() ?? '';
    if (!this.target.skipVerification && !socket.authorized && found !== fingerprint?.toLowerCase()) {
      socket.destroy();
      throw new CertificateError(
        fingerprint === undefined
          ? `its certificate is not trusted. Set its fingerprint (${found}) if it is the right one`
          : `its certificate has the fingerprint ${found}, expected ${fingerprint.toLowerCase()}`,
      );
    }
    // Keep-alive probes detect a lost server during a request that has no timeout.
    return socket.setNoDelay(true).setKeepAlive(true, keepAliveDelayMs);
  }
}

const timeoutError = () => new Error(`no answer within ${connectTimeoutMs / 1000} s`);

function openTunnel(proxy: string, host: string, port: number): Promise<Duplex> {
  const path = `${isIP(host) === 6 ? `[${host}]` : host}:${port}`;
  const outgoing = request(proxy, { method: 'CONNECT', path, headers: { host: path }, agent: false });
  const timer = setTimeout(() => outgoing.destroy(timeoutError()), connectTimeoutMs);
  return new Promise<Duplex>((resolve, reject) => {
    outgoing.on('connect', ({ statusCode }, socket) => {
      if (statusCode === 200) return resolve(socket);
      socket.destroy();
      reject(new Error(`the proxy ${proxy} answered ${statusCode}`));
    });
    outgoing.on('error', reject).end();
  }).finally(() => clearTimeout(timer));
}
