/**
 * An HTTP proxy for programs that download on behalf of a user. It connects only to addresses that the user
 * is allowed to reach. Each host name is resolved once, by the connection itself (egress-policy.ts).
 * Redirects are checked too, because the program follows them through the proxy.
 */
import { randomBytes } from 'node:crypto';
import { rm } from 'node:fs/promises';
import {
  createServer,
  type IncomingMessage,
  request as requestHttp,
  type Server,
  type ServerResponse,
} from 'node:http';
import { type AddressInfo, connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { type EgressPolicy, egressConnectOptions } from './egress-policy.ts';

/** Path of the proxy socket inside a sandbox. See egress-relay.ts. */
export const proxySocket = '/egress.sock';

/**
 * Runs `work` with a temporary proxy, passing either its socket path in `folder` or its loopback URL. If
 * `work` fails after the proxy has blocked an address, rejects with the proxy's error, because programs
 * report it poorly.
 */
export async function withEgressProxy<T>(
  reach: EgressPolicy,
  where: { readonly folder: string } | 'loopback',
  work: (proxy: string) => Promise<T>,
): Promise<T> {
  let refusal: RyokanError | undefined;
  const server = egressProxy(reach, (error) => {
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

function egressProxy(reach: EgressPolicy, onRefusal: (error: RyokanError) => void): Server {
  const explain = (error: unknown): { readonly status: number; readonly text: string } => {
    const refused = error instanceof RyokanError && error.code === 'forbidden';
    if (refused) onRefusal(error);
    return { status: refused ? 403 : 502, text: messageOf(error) };
  };
  const server = createServer((request, response) => forward(request, response, reach, explain));
  // HTTPS: open a CONNECT tunnel. The client negotiates TLS with the server directly.
  server.on('connect', (request: IncomingMessage, client: Socket, head: Buffer) => {
    const fail = (error: unknown) => {
      const { status, text } = explain(error);
      client.end(`HTTP/1.1 ${status} ${text.replace(/[^ -~]/g, '?')}\r\nconnection: close\r\n\r\n`);
    };
    client.on('error', () => {});
    try {
      const { hostname, port } = new URL(`http://${request.url}`);
      const host = hostname.replace(/^\[(.*)\]$/, '$1');
      const target = connect({ host, port: Number(port || 80), ...egressConnectOptions(host, reach) });
      let connected = false;
      target.on('connect', () => {
        connected = true;
        client.write('HTTP/1.1 200 Connection established\r\n\r\n');
        target.write(head);
        target.pipe(client).pipe(target);
      });
      target.on('error', (error) => (connected ? client.destroy() : fail(error)));
      client.on('close', () => target.destroy());
    } catch (error) {
      fail(error);
    }
  });
  return server;
}

/** Forwards a plain HTTP request, in which the client sends an absolute URL. */
function forward(
  request: IncomingMessage,
  response: ServerResponse,
  reach: EgressPolicy,
  explain: (error: unknown) => { readonly status: number; readonly text: string },
): void {
  const fail = (error: unknown) => {
    const { status, text } = explain(error);
    if (response.headersSent) response.destroy();
    else response.writeHead(status, { 'content-type': 'text/plain' }).end(text);
  };
  try {
    const url = new URL(request.url ?? '');
    if (url.protocol !== 'http:') throw new Error(`'${url.protocol}' does not go through this proxy`);
    const headers = Object.entries(request.headers).filter(([name]) => !/^proxy-/.test(name));
    const outgoing = requestHttp(url, {
      method: request.method,
      headers: Object.fromEntries(headers),
      agent: false,
      ...egressConnectOptions(url.hostname, reach),
    });
    outgoing.on('error', fail);
    outgoing.on('response', (upstreamResponse) => {
      response.writeHead(upstreamResponse.statusCode ?? 502, upstreamResponse.headers);
      upstreamResponse.pipe(response);
      upstreamResponse.on('error', () => response.destroy());
    });
    response.on('close', () => outgoing.destroy());
    request.pipe(outgoing);
  } catch (error) {
    fail(error);
  }
}
