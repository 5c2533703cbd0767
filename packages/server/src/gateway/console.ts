/**
 * Handles console WebSockets. Once the daemon has validated the ticket, bytes are relayed between the browser
 * and a new connection to the daemon's relay socket, which leads to QEMU's VNC socket, a serial socket or a
 * shell.
 */
import type { IncomingMessage } from 'node:http';
import { connect } from 'node:net';
import type { Duplex } from 'node:stream';
import { type WebSocket, WebSocketServer } from 'ws';
import { every } from '../host/every.ts';
import { recordUnexpected } from '../host/unexpected-errors.ts';
import type { DaemonLink } from './daemon-link.ts';
import type { NodeRelay } from './node-relay.ts';
import { requestHeadOf } from './request-head.ts';

export interface ConsoleContext {
  readonly link: DaemonLink;
  readonly relaySocket: string;
  readonly nodes: NodeRelay;
}

/** WebSocket ping interval in ms. A dead connection is detected within two intervals. */
const pingIntervalMs = 30_000;

/** The source is paused when more than this many bytes are buffered for a slow browser. */
const highWaterBytes = 1024 * 1024;

export function consoleUpgrades(
  context: ConsoleContext,
): (request: IncomingMessage, socket: Duplex, head: Buffer) => void {
  const server = new WebSocketServer({
    noServer: true,
    maxPayload: 128 * 1024,
    perMessageDeflate: false,
    handleProtocols: (offered) => (offered.has('binary') ? 'binary' : false),
  });
  return (request, socket, head) => {
    socket.on('error', () => socket.destroy());
    if (request.method !== 'GET' || request.headers.upgrade?.toLowerCase() !== 'websocket') {
      return refuseUpgrade(socket, 501, 'only WebSockets are possible here', Buffer.alloc(0));
    }
    if (!isSameOrigin(request)) {
      return refuseUpgrade(socket, 403, 'this page may not open consoles here', Buffer.alloc(0));
    }
    context.link
      .request(requestHeadOf(request), Buffer.alloc(0))
      .then(({ head: reply, body }) => {
        if (reply.forward)
          return context.nodes.upgrade(reply.forward, request, socket, head, (status, reason) =>
            refuseUpgrade(socket, status, reason, Buffer.alloc(0)),
          );
        if (reply.status !== 200 || reply.relay === undefined)
          return refuseUpgrade(socket, reply.status, reply.reason, body);
        const token = reply.relay;
        server.handleUpgrade(request, socket, head, (webSocket) =>
          relay(context.relaySocket, token, webSocket),
        );
      })
      .catch((error: unknown) => {
        recordUnexpected(error, 'a console');
        socket.destroy();
      });
  };
}

/**
 * Returns false for cross-origin requests. Browsers attach this site's cookie to WebSockets opened by any
 * page, so the Origin header must be checked. Non-browser clients send no Origin header and are allowed.
 */
function isSameOrigin({ headers }: IncomingMessage): boolean {
  const { origin, host } = headers;
  if (origin === undefined) return true;
  return URL.canParse(origin) && new URL(origin).host === host;
}

function refuseUpgrade(socket: Duplex, status: number, reason: string, body: Buffer): void {
  const code = status === 200 ? 501 : status;
  socket.end(
    `HTTP/1.1 ${code} ${reason}\r\nContent-Length: ${body.length}\r\nConnection: close\r\n\r\n${body.toString()}`,
  );
}

function relay(path: string, token: string, webSocket: WebSocket): void {
  const target = connect(path);
  target.write(`${token}\n`);
  target.on('data', (chunk: Buffer) => {
    webSocket.send(chunk, { binary: true }, () => {
      if (target.isPaused() && webSocket.bufferedAmount < highWaterBytes / 2) target.resume();
    });
    if (webSocket.bufferedAmount > highWaterBytes) target.pause();
  });
  target.on('error', () => webSocket.close(1011, 'console is gone'));
  target.on('close', () => webSocket.close(1000));
  webSocket.on('message', (data: Buffer) => {
    if (!target.write(data)) {
      webSocket.pause();
      target.once('drain', () => webSocket.resume());
    }
  });
  terminateWhenUnresponsive(webSocket, () => webSocket.isPaused || target.isPaused());
  webSocket.on('close', () => target.destroy());
  webSocket.on('error', () => target.destroy());
}

/**
 * Terminates the WebSocket if a ping goes unanswered. A serial port supports only one console at a time, so a
 * dead connection must not keep holding it. While `isBlocked`, the ping or its answer waits behind data that is not read yet.
 */
function terminateWhenUnresponsive(webSocket: WebSocket, isBlocked: () => boolean): void {
  let alive = true;
  const timer = every('the ping of a console', pingIntervalMs, () => {
    if (!alive && !isBlocked()) return webSocket.terminate();
    alive = false;
    webSocket.ping();
  });
  webSocket.on('pong', () => {
    alive = true;
  });
  webSocket.on('close', timer.stop);
}
