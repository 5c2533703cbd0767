import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, expect, test } from 'vitest';
import { EtcdClient } from './client.ts';

const servers: Server[] = [];
let client: EtcdClient;

/** Starts one member per delay, which responds with its index after that many ms. */
async function connect(...delays: number[]): Promise<void> {
  const start = async (delay: number, index: number) => {
    const server = createServer((_request, response) =>
      setTimeout(() => response.end(`${index}`), delay).unref(),
    );
    servers.push(server);
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  };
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
