import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { Connector } from './connector.ts';

async function serve(listener: RequestListener) {
  const server = createServer(listener).listen(0, '127.0.0.1');
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, 'listening');
  const target = { server: '127.0.0.1', port: (server.address() as AddressInfo).port, usesTls: false };
  return { server, target };
}

const get = { method: 'GET', path: '/', silenceTimeoutMs: 300 };

test('fails if the server is silent before or during its response', async () => {
  const { target } = await serve(({ url }, response) => url === '/part' && response.write('a'));
  const connector = new Connector(target);
  await expect(connector.send(get)).rejects.toMatchObject({ code: 'ETIMEDOUT' });
  await expect(connector.send({ ...get, path: '/part' }).then(buffer)).rejects.toMatchObject({
    code: 'ETIMEDOUT',
  });
});

test.each([10, 8 * 1024 ** 2])('does not count a slow reader of %i bytes as silence', async (length) => {
  const { target } = await serve((_, response) => response.end(Buffer.alloc(length)));
  const response = await new Connector(target, { keepAlive: true }).send(get);
  await sleep(800);
  expect(await buffer(response)).toHaveLength(length);
});

test('still detects silence after a slow reader has caught up', async () => {
  const { target } = await serve((_, response) => response.write(Buffer.alloc(100_000)));
  const response = await new Connector(target).send(get);
  await sleep(800);
  await expect(buffer(response)).rejects.toMatchObject({ code: 'ETIMEDOUT' });
});

test('closes the connection if the request is aborted while the proxy opens the tunnel', async () => {
  const { server, target } = await serve(() => {});
  const controller = new AbortController();
  const connector = new Connector({ ...target, usesTls: true, proxy: `http://127.0.0.1:${target.port}` });
  const request = connector.send({ ...get, signal: controller.signal });
  const [, socket] = await once(server, 'connect');
  controller.abort();
  await expect(request).rejects.toMatchObject({ name: 'AbortError' });
  await once(socket.resume(), 'end');
  socket.destroy();
});
