import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { readDns, readHosts, writeHosts } from './name-resolution.ts';

const before = '127.0.0.1 localhost\nan old mistake\n';
let etc: string;

beforeEach(async () => {
  etc = await mkdtemp(join(tmpdir(), 'etc-'));
  vi.stubEnv('RYOKAN_ETC', etc);
  await writeFile(join(etc, 'hosts'), before);
});
afterEach(async () => {
  vi.unstubAllEnvs();
  await rm(etc, { recursive: true });
});

test.each([
  '192.0.2.2\u3000pve2',
  '192.0.2.2 pve2\u00a0',
  '\ufeff192.0.2.2 pve2',
  '192.0.2.02 pve2',
  './hosts.new',
  '/var/lib/ryokan',
  '127.0.0.1 localhost\npve2 192.0.2.2',
])('keeps the hosts file if the new content is %j', async (data) => {
  await expect(writeHosts(data, undefined)).rejects.toMatchObject({ errors: { data: expect.any(String) } });
  expect(readHosts().data).toBe(before);
});

test('accepts comments, IPv6 zones and the lines that the hosts file already has', async () => {
  const data = `${before}\n# a\u3000note\n  ::1\tlocalhost # note\r\nfe80::1%lo my_host\n`;
  await writeHosts(data, undefined);
  expect(readHosts().data).toBe(data);
});

test('refuses the second of two simultaneous changes with the same digest', async () => {
  const { digest } = readHosts();
  const texts = ['192.0.2.1 one', '192.0.2.2 two'].map((line) => `${before}${line}\n`);
  const results = await Promise.allSettled(texts.map((text) => writeHosts(text, digest)));
  expect(results.map(({ status }) => status)).toEqual(['fulfilled', 'rejected']);
  expect(readHosts().data).toBe(texts[0]);
});

test('reports the search domains that the resolver uses, which are those of the last line', async () => {
  await writeFile(join(etc, 'resolv.conf'), 'domain a.test\nsearch a.test\tb.test\nnameserver 127.0.0.53\n');
  expect(readDns()).toEqual({ search: 'a.test b.test', servers: ['127.0.0.53'] });
});
