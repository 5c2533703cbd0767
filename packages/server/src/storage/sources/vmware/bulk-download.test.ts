import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { createServer, type Server, type TLSSocket } from 'node:tls';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Connector } from '../../../host/net/connector.ts';
import { run } from '../../../host/process/exec.ts';
import { downloadInBulk } from './bulk-download.ts';

const data = randomBytes(6 * 1024 ** 2 + 5);
const length = `Content-Length: ${data.length}`;
const range = `Content-Range: bytes 7-${data.length + 6}/99999999`;
const headOf = (...lines: string[]) => [...lines, '', ''].join('\r\n');
const expected = headOf('HTTP/1.1 206 Partial Content', length, range);
let server: Server;

beforeAll(async () => {
  const key = ['-newkey', 'ed25519', '-nodes', '-keyout', '-'];
  const { stdout: pem } = await run('openssl', ['req', '-x509', ...key, '-subj', '/CN=esxi']);
  server = createServer({ key: pem, cert: pem }).listen(0, '127.0.0.1');
  await once(server, 'listening');
});
afterAll(() => void server.close());

/** Returns undefined if the response is left to the HTTP client. */
async function download(respond: (socket: TLSSocket) => void, silenceTimeoutMs = 60_000) {
  server.once('secureConnection', (socket) =>
    socket.on('error', () => {}).once('data', () => respond(socket)),
  );
  const { port } = server.address() as AddressInfo;
  const connector = new Connector({ server: '127.0.0.1', port, skipVerification: true });
  const request = { path: '/disk', headers: {}, offset: 7, length: data.length, silenceTimeoutMs };
  const stream = downloadInBulk(connector, request);
  const chunks: Buffer[] = [];
  for (;;) {
    const { done, value } = await stream.next();
    if (done) return value ? Buffer.concat(chunks) : undefined;
    // The socket must not overwrite a chunk that the consumer still uses.
    await sleep(10);
    chunks.push(Buffer.from(value));
  }
}

test.each(['write', 'end'] as const)(
  'passes the range to a slow consumer after a %s of the server',
  async (send) => {
    const received = await download((socket) => socket[send](Buffer.concat([Buffer.from(expected), data])));
    expect(received?.equals(data)).toBe(true);
  },
);

test.each([
  ['an error', headOf('HTTP/1.1 503 Busy', length, range)],
  ['another range', expected.replace('bytes 7-', 'bytes 0-')],
  ['chunked encoding', headOf('HTTP/1.1 206 OK', length, range, 'Transfer-Encoding: chunked')],
])('leaves %s to the HTTP client', async (_title, head) => {
  expect(await download((socket) => socket.write(head))).toBeUndefined();
});

test('fails if the server ends early or stays silent', async () => {
  await expect(download((socket) => socket.end(`${expected}data`))).rejects.toThrow('ECONNRESET');
  await expect(download((socket) => socket.write(`${expected}data`), 50)).rejects.toThrow('ETIMEDOUT');
});
