import { expect, test } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { testServices } from '../../node/testing/services.ts';
import { parseStorageConfig } from '../../storage/core/config/storage-config.ts';
import { SetAsideRecords } from '../../storage/deletion/set-aside-records.ts';
import { setAsideLocations } from './set-aside-locations.ts';

test('keeps a volume set aside for another storage at its location after its own storage is removed', async () => {
  const store = new MemoryStore();
  const { storages } = parseStorageConfig('dir: one\n\tpath /srv/a\n\tshared 1\n\ndir: two\n\tpath /srv/a\n');
  const name = '100/vm-100-disk-0.raw';
  const record = { storage: 'one', backend: 'other', name, reason: 'replaced' };
  await store.commit(
    [],
    [
      { path: 'set-aside/1.json', text: JSON.stringify(record) },
      { path: 'set-aside/2.json', text: '{"stor' },
    ],
  );
  const namesOnOther = () =>
    storages.slice(1).flatMap((config) => new SetAsideRecords(store, 'pve1', config).names());
  expect(namesOnOther()).toEqual([]);
  await setAsideLocations.run(testServices({ store, storage: { configs: () => storages } }), {
    isUpgrade: true,
  });
  expect(namesOnOther()).toEqual([name]);
  expect(store.get('set-aside/2.json')?.text).toBe('{"stor');
});
