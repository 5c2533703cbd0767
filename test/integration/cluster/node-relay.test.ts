import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type IncomingMessage, request, type Server } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { AddressInfo, Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TLSSocket } from 'node:tls';
import { afterAll, beforeAll, expect, test } from 'vitest';
import {
  loadCertificate,
  type NodeCertificate,
} from '../../../packages/server/src/cluster/pki/node-certificate.ts';
import { sendErrorResponse } from '../../../packages/server/src/gateway/http.ts';
import { NodeRelay } from '../../../packages/server/src/gateway/node-relay.ts';
import type { Destination } from '../../../packages/server/src/host/net/peer-https-agent.ts';

const folder = mkdtempSync(join(tmpdir(), 'relay-'));
let certificate: NodeCertificate;
/** The other node: repeats what it gets. */
let node: Server;
let front: Server;
let to: Destination;
const sockets = new Set<Socket>();

/** The tests end connections in the middle. */
const ignore = () => {};
const portOf = (server: Server): number => (server.address() as AddressInfo).port;
const textOf = async (message: IncomingMessage): Promise<string> => {
  let text = '';
  for await (const chunk of message) text += chunk;
  return text;
};

beforeAll(async () => {
  certificate = await loadCertificate(folder, 'two');
  node = createTlsServer(
    { cert: certificate.cert, key: certificate.key, requestCert: true, rejectUnauthorized: false },
    async (incoming, response) => {
      if (incoming.url === '/refused') return void response.writeHead(403, 'no').end('no');
      const { cookie = '', 'ryokan-pass': pass } = incoming.headers;
      const by =
        (incoming.socket as TLSSocket).getPeerCertificate().fingerprint256 === certificate.fingerprint;
      response.writeHead(200, 'fine', { 'X-Seen': `${incoming.method} ${pass} ${cookie} ${by}` });
      incoming.pipe(response);
    },
  );
  node.on('connection', (socket: Socket) => {
    sockets.add(socket);
    // It is destroyed below its TLS, which then no longer reports what the client does.
    socket.on('error', ignore);
  });
  node.on('secureConnection', (socket: Socket) => socket.on('error', ignore));
  node.on('upgrade', (_request, socket: Socket) => {
    socket.write('HTTP/1.1 101 yes\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\nhello');
    socket.on('data', (chunk) => socket.write(chunk));
  });
  front = createServer(async (incoming, response) => {
    const isSmall = incoming.headers['content-length'] === '4';
    const body = isSmall || incoming.method === 'GET' ? Buffer.from(await textOf(incoming)) : undefined;
    relay.call(to, incoming, response, (status, text) => sendErrorResponse(response, status, text), body);
  });
  front.on('connection', (socket: Socket) => socket.on('error', ignore));
  front.on('upgrade', (incoming, socket, head) =>
    relay.upgrade(to, incoming, socket, head, (status) => socket.end(`HTTP/1.1 ${status} no\r\n\r\n`)),
  );
  for (const server of [node, front]) await once(server.listen(0, '127.0.0.1'), 'listening');
  const relay = new NodeRelay(certificate);
  const { fingerprint } = certificate;
  to = { address: '127.0.0.1', port: portOf(node), fingerprint, pass: 'PASS', connectTimeout: 2000 };
});
afterAll(() => {
  front.close();
  node.close();
  for (const socket of sockets) socket.destroy();
  rmSync(folder, { recursive: true });
});

async function ask(method: string, body = '', path = '/'): Promise<IncomingMessage> {
  const headers = { Cookie: 'secret', 'Content-Length': Buffer.byteLength(body) };
  const sent = request({ port: portOf(front), host: '127.0.0.1', method, path, headers });
  sent.end(body);
  const [response] = (await once(sent, 'response')) as [IncomingMessage];
  return response;
}

test('request and answer pass, the caller named by the pass alone', async () => {
  const response = await ask('POST', 'text');
  expect([response.statusCode, response.statusMessage]).toEqual([200, 'fine']);
  expect(response.headers['x-seen']).toBe('POST PASS  true');
  expect(await textOf(response)).toBe('text');
});

test('connections are used again, also after the other side has closed them', async () => {
  await textOf(await ask('GET'));
  const { size } = sockets;
  await textOf(await ask('GET'));
  expect(sockets.size).toBe(size);
  for (const socket of sockets) socket.destroy();
  expect((await ask('GET')).statusCode).toBe(200);
});

test('a file streams through', async () => {
  const file = 'x'.repeat(5_000_000);
  expect(await textOf(await ask('POST', file))).toBe(file);
});

test('a file that is refused early ends with the refusal', async () => {
  expect((await ask('POST', 'x'.repeat(1_000_000), '/refused')).statusCode).toBe(403);
});

test('a WebSocket passes as it is', async () => {
  const headers = { Connection: 'Upgrade', Upgrade: 'websocket', 'Sec-WebSocket-Key': 'key' };
  const sent = request({ port: portOf(front), host: '127.0.0.1', headers }).end();
  const [answer, socket, head] = (await once(sent, 'upgrade')) as [IncomingMessage, Socket, Buffer];
  expect(answer.statusCode).toBe(101);
  socket.on('error', ignore);
  let text = head.toString();
  socket.on('data', (chunk) => {
    text += chunk;
  });
  socket.write(' again');
  await expect.poll(() => text).toBe('hello again');
  socket.destroy();
});

test('no connection is status 595, with the reason', async () => {
  const good = to;
  to = { ...good, fingerprint: 'AA' };
  const stranger = await ask('GET');
  expect(stranger.statusCode).toBe(595);
  expect(await textOf(stranger)).toContain('expected AA');
  to = { ...good, port: 1 };
  const refused = await ask('GET');
  expect(refused.statusCode).toBe(595);
  expect(await textOf(refused)).toContain('ECONNREFUSED');
  to = good;
});
