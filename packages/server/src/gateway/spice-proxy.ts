/**
 * Proxy for SPICE viewers. A viewer sends CONNECT with a ticket as the host name, and the daemon validates
 * the ticket. The viewer then starts TLS inside the tunnel. The gateway terminates TLS with the node's
 * certificate and forwards the bytes to QEMU's socket through the daemon's relay.
 */
import type { IncomingMessage } from 'node:http';
import { connect, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { createSecureContext, TLSSocket } from 'node:tls';
import { recordUnexpected } from '../host/unexpected-errors.ts';
import type { DaemonLink, ReplyHead } from './daemon-link.ts';
import { requestHeadOf } from './request-head.ts';

export interface SpiceProxyContext {
  readonly link: DaemonLink;
  readonly relaySocket: string;
  /** Returns the node's current identity, which changes when it is renewed. */
  readonly identity: () => { readonly cert: string; readonly key: string };
}

/** Idle time in ms before TCP keep-alive starts probing for a dead viewer. */
const keepAliveDelayMs = 30_000;
/** TLS handshake timeout in ms. */
const handshakeTimeoutMs = 10_000;

export function spiceProxy(
  context: SpiceProxyContext,
): (request: IncomingMessage, socket: Duplex, head: Buffer) => void {
  return (request, socket, head) => {
    socket.on('error', () => socket.destroy());
    const openTunnel = ({ head: reply }: { readonly head: ReplyHead }): void => {
      if (socket.destroyed) return;
      if (reply.relay === undefined) {
        socket.end(
          `HTTP/1.1 ${reply.status} ${reply.reason}\r\nContent-Length: 0\r\nConnection: close\r\n\r\n`,
        );
        return;
      }
      (socket as Socket).setKeepAlive(true, keepAliveDelayMs);
      socket.write('HTTP/1.1 200 OK\r\n\r\n');
      if (head.length > 0) socket.unshift(head);
      const { cert, key } = context.identity();
      const secureContext = createSecureContext({ cert, key, minVersion: 'TLSv1.2' });
      const viewer = new TLSSocket(socket as Socket, { isServer: true, secureContext });
      const timer = setTimeout(() => viewer.destroy(), handshakeTimeoutMs);
      viewer.once('secure', () => clearTimeout(timer));
      viewer.once('close', () => clearTimeout(timer));
      connectToDisplay(viewer, context.relaySocket, reply.relay);
    };
    context.link
      .request(requestHeadOf(request), Buffer.alloc(0))
      .then(openTunnel)
      .catch((error: unknown) => {
        recordUnexpected(error, 'a SPICE connection');
        socket.destroy();
      });
  };
}

/** Pipes the viewer to the relay socket in both directions and destroys both sockets when either closes. */
function connectToDisplay(viewer: TLSSocket, relaySocket: string, token: string): void {
  const display = connect(relaySocket);
  display.write(`${token}\n`);
  for (const [socket, other] of [
    [viewer, display],
    [display, viewer],
  ] as const) {
    socket.on('error', () => socket.destroy());
    socket.on('close', () => other.destroy());
  }
  viewer.pipe(display);
  display.pipe(viewer);
}
