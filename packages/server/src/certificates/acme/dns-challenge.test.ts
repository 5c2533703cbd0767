import { createHmac } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test, vi } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { run } from '../../host/process/exec.ts';
import { providerCall, removeTxtRecord } from './dns-challenge.ts';

const folder = mkdtempSync(join(tmpdir(), 'ryokan-dns-'));
afterAll(() => rmSync(folder, { recursive: true }));

/** Returns the output of a provider function with this body. */
async function callProvider(body: string): Promise<string> {
  const [library, provider] = [join(folder, 'acme.sh'), join(folder, 'dns_test.sh')];
  writeFileSync(library, 'DEFAULT_USER_AGENT=acme.sh/3\n');
  writeFileSync(provider, `dns_test_add() {\n${body}\n}\n`);
  const args = ['-c', providerCall, 'acme.sh', library, provider, 'dns_test_add', 'name', 'value'];
  return (await run('bash', args, { input: 'TEST_Token=x\0' })).stdout.trim();
}

test('a provider can read the response headers of a request that it made in a subshell', async () => {
  const body = '(echo "HTTP/1.1 201 $USER_AGENT" >"$HTTP_HEADER"); cat "$HTTP_HEADER"';
  expect(await callProvider(body)).toBe('HTTP/1.1 201 acme.sh/3');
});

test.each([
  ['sha256', 44],
  ['sha256', 64],
  ['sha256', 65],
  ['sha1', 20],
])('signs with %s and a key of %i bytes, without passing the key to openssl', async (hash, length) => {
  const key = Buffer.from(Array.from({ length }, (_, at) => (at * 37) % 256));
  const sign = `printf data | _hmac ${hash} ${key.toString('hex')}`;
  const openssl = 'openssl() { [[ $* =~ ^dgst\\ -sha[0-9]+\\ -(r|binary)$ ]] && command openssl "$@"; }';
  const expected = createHmac(hash, key).update('data').digest();
  expect(await callProvider(`${openssl}\n${sign} hex\n${sign} | base64`)).toBe(
    `${expected.toString('hex')}\n${expected.toString('base64')}`,
  );
});

test('warns if the TXT record cannot be removed after the validation', async () => {
  const task = { signal: new AbortController().signal, warn: vi.fn(), keep: vi.fn() };
  const plugin = { type: 'dns', id: 'without-provider', lines: [] };
  await removeTxtRecord(new MemoryStore(), plugin, { name: '_acme-challenge.example.org', value: 'x' }, task);
  expect(task.warn).toHaveBeenCalledOnce();
});
