import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { createServer, type IncomingMessage, request, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import type { EgressPolicy } from './egress-policy.ts';
import { withEgressProxy } from './egress-proxy.ts';

let server: Server;
let host: string;
beforeAll(async () => {
  server = createServer((_request, response) => response.end('inside'));
  await new Promise<void>((done) => server.listen(0, '127.0.0.1', done));
  host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
});
afterAll(() => void server.close());

/**
 * Sends a GET with an absolute URL or a CONNECT through the proxy. Returns the status, followed by the body
 * for GET.
 */
const proxyRequest = (proxy: string, method: 'GET' | 'CONNECT', path: string): Promise<string> =>
  new Promise((resolve, reject) => {
    const outgoing = request(proxy, { method, path, agent: false });
    outgoing.on('response', async (reply) => {
      let text = '';
      for await (const part of reply) text += String(part);
      resolve(`${reply.statusCode} ${text}`);
    });
    outgoing.on('connect', (reply, socket) => {
      socket.destroy();
      resolve(String(reply.statusCode));
    });
    outgoing.on('error', reject);
    outgoing.end();
  });

test("applies the user's network restrictions to both GET and CONNECT", async () => {
  const through = (reach: EgressPolicy, method: 'GET' | 'CONNECT', path: string) =>
    withEgressProxy(reach, 'loopback', (proxy) => proxyRequest(proxy, method, path));
  expect(await through('any', 'GET', `http://${host}/`)).toBe('200 inside');
  expect(await through('any', 'CONNECT', host)).toBe('200');
  const local = host.replace('127.0.0.1', 'localhost');
  for (const target of [host, local, host.replace('127.0.0.1', '2130706433')]) {
    expect(await through('network', 'GET', `http://${target}/`)).toMatch(
      /^403 .*no permission to make this node connect/,
    );
    expect(await through('network', 'CONNECT', target)).toBe('403');
  }
});

test("reports the blocked address instead of the program's error, and removes the proxy socket", async () => {
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-egress-'));
  const work = withEgressProxy('network', 'loopback', async (proxy) => {
    await proxyRequest(proxy, 'CONNECT', host);
    throw new Error('the program failed');
  });
  await expect(work).rejects.toMatchObject({ code: 'forbidden' });
  await withEgressProxy('network', { folder }, async () => expect(await readdir(folder)).toHaveLength(1));
  expect(await readdir(folder)).toEqual([]);
  await rm(folder, { recursive: true });
});

test("forwards to the datacenter's proxy with its password, except for loopback and blocked addresses", async () => {
  const seen: string[] = [];
  const record = ({ method, url, headers }: IncomingMessage) =>
    seen.push(`${method} ${url} ${headers['proxy-authorization']}`);
  // This proxy answers by itself, so nothing connects to the documentation address.
  const upstream = createServer((incoming, response) => response.end(`proxied ${record(incoming)}`));
  upstream.on('connect', (incoming, socket) => {
    record(incoming);
    socket.on('error', () => {}).end('HTTP/1.1 200 OK\r\n\r\n');
  });
  await new Promise<void>((done) => upstream.listen(0, '127.0.0.1', done));
  onTestFinished(() => void upstream.close());
  const address = `http://a:b@127.0.0.1:${(upstream.address() as AddressInfo).port}`;
  const through = (reach: EgressPolicy, method: 'GET' | 'CONNECT', path: string) =>
    withEgressProxy(reach, 'loopback', (proxy) => proxyRequest(proxy, method, path), address);
  expect(await through('network', 'GET', 'http://192.0.2.1/debian')).toBe('200 proxied 1');
  expect(await through('any', 'CONNECT', '192.0.2.1:443')).toBe('200');
  expect(await through('any', 'GET', `http://${host}/`)).toBe('200 inside');
  expect(await through('network', 'CONNECT', host)).toBe('403');
  expect(seen).toEqual(['GET http://192.0.2.1/debian Basic YTpi', 'CONNECT 192.0.2.1:443 Basic YTpi']);
});
