import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, test } from 'vitest';
import type { Caller } from '../access/caller.ts';
import { testServices } from '../node/testing/services.ts';
import type { StorageSummary } from '../storage/core/manager.ts';
import { usableStorages } from './places.ts';

const GiB = 1024 ** 3;

test.each<[string, Record<string, number>, string, number, string]>([
  ['avoids the target of a job', { local: 20, backup: 900 }, 'storage backup', 0, 'local'],
  ['avoids the target of copies', { local: 20, backup: 900 }, 'storage local\n\tcopy-to backup', 0, 'local'],
  ['ignores a disabled job', { local: 20, backup: 900 }, 'storage backup\n\tenabled 0', 0, 'backup'],
  ['takes the target if the others are full', { local: 1, backup: 900 }, 'storage backup', 0, 'backup'],
  [
    'takes the target if the disk fits only there',
    { local: 20, backup: 900 },
    'storage backup',
    50,
    'backup',
  ],
  ['takes local although its job writes there', { local: 900, small: 20 }, 'storage local', 0, 'local'],
])('the choice of a storage for a new disk %s', async (_title, freeGiB, job, diskGiB, expected) => {
  const configOf = (storage: string) => ({ storage, type: 'dir', properties: { content: 'images,backup' } });
  const services = testServices({
    storage: {
      configs: () => Object.keys(freeGiB).map(configOf),
      summary: async (id: string) =>
        partial<StorageSummary>({
          config: configOf(id),
          active: true,
          content: ['images', 'backup'],
          available: (freeGiB[id] ?? 0) * GiB,
        }),
    },
  });
  await services.store.commit([], [{ path: 'jobs.cfg', text: `vzdump: nightly\n\tall 1\n\t${job}\n` }]);
  const caller = partial<Caller>({ can: () => true });
  const [first] = await usableStorages(services, caller, 'images', { neededBytes: diskGiB * GiB });
  expect(first).toBe(expected);
});
