/**
 * Forwards calls to other cluster nodes, after the daemon has authenticated the caller and signed a
 * forwarding token. Request and response are streamed over mutual TLS between the two gateways. Nothing is
 * stored, so files of any size can be forwarded.
 */
import type { ClientRequest, IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http';
import { request as openRequest } from 'node:https';
import type { Duplex } from 'node:stream';
import type { AnyText } from '@ryokan/api/text.ts';
import {
  ConnectError,
  type Destination,
  forwardingTokenHeader,
  type NodeIdentity,
  PeerHttpsAgent,
  unreachableText,
} from '../host/net/peer-https-agent.ts';

/**
 * Response timeout in ms, counted from the end of the request. Matches the timeout of Proxmox VE API clients.
 */
const responseTimeoutMs = 30_000;
/** Idle timeout in ms while streaming a file to a node. */
const idleTimeoutMs = 120_000;
/**
 * Time in ms that a client may keep sending after its upload is rejected, so that it can read the response.
 */
const lingerMs = 2000;

/**
 * Request headers that are forwarded to the target node. Cookies and API tokens are left out because the
 * forwarding token replaces them.
 */
const requestHeaders = [
  ...[
    'accept-encoding',
    'content-length',
    'content-type',
    'host',
    'idempotency-key',
    'prefer',
    'ryokan-confirms',
    'user-agent',
  ],
  ...['sec-websocket-key', 'sec-websocket-protocol', 'sec-websocket-version'],
];
/**
 * Response headers that are not forwarded. They are hop-by-hop or apply only to the node that the browser is
 * connected to.
 */
const droppedHeaders = new Set([
  'connection',
  'keep-alive',
  'strict-transport-security',
  'transfer-encoding',
]);

export type Refuse = (status: number, text: AnyText) => void;

export class NodeRelay {
  private readonly agents = new Map<string, PeerHttpsAgent>();

  constructor(private identity: NodeIdentity) {}

  /** Stops reusing connections, because the other nodes no longer accept the certificate that opened them. */
  useIdentity(identity: NodeIdentity): void {
    this.identity = identity;
    this.agents.clear();
  }

  /** Forwards a request. Sends `body` if given, and otherwise streams the request body. */
  call(
    to: Destination,
    request: IncomingMessage,
    response: ServerResponse,
    refuse: Refuse,
    body?: Buffer,
  ): void {
    // Use keep-alive, so that the target node does not close the connection at once if it rejects an upload
    // midway. The node then responds and keeps reading briefly.
    const upstreamRequest = this.open(to, request, body !== undefined, { connection: 'keep-alive' });
    const timer = new ResponseTimer(upstreamRequest);
    response.once('close', () => {
      if (!response.writableFinished) upstreamRequest.destroy();
    });
    upstreamRequest.once('close', () => timer.clear());
    upstreamRequest.on('error', (error) => {
      // The node may have closed an idle keep-alive connection. Retrying is safe because the forwarding token
      // is single-use.
      const isStale = upstreamRequest.reusedSocket && (error as NodeJS.ErrnoException).code === 'ECONNRESET';
      if (isStale && body && !response.headersSent) this.call(to, request, response, refuse, body);
      // The node responded before the upload finished and stopped reading. Discard the rest.
      else if (response.headersSent) request.resume();
      else refuse(statusOf(error), unreachableText(to, error));
    });
    upstreamRequest.on('response', (upstreamResponse) => {
      timer.clear();
      if (response.headersSent || response.destroyed) return void upstreamResponse.destroy();
      response.writeHead(
        upstreamResponse.statusCode ?? 502,
        upstreamResponse.statusMessage,
        forwardedHeaders(upstreamResponse.headers),
      );
      // Send the headers right away, because an event stream can be idle for a long time.
      response.flushHeaders();
      upstreamResponse.on('error', () => response.destroy());
      upstreamResponse.pipe(response);
      response.once('finish', () => {
        if (!request.complete) setTimeout(() => request.destroy(), lingerMs).unref();
      });
    });
    if (body) {
      upstreamRequest.end(body);
      timer.start(responseTimeoutMs);
      return;
    }
    upstreamRequest.on('socket', (socket) =>
      socket.setTimeout(idleTimeoutMs, () => upstreamRequest.destroy(new Error('no answer'))),
    );
    request.once('end', () => timer.start(responseTimeoutMs));
    // The client aborted the upload. Close the connection so that the node discards the partial file.
    request.once('close', () => {
      if (!request.complete) upstreamRequest.destroy();
    });
    request.pipe(upstreamRequest);
  }

  /** Forwards a console WebSocket. Once the node accepts the upgrade, bytes are relayed unchanged. */
  upgrade(
    to: Destination,
    request: IncomingMessage,
    client: Duplex,
    head: Buffer,
    refuse: (status: number, reason: string) => void,
  ): void {
    const upstreamRequest = this.open(to, request, false, { connection: 'Upgrade', upgrade: 'websocket' });
    const timer = new ResponseTimer(upstreamRequest);
    timer.start(responseTimeoutMs);
    // The client may disconnect before the node responds.
    client.on('error', () => upstreamRequest.destroy());
    client.once('close', () => upstreamRequest.destroy());
    upstreamRequest.on('error', (error) => refuse(statusOf(error), String(unreachableText(to, error))));
    upstreamRequest.on('response', (upstreamResponse) => {
      timer.clear();
      upstreamResponse.resume();
      refuse(upstreamResponse.statusCode ?? 502, upstreamResponse.statusMessage ?? '');
    });
    upstreamRequest.on('upgrade', (upstreamResponse, node, first) => {
      timer.clear();
      const lines = Object.entries(upstreamResponse.headers).map(([name, value]) => `${name}: ${value}\r\n`);
      client.write(`HTTP/1.1 101 ${upstreamResponse.statusMessage}\r\n${lines.join('')}\r\n`);
      if (first.length > 0) node.unshift(first);
      if (head.length > 0) client.unshift(head);
      pipeBothWays(client, node);
    });
    upstreamRequest.end();
  }

  private open(
    to: Destination,
    request: IncomingMessage,
    reuseConnection: boolean,
    extraHeaders: Readonly<Record<string, string>> = {},
  ): ClientRequest {
    const headers: Record<string, string> = { [forwardingTokenHeader]: to.pass, ...extraHeaders };
    for (const name of requestHeaders) {
      const value = request.headers[name];
      if (typeof value === 'string') headers[name] = value;
    }
    return openRequest({
      host: to.address,
      port: to.port,
      method: request.method,
      path: request.url,
      headers,
      agent: reuseConnection ? this.agent(to) : this.newAgent(to, false),
    });
  }

  /** Returns the cached keep-alive agent for a destination. */
  private agent(to: Destination): PeerHttpsAgent {
    const name = `${to.address} ${to.address1} ${to.port} ${to.fingerprint} ${to.connectTimeout}`;
    const cached = this.agents.get(name);
    if (cached) return cached;
    // Certificate changes leave stale agents behind, so cap the cache. Connections of dropped agents close
    // when idle.
    if (this.agents.size >= 64) this.agents.clear();
    const fresh = this.newAgent(to, true);
    this.agents.set(name, fresh);
    return fresh;
  }

  private newAgent(to: Destination, keepAlive: boolean): PeerHttpsAgent {
    return new PeerHttpsAgent(to, { identity: this.identity, connectTimeout: to.connectTimeout, keepAlive });
  }
}

/**
 * Returns the status that the Proxmox VE API uses: 595 if the connection failed, 596 if the node did not
 * respond.
 */
const statusOf = (error: Error): number => (error instanceof ConnectError ? 595 : 596);

class ResponseTimer {
  private timer: NodeJS.Timeout | undefined;
  constructor(private readonly request: ClientRequest) {}

  start(milliseconds: number): void {
    this.timer = setTimeout(
      () => this.request.destroy(new Error(`no answer within ${milliseconds / 1000} s`)),
      milliseconds,
    );
  }

  clear(): void {
    clearTimeout(this.timer);
  }
}

function forwardedHeaders(headers: IncomingHttpHeaders): Record<string, string | string[]> {
  return Object.fromEntries(
    Object.entries(headers).flatMap(([name, value]) =>
      value === undefined || droppedHeaders.has(name) ? [] : [[name, value]],
    ),
  );
}

/** Pipes two streams into each other and destroys both when either closes. */
function pipeBothWays(first: Duplex, second: Duplex): void {
  for (const [from, to] of [
    [first, second],
    [second, first],
  ] as const) {
    from.on('error', () => from.destroy());
    from.on('close', () => to.destroy());
    from.pipe(to);
  }
}
