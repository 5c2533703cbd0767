/**
 * Calls that another node of the cluster answers. The daemon has identified the caller and signed a pass; request and answer
 * stream between client and node through here, by TLS in which both gateways show their certificate. Nothing of them is
 * stored, so a file of any size may pass.
 */
import type { ClientRequest, IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http';
import { request as openRequest } from 'node:https';
import type { Duplex } from 'node:stream';
import type { AnyText } from '@ryokan/api/text.ts';
import {
  ConnectError,
  type Destination,
  NodeAgent,
  type NodeIdentity,
  passHeader,
  unreachableText,
} from '../host/net/peer-https-agent.ts';

/** Milliseconds for an answer, once the request has been sent. Clients of the public API wait as long. */
const answerTimeout = 30_000;
/** A node that is being sent a file and accepts nothing for this long has gone (ms). */
const idleTimeout = 120_000;
/** A client that is refused in the middle of a file may send on for so long (ms), until it has read the answer. */
const refusedReadsFor = 2000;

/** What of a request concerns the node that answers it. Cookies and tokens stay here: the pass stands for them. */
const requestHeaders = [
  ...[
    'accept-encoding',
    'content-length',
    'content-type',
    'host',
    'idempotency-key',
    'ryokan-confirms',
    'user-agent',
  ],
  ...['sec-websocket-key', 'sec-websocket-protocol', 'sec-websocket-version'],
];
/** What of an answer concerns one connection only, or the node whose page the browser shows. */
const droppedHeaders = new Set([
  'connection',
  'keep-alive',
  'strict-transport-security',
  'transfer-encoding',
]);

export type Refuse = (status: number, text: AnyText) => void;

export class NodeRelay {
  private readonly agents = new Map<string, NodeAgent>();

  constructor(private readonly identity: NodeIdentity) {}

  /** Sends a request on, with a body that has arrived or, without `body`, as it arrives. */
  call(
    to: Destination,
    request: IncomingMessage,
    response: ServerResponse,
    refuse: Refuse,
    body?: Buffer,
  ): void {
    // A node that refuses a file in the middle answers and reads on for a moment, unless it is told to close.
    const sent = this.open(to, request, body !== undefined, { connection: 'keep-alive' });
    const timer = new AnswerTimer(sent);
    response.once('close', () => {
      if (!response.writableFinished) sent.destroy();
    });
    sent.once('close', () => timer.clear());
    sent.on('error', (error) => {
      // A node closes a connection that was idle for long: the pass is good once, so nothing is done twice.
      const isStale = sent.reusedSocket && (error as NodeJS.ErrnoException).code === 'ECONNRESET';
      if (isStale && body && !response.headersSent) this.call(to, request, response, refuse, body);
      // It has answered before the end of the file, and reads no further.
      else if (response.headersSent) request.resume();
      else refuse(statusOf(error), unreachableText(to, error));
    });
    sent.on('response', (answer) => {
      timer.clear();
      if (response.headersSent || response.destroyed) return void answer.destroy();
      response.writeHead(answer.statusCode ?? 502, answer.statusMessage, kept(answer.headers));
      // An event stream may be silent for long.
      response.flushHeaders();
      answer.on('error', () => response.destroy());
      answer.pipe(response);
      response.once('finish', () => {
        if (!request.complete) setTimeout(() => request.destroy(), refusedReadsFor).unref();
      });
    });
    if (body) {
      sent.end(body);
      timer.start(answerTimeout);
      return;
    }
    sent.on('socket', (socket) => socket.setTimeout(idleTimeout, () => sent.destroy(new Error('no answer'))));
    request.once('end', () => timer.start(answerTimeout));
    // Half a file is no file: the node notices by the end of its connection.
    request.once('close', () => {
      if (!request.complete) sent.destroy();
    });
    request.pipe(sent);
  }

  /** A console: once the node has agreed, the bytes of the WebSocket pass as they are. */
  upgrade(
    to: Destination,
    request: IncomingMessage,
    client: Duplex,
    head: Buffer,
    refuse: (status: number, reason: string) => void,
  ): void {
    const sent = this.open(to, request, false, { connection: 'Upgrade', upgrade: 'websocket' });
    const timer = new AnswerTimer(sent);
    timer.start(answerTimeout);
    // It may go away before the node has answered.
    client.on('error', () => sent.destroy());
    client.once('close', () => sent.destroy());
    sent.on('error', (error) => refuse(statusOf(error), String(unreachableText(to, error))));
    sent.on('response', (answer) => {
      timer.clear();
      answer.resume();
      refuse(answer.statusCode ?? 502, answer.statusMessage ?? '');
    });
    sent.on('upgrade', (answer, node, first) => {
      timer.clear();
      const lines = Object.entries(answer.headers).map(([name, value]) => `${name}: ${value}\r\n`);
      client.write(`HTTP/1.1 101 ${answer.statusMessage}\r\n${lines.join('')}\r\n`);
      if (first.length > 0) node.unshift(first);
      if (head.length > 0) client.unshift(head);
      join(client, node);
    });
    sent.end();
  }

  private open(
    to: Destination,
    request: IncomingMessage,
    again: boolean,
    more: Readonly<Record<string, string>> = {},
  ): ClientRequest {
    const headers: Record<string, string> = { [passHeader]: to.pass, ...more };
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
      agent: again ? this.agent(to) : this.newAgent(to, false),
    });
  }

  /** Its connections are used again. */
  private agent(to: Destination): NodeAgent {
    const name = `${to.address} ${to.address1} ${to.port} ${to.fingerprint} ${to.connectTimeout}`;
    const known = this.agents.get(name);
    if (known) return known;
    // Nodes change their certificate now and then; what few connections are left close when idle.
    if (this.agents.size >= 64) this.agents.clear();
    const fresh = this.newAgent(to, true);
    this.agents.set(name, fresh);
    return fresh;
  }

  private newAgent(to: Destination, keepAlive: boolean): NodeAgent {
    return new NodeAgent(to, { identity: this.identity, connectTimeout: to.connectTimeout, keepAlive });
  }
}

/** As in the public API: 595 no connection, 596 a connection, but no answer. */
const statusOf = (error: Error): number => (error instanceof ConnectError ? 595 : 596);

class AnswerTimer {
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

function kept(headers: IncomingHttpHeaders): Record<string, string | string[]> {
  return Object.fromEntries(
    Object.entries(headers).flatMap(([name, value]) =>
      value === undefined || droppedHeaders.has(name) ? [] : [[name, value]],
    ),
  );
}

/** Both ends go together. */
function join(one: Duplex, other: Duplex): void {
  for (const [from, to] of [
    [one, other],
    [other, one],
  ] as const) {
    from.on('error', () => from.destroy());
    from.on('close', () => to.destroy());
    from.pipe(to);
  }
}
