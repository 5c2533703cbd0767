import { expect, test } from 'vitest';
import { configDigest } from '../../config-store/digest.ts';
import { changeOptions, readOptions } from '../../config-store/documents/options-document.ts';
import { sectionsDigest } from '../../config-store/documents/section-document.ts';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { guestPath, readGuest } from '../../guests/core/guest-store.ts';
import { testServices } from '../../node/testing/services.ts';
import { digestKey } from './digest-key.ts';

async function storeWith(path: string, text: string): Promise<MemoryStore> {
  const store = new MemoryStore();
  await store.commit([], [{ path, text }]);
  await digestKey.run(testServices({ store }), { isUpgrade: true });
  return store;
}

test.each([
  ['cores: 1\n', true],
  ['env: PASSWORD=weak\n', false],
  ['lxc.environment: PASSWORD=weak\n', false],
  ['cores: 1\n\n[old]\ncmd: weak\n', false],
])('gives the guest config %j its plain hash as the digest: %s', async (text, isPlain) => {
  const store = await storeWith(guestPath('lxc', 'n1', 100), text);
  expect(readGuest(store, 'lxc', 'n1', 100).digest === configDigest(text)).toBe(isPlain);
});

test('keys the digest of options and sections, and accepts it for one change', async () => {
  const [path, text] = ['datacenter.cfg', 'http_proxy: http://a:weak@proxy\n'];
  const store = await storeWith(path, text);
  const { digest } = readOptions(store, path);
  expect([digest, sectionsDigest(store, path)]).not.toContain(configDigest(text));
  await digestKey.run(testServices({ store }), { isUpgrade: false });
  const change = () => changeOptions(store, path, { set: { keyboard: 'ja' }, digest }, 'test');
  await change();
  await expect(change()).rejects.toMatchObject({ code: 'conflict' });
});
