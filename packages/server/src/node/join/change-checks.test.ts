import { createServer } from 'node:net';
import { expect, test } from 'vitest';
import { assertChecksPassed, checkLink } from './change-checks.ts';

const textOf = async (...args: Parameters<typeof checkLink>) => {
  const { state, text } = await checkLink(...args);
  return `${state}: ${text}`;
};

test('accepts a link address only if it is local and the API listens on it', async () => {
  expect(await textOf('192.0.2.1', '0.0.0.0', [])).toMatch(/^error: .*does not have 192\.0\.2\.1/);
  expect(await textOf('127.0.0.2', '127.0.0.1', [])).toMatch(/^error: .*--listen 0\.0\.0\.0/);
  expect(await textOf('127.0.0.1', '127.0.0.1', [])).toMatch(/^ok/);
});

test('reports an etcd port that is in use before anything changes', async () => {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const address = server.address();
  const port = typeof address === 'object' && address ? address.port : 0;
  const found = await checkLink('127.0.0.1', '0.0.0.0', [port]);
  expect(found.state).toBe('error');
  expect(() => assertChecksPassed([found])).toThrow(`Nothing was changed. Address: port ${port}`);
  await new Promise((resolve) => server.close(resolve));
  expect((await checkLink('127.0.0.1', '0.0.0.0', [port])).state).toBe('ok');
});
