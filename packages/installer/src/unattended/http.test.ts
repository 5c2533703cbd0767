import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { userCertificate } from '@ryokan/server/certificates/testing/certificates.fixture.ts';
import { expect, onTestFinished, test } from 'vitest';
import { fakeSystem } from '../run/testing/live-testbed.ts';
import { fetchWithRetries } from './http.ts';

test('sends nothing to a server with an unknown certificate unless the fingerprint matches', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-installer-http-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const { cert, key, fingerprint } = await userCertificate(folder);
  let requests = 0;
  const server = createServer({ cert, key }, (_request, response) => response.end(`request ${++requests}`));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const { system, said } = fakeSystem();
  await expect(fetchWithRetries({ url }, system)).rejects.toThrow('is not trusted');
  await expect(fetchWithRetries({ url, fingerprint: '0'.repeat(64) }, system)).rejects.toThrow(
    'expected 00:00',
  );
  expect(String(await fetchWithRetries({ url, fingerprint: fingerprint.replaceAll(':', '') }, system))).toBe(
    'request 1',
  );
  expect(said).toEqual([]);
});
