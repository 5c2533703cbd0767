/** Builds the metadata about a request and its connection that the gateway sends to the daemon. */
import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import type { RequestHead } from '../api/request.ts';
import { uptime } from '../host/process/procfs.ts';

/** Returns the SHA-256 fingerprint of the client certificate. Only other nodes present one. */
const certificateOf = (socket: Socket): string | undefined =>
  socket instanceof TLSSocket ? socket.getPeerCertificate().fingerprint256 : undefined;

/**
 * Start time of each connection in seconds since boot. Keyed by client address and port, because a TLS socket
 * does not expose its underlying socket.
 */
const connections = new Map<string, number>();

const clientOf = ({ remoteAddress, remotePort }: Socket): string => `${remoteAddress} ${remotePort}`;

/**
 * Records when a connection was opened. Must be called before the TLS handshake, because firewall rules may
 * change before the handshake completes.
 */
export function recordConnectionStart(socket: Socket): void {
  const client = clientOf(socket);
  connections.set(client, uptime());
  socket.once('close', () => connections.delete(client));
}

/** Extracts the request metadata that the daemon needs. */
export function requestHeadOf(request: IncomingMessage): RequestHead {
  const { headers } = request;
  return {
    method: request.method ?? 'GET',
    url: request.url ?? '/',
    cookie: headers.cookie,
    authorization: headers.authorization,
    csrf: headers.csrfpreventiontoken as string | undefined,
    contentType: headers['content-type'],
    idempotencyKey: headers['idempotency-key'] as string | undefined,
    prefer: headers.prefer as string | undefined,
    sessionIn: headers['ryokan-session'] as string | undefined,
    pass: headers['ryokan-pass'] as string | undefined,
    certificate: certificateOf(request.socket),
    remote: request.socket.remoteAddress ?? '',
    confirms: headers['ryokan-confirms'] === '1',
    connectedAt: connections.get(clientOf(request.socket)) ?? 0,
    host: headers.host,
    agent: headers['user-agent'],
  };
}
