/**
 * An HTTP proxy for programs that download on behalf of a user. It connects only to addresses that the user
 * is allowed to reach. Each host name is resolved once, by the connection itself (egress-policy.ts).
 * Redirects are checked too, because the program follows them through the proxy.
 */
import { randomBytes } from 'node:crypto';
import { rm } from 'node:fs/promises';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { join } from 'node:path';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { Connector, targetOf } from './connector.ts';
import type { EgressPolicy } from './egress-policy.ts';
import { connectRoute, proxyFor } from './proxy.ts';

/** Path of the proxy socket inside a sandbox. See egress-relay.ts. */
export const proxySocket = '/egress.sock';

/**
 * Runs `work` with a temporary proxy, passing either its socket path in `folder` or its loopback URL. If
 * `work` fails after the proxy has blocked an address, rejects with the proxy's error, because programs
 * report it poorly. `upstream` is the datacenter option `http_proxy`; the program never sees its password.
 */
export async function withEgressProxy<T>(
  reach: EgressPolicy,
  where: { readonly folder: string } | 'loopback',
  work: (proxy: string) => Promise<T>,
  upstream?: string,
): Promise<T> {
  let refusal: RyokanError | undefined;
  const server = egressProxy({ reach, proxy: upstream }, (error) => {
    refusal ??= error;
  });
  const path =
    where === 'loopback' ? undefined : join(where.folder, `egress-${randomBytes(6).toString('hex')}.sock`);
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject);
    if (path === undefined) server.listen(0, '127.0.0.1', resolve);
    else server.listen(path, resolve);
  });
  try {
    return await work(path ?? `http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  } catch (error) {
    throw refusal ?? error;
  } finally {
    server.closeAllConnections();
    server.close();
    if (path !== undefined) await rm(path, { force: true });
  }
}

interface Route {
  readonly reach: EgressPolicy;
  readonly proxy: string | undefined;
}

const routeTo = (url: URL, { reach, proxy }: Route) => ({
  ...targetOf(url),
  reach,
  proxy: proxyFor(url.hostname, proxy),
  // The program has its own limit.
  connectTimeoutMs: 120_000,
});

function egressProxy(route: Route, onRefusal: (error: RyokanError) => void): Server {
  const explain = (error: unknown): { readonly status: number; readonly text: string } => {
    const refused = error instanceof RyokanError && error.code === 'forbidden';
    if (refused) onRefusal(error);
    return { status: refused ? 403 : 502, text: messageOf(error) };
  };
  const server = createServer((request, response) => void forward(request, response, route, explain));
  // HTTPS: open a CONNECT tunnel. The client negotiates TLS with the server directly.
  server.on('connect', (request: IncomingMessage, client: Socket, head: Buffer) => {
    const fail = (error: unknown) => {
      const { status, text } = explain(error);
      client.end(`HTTP/1.1 ${status} ${text.replace(/[^ -~]/g, '?')}\r\nconnection: close\r\n\r\n`);
    };
    client.on('error', () => {});
    const closed = new AbortController();
    client.on('close', () => closed.abort());
    connectTo(request.url ?? '', route, closed.signal).then((target) => {
      target.on('error', () => client.destroy());
      if (closed.signal.aborted) return void target.destroy();
      client.on('close', () => target.destroy());
      client.write('HTTP/1.1 200 Connection established\r\n\r\n');
      target.write(head);
      target.pipe(client).pipe(target);
    }, fail);
  });
  return server;
}

async function connectTo(authority: string, route: Route, signal: AbortSignal): Promise<Socket> {
  return connectRoute(routeTo(new URL(`http://${authority}`), route), 'tcp', signal);
}

/** Forwards a plain HTTP request, in which the client sends an absolute URL. */
async function forward(
  request: IncomingMessage,
  response: ServerResponse,
  route: Route,
  explain: (error: unknown) => { readonly status: number; readonly text: string },
): Promise<void> {
  const fail = (error: unknown) => {
    const { status, text } = explain(error);
    if (response.headersSent) response.destroy();
    else response.writeHead(status, { 'content-type': 'text/plain' }).end(text);
  };
  try {
    const url = new URL(request.url ?? '');
    if (url.protocol !== 'http:') throw new Error(`'${url.protocol}' does not go through this proxy`);
    const headers = Object.fromEntries(
      Object.entries(request.headers).filter(([name]) => !/^proxy-/.test(name)),
    );
    const { method = 'GET' } = request;
    const closed = new AbortController();
    response.on('close', () => closed.abort());
    const connector = new Connector(routeTo(url, route));
    const path = url.pathname + url.search;
    const upstream = await connector.send({ method, path, headers, body: request, signal: closed.signal });
    response.writeHead(upstream.statusCode ?? 502, upstream.headers);
    upstream.on('error', () => response.destroy()).pipe(response);
  } catch (error) {
    fail(error);
  }
}
