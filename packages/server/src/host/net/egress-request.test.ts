/** Tests outgoing requests against a server on the loopback interface, which also acts as the proxy. */

import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { createServer, type IncomingHttpHeaders } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { type AddressInfo, connect } from 'node:net';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { run } from '../process/exec.ts';
import { egressRequest } from './egress-request.ts';

let received: { url: string | undefined; headers: IncomingHttpHeaders; body: string }[] = [];
const server = createServer(async (request, response) => {
  // This request can arrive after its test has ended, so it is not recorded.
  if (request.url === '/silent') return;
  const body = Buffer.concat(await request.toArray()).toString();
  received.push({ url: request.url, headers: request.headers, body });
  if (request.url === '/moved') response.writeHead(302, { location: '/' }).end();
  else if (request.url === '/endless') response.write('x'.repeat(100_000));
  else response.end('ok');
}).on('connect', ({ url, headers }, socket) => {
  received.push({ url, headers, body: '' });
  socket.end('HTTP/1.1 407 Proxy Authentication Required\r\n\r\n');
});
let host: string;

beforeAll(async () => {
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
});
beforeEach(() => {
  received = [];
});
afterAll(() => {
  server.closeAllConnections();
  server.close();
});

const post = { method: 'POST', reach: 'any', body: '旅館' } as const;

test('sends the body with its length and returns the response', async () => {
  expect(await egressRequest(`http://${host}/a?b`, post)).toMatchObject({ status: 200, body: 'ok' });
  expect(received).toMatchObject([{ url: '/a?b', body: '旅館', headers: { 'content-length': '6' } }]);
});

test('does not connect to an address that the policy blocks, with or without a proxy', async () => {
  for (const proxy of [undefined, `http://${host}`]) {
    for (const name of [host, host.replace('127.0.0.1', 'localhost')]) {
      const request = egressRequest(`http://${name}/`, { ...post, reach: 'network', proxy });
      await expect(request).rejects.toMatchObject({ code: 'forbidden' });
    }
  }
  expect(received).toEqual([]);
});

test('does not follow redirects and reads only the start of the body', async () => {
  expect((await egressRequest(`http://${host}/moved`, post)).status).toBe(302);
  expect((await egressRequest(`http://${host}/endless`, post)).body).toHaveLength(4096);
  expect(received).toHaveLength(2);
});

test('gives up on a silent server', async () => {
  await expect(egressRequest(`http://${host}/silent`, { ...post, timeoutMs: 50 })).rejects.toThrow(
    'did not respond',
  );
});

test('logs in to the proxy, and asks it for a tunnel for HTTPS', async () => {
  // This spelling of the server's own address does not bypass the proxy.
  const mapped = host.replace('127.0.0.1', '[::ffff:7f00:1]');
  const request = { ...post, proxy: `http://me:p%40ss@${host}` };
  await egressRequest(`http://${mapped}/hook`, request);
  await expect(egressRequest(`https://${mapped}/hook`, request)).rejects.toThrow('status 407');
  const headers = { 'proxy-authorization': `Basic ${btoa('me:p@ss')}` };
  expect(received).toMatchObject([
    { url: `http://${mapped}/hook`, headers: { ...headers, host: mapped } },
    { url: mapped, headers },
  ]);
});

test('verifies the certificate of the server, directly and through a tunnel', async () => {
  const folder = await mkdtemp('/tmp/ryokan-egress-');
  onTestFinished(() => rm(folder, { recursive: true }));
  const [key, cert] = [`${folder}/key`, `${folder}/cert`];
  await run('openssl', [
    ...[
      'req',
      '-x509',
      '-newkey',
      'ec',
      '-pkeyopt',
      'ec_paramgen_curve:P-256',
      '-nodes',
      '-subj',
      '/CN=test',
    ],
    ...['-addext', 'subjectAltName=IP:127.0.0.1', '-keyout', key, '-out', cert],
  ]);
  const secure = createTlsServer({ key: await readFile(key), cert: await readFile(cert) }, (_, response) =>
    response.end('ok'),
  );
  const portOf = (listener: { address(): unknown }) => (listener.address() as AddressInfo).port;
  const tunnel = createServer().on('connect', (_, client) => {
    const upstream = connect(portOf(secure), '127.0.0.1').on('error', () => client.destroy());
    client.on('error', () => upstream.destroy()).write('HTTP/1.1 200 OK\r\n\r\n');
    client.pipe(upstream).pipe(client);
  });
  for (const listener of [secure, tunnel]) {
    await new Promise<void>((resolve) => listener.listen(0, '127.0.0.1', resolve));
    onTestFinished(() => void listener.close());
  }
  const direct = `https://127.0.0.1:${portOf(secure)}/`;
  await expect(egressRequest(direct, post)).rejects.toThrow('could not be verified');
  vi.stubEnv('SSL_CERT_FILE', cert);
  onTestFinished(() => void vi.unstubAllEnvs());
  expect((await egressRequest(direct, post)).body).toBe('ok');
  // The certificate is trusted now, but does not name this spelling of the address.
  const tunneled = direct.replace('127.0.0.1', '[::ffff:7f00:1]');
  const proxied = { ...post, proxy: `http://127.0.0.1:${portOf(tunnel)}` };
  await expect(egressRequest(tunneled, proxied)).rejects.toThrow('ALTNAME');
  expect((await egressRequest(tunneled, { ...proxied, verifyCertificates: false })).body).toBe('ok');
});
