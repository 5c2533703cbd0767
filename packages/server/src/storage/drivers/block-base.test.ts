import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { createFlatDriver } from './block-base.ts';
import type { FlatBackend } from './flat-backend.ts';

const gib = 1024 ** 3;

it('allocates many volumes concurrently with one attempt each', async () => {
  const files: string[] = [];
  let attempts = 0;
  const backend: FlatBackend = {
    capabilities: {
      imageFormats: ['raw'],
      snapshot: [],
      linkedClone: [],
      snapshotClone: [],
      independentClones: [],
      localPath: true,
      shared: false,
      liveSnapshot: 'storage',
      rollbackToNewestOnly: false,
      resize: true,
      directIo: true,
      thin: false,
      incrementalSend: false,
    },
    activate: async () => {},
    status: async () => ({ total: 100 * gib, used: 0, available: 100 * gib, active: true }),
    list: async () => files.map((file) => ({ file, size: gib, used: gib })),
    async create(file) {
      attempts++;
      await sleep(1);
      if (files.includes(file)) return false;
      files.push(file);
      return true;
    },
    remove: async () => {},
    resize: async () => {},
    rename: async () => true,
    source: (filename) => ({ driver: 'host_device', filename }),
  };
  const driver = createFlatDriver({ storage: 'pool', type: 'lvm', properties: {} }, backend);
  const request = { vmid: 100, format: 'raw', size: gib } as const;
  const allocated = await Promise.all(Array.from({ length: 32 }, () => driver.allocate(request)));
  expect(new Set(allocated).size).toBe(32);
  expect(attempts).toBe(32);
  // If an explicitly requested name is taken, the allocation fails instead of retrying.
  await expect(driver.allocate({ ...request, name: 'vm-100-disk-3' })).rejects.toMatchObject({
    code: 'exists',
  });
  expect(await driver.allocate(request)).toBe('vm-100-disk-32');
});
