import { createServer, type RequestListener, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, expect, test } from 'vitest';
import { EtcdClient } from './client.ts';

const servers: Server[] = [];
let client: EtcdClient;

async function listen(listener: RequestListener): Promise<string> {
  const server = createServer(listener);
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Starts one member per delay, which responds with its index after that many ms. */
async function connect(...delays: number[]): Promise<void> {
  const start = (delay: number, index: number) =>
    listen((_request, response) => setTimeout(() => response.end(`${index}`), delay).unref());
  client = new EtcdClient(await Promise.all(delays.map(start)));
}

afterEach(() => {
  client.close();
  for (const server of servers.splice(0)) server.close();
});

test('a hedged request accepts a response that arrives after the other members were asked', async () => {
  await connect(150, 60_000, 60_000);
  expect(await client.request('/', {}, Date.now() + 3000, 20)).toBe(0);
});

test('a hedged request prefers the member that responded first from then on', async () => {
  await connect(60_000, 0);
  expect(await client.request('/', {}, Date.now() + 3000, 20)).toBe(1);
  expect(await client.request('/', {}, Date.now() + 3000, 60_000)).toBe(1);
});

test('a hedged request fails at its deadline', async () => {
  await connect(60_000, 60_000);
  await expect(client.request('/', {}, Date.now() + 100, 20)).rejects.toMatchObject({ code: 'unavailable' });
});

/** Starts a member that fails the first request and responds to later ones with their number. */
async function connectFailingOnce(code: number, error: string): Promise<void> {
  let requests = 0;
  client = new EtcdClient([
    await listen((_request, response) =>
      requests++ === 0
        ? response.writeHead(500).end(JSON.stringify({ code, error }))
        : response.end(`${requests}`),
    ),
  ]);
}

test.each([
  [2, 'raft proposal dropped'],
  [2, 'raft: stopped'],
  [8, 'etcdserver: too many requests'],
  [9, 'etcdserver: rpc not supported for learner'],
  [1, 'grpc: the client connection is closing'],
])('repeats a request that fails with code %i and "%s"', async (code, message) => {
  await connectFailingOnce(code, message);
  expect(await client.request('/', {}, Date.now() + 10_000)).toBe(2);
});

test('does not repeat a request that exceeds the quota', async () => {
  await connectFailingOnce(8, 'etcdserver: mvcc: database space exceeded');
  await expect(client.request('/', {}, Date.now() + 10_000)).rejects.toThrow('space exceeded');
});
