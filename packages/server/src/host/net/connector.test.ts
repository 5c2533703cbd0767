import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempDisposable } from 'node:fs/promises';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { createSecureContext, createServer as createTlsServer } from 'node:tls';
import { expect, onTestFinished, test } from 'vitest';
import { userCertificate } from '../../certificates/testing/certificates.fixture.ts';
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

test('names a short RSA key as the reason for distrust, and connects once the certificate is pinned', async () => {
  await using folder = await mkdtempDisposable(join(tmpdir(), 'ryokan-connector-'));
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 1024 });
  const key = privateKey.export({ type: 'pkcs8', format: 'pem' }).toString();
  const { cert, ca, fingerprint } = await userCertificate(folder.path, { key });
  const server = createTlsServer({ cert, key, ciphers: 'DEFAULT:@SECLEVEL=0' }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const target = { server: '127.0.0.1', port, authorities: createSecureContext({ ca }) };
  await expect(new Connector(target).open()).rejects.toMatchObject({ code: 'CERT_KEY_TOO_SMALL' });
  (await new Connector({ ...target, fingerprint }).open()).destroy();
});
