import { expect, test } from 'vitest';
import { membersPath } from '../../cluster/members-document.ts';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { dataPaths } from '../../host/paths.ts';
import { currentKeys, renewSharedKeys } from './cluster-keys.ts';

test('renewSharedKeys replaces the signing key and the secret with new, valid keys', async () => {
  const store = new MemoryStore();
  await store.commit([], [{ path: membersPath, text: '{"name":"test","version":1,"nodes":{}}' }]);
  const keys = async () => {
    await renewSharedKeys(store);
    const { signing, secret } = currentKeys(store, dataPaths('/nowhere'));
    return [signing.export({ type: 'pkcs8', format: 'pem' }), secret.toString('hex')];
  };
  const [[oldKey, oldSecret], [newKey, newSecret]] = [await keys(), await keys()];
  expect(newKey).not.toBe(oldKey);
  expect(newSecret).not.toBe(oldSecret);
  expect(newSecret).toHaveLength(64);
});
