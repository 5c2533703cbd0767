/**
 * An HTTP proxy that lets package downloads leave an otherwise isolated network namespace. The proxy runs in
 * the test process, and a listener inside the namespace forwards to it over a Unix socket.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { createServer, request, type Server } from 'node:http';
import { join } from 'node:path';
import type { NetworkNamespace } from '../network/network-namespace.ts';

const listener = `
const net = require('node:net');
const [path, port] = process.argv.slice(1);
net.createServer((near) => {
  const far = net.connect({ path });
  near.pipe(far).pipe(near);
  near.on('error', () => far.destroy()); far.on('error', () => near.destroy());
}).listen(Number(port), () => console.log('ready'));
`;

export interface WebProxy {
  readonly port: number;
  close(): Promise<void>;
}

/** Starts the proxy. It listens on `port` on all addresses inside the namespace. */
export async function openWebProxy(namespace: NetworkNamespace, port = 3142): Promise<WebProxy> {
  const folder = await mkdtemp('/tmp/ryprx-');
  const path = join(folder, 'proxy');
  const server = createServer((incoming, response) => {
    const { url = '', method, headers } = incoming;
    const upstreamRequest = request(url, { method, headers }, (reply) => {
      response.writeHead(reply.statusCode ?? 502, reply.headers);
      reply.pipe(response);
    });
    upstreamRequest.on('error', (error) => response.writeHead(502).end(String(error)));
    incoming.pipe(upstreamRequest);
  });
  server.listen(path);
  await once(server, 'listening');
  const [program = '', ...prefix] = namespace.prefix;
  const child = spawn(program, [...prefix, process.execPath, '-e', listener, path, String(port)], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  await once(child.stdout, 'data');
  return { port, close: () => close(server, child, folder) };
}

async function close(server: Server, child: ChildProcess, folder: string): Promise<void> {
  server.closeAllConnections();
  server.close();
  // The namespace cleanup may have killed the process already.
  if (child.exitCode === null && child.signalCode === null) {
    child.kill('SIGKILL');
    await once(child, 'exit');
  }
  await rm(folder, { recursive: true, force: true });
}
