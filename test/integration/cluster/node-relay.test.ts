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
import { NodeRelay } from '../../../packages/server/src/gateway/node-relay.ts';
import { sendErrorResponse } from '../../../packages/server/src/gateway/response.ts';
import type { Destination } from '../../../packages/server/src/host/net/peer-https-agent.ts';

const folder = mkdtempSync(join(tmpdir(), 'relay-'));
let certificate: NodeCertificate;
/** The target node, which echoes each request body. */
let node: Server;
let front: Server;
let destination: Destination;
const sockets = new Set<Socket>();

/** Error handler for sockets, since the tests close connections mid-stream. */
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
      const { cookie = '', 'ryokan-pass': forwardingToken } = incoming.headers;
      const isClientVerified =
        (incoming.socket as TLSSocket).getPeerCertificate().fingerprint256 === certificate.fingerprint;
      response.writeHead(200, 'fine', {
        'X-Seen': `${incoming.method} ${forwardingToken} ${cookie} ${isClientVerified}`,
      });
      incoming.pipe(response);
    },
  );
  node.on('connection', (socket: Socket) => {
    sockets.add(socket);
    // The tests destroy the raw socket underneath TLS, after which the TLS layer no longer handles its
    // errors.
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
    relay.call(
      destination,
      incoming,
      response,
      (status, text) => sendErrorResponse(response, status, text),
      body,
    );
  });
  front.on('connection', (socket: Socket) => socket.on('error', ignore));
  front.on('upgrade', (incoming, socket, head) =>
    relay.upgrade(destination, incoming, socket, head, (status) =>
      socket.end(`HTTP/1.1 ${status} no\r\n\r\n`),
    ),
  );
  for (const server of [node, front]) await once(server.listen(0, '127.0.0.1'), 'listening');
  const relay = new NodeRelay(certificate);
  const { fingerprint } = certificate;
  destination = { address: '127.0.0.1', port: portOf(node), fingerprint, pass: 'PASS', connectTimeout: 2000 };
});
afterAll(() => {
  front.close();
  node.close();
  for (const socket of sockets) socket.destroy();
  rmSync(folder, { recursive: true });
});

async function sendRequest(method: string, body = '', path = '/'): Promise<IncomingMessage> {
  const headers = { Cookie: 'secret', 'Content-Length': Buffer.byteLength(body) };
  const sent = request({ port: portOf(front), host: '127.0.0.1', method, path, headers });
  sent.end(body);
  const [response] = (await once(sent, 'response')) as [IncomingMessage];
  return response;
}

test('forwards the request and response, and identifies the caller only by the forwarding token', async () => {
  const response = await sendRequest('POST', 'text');
  expect([response.statusCode, response.statusMessage]).toEqual([200, 'fine']);
  expect(response.headers['x-seen']).toBe('POST PASS  true');
  expect(await textOf(response)).toBe('text');
});

test('reuses connections and reconnects after the peer has closed them', async () => {
  await textOf(await sendRequest('GET'));
  const { size } = sockets;
  await textOf(await sendRequest('GET'));
  expect(sockets.size).toBe(size);
  for (const socket of sockets) socket.destroy();
  expect((await sendRequest('GET')).statusCode).toBe(200);
});

test('streams a large request body', async () => {
  const file = 'x'.repeat(5_000_000);
  expect(await textOf(await sendRequest('POST', file))).toBe(file);
});

test('returns the rejection when the target rejects an upload early', async () => {
  expect((await sendRequest('POST', 'x'.repeat(1_000_000), '/refused')).statusCode).toBe(403);
});

test('relays a WebSocket unchanged', async () => {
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

test('returns status 595 with the reason when the connection fails', async () => {
  const validDestination = destination;
  destination = { ...validDestination, fingerprint: 'AA' };
  const wrongFingerprint = await sendRequest('GET');
  expect(wrongFingerprint.statusCode).toBe(595);
  expect(await textOf(wrongFingerprint)).toContain('expected AA');
  destination = { ...validDestination, port: 1 };
  const refused = await sendRequest('GET');
  expect(refused.statusCode).toBe(595);
  expect(await textOf(refused)).toContain('ECONNREFUSED');
  destination = validDestination;
});
