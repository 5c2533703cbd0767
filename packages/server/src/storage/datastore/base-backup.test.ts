import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { Datastore, NewBackupRequest } from './datastore.ts';
import { FolderDatastore } from './folder-datastore.ts';
import { MemoryObjects, siteOn } from './s3/testing/bucket-testbed.ts';

async function folder(): Promise<Datastore> {
  const path = await mkdtemp(join(tmpdir(), 'ryokan-base-'));
  onTestFinished(() => rm(path, { recursive: true }));
  return new FolderDatastore(path);
}

test.each([
  ['folder', folder],
  ['bucket', async () => siteOn(new MemoryObjects())],
])(
  "builds on the guest's own backup in a %s where another site has added newer ones",
  async (_kind, open) => {
    const datastore = await open();
    const backUp = async (request: Pick<NewBackupRequest, 'isOwn'> = {}) => {
      const backup = await datastore.begin({ type: 'vm', vmid: 100, time: 1000, ...request });
      await backup.finish();
      return backup;
    };
    const own = [(await backUp()).name, (await backUp()).name];
    await backUp();
    const unreadable = await backUp();
    const next = await backUp({
      isOwn: async (name) =>
        name === unreadable.name ? Promise.reject(new Error('no key')) : own.includes(name),
    });
    expect(next.lastName).toBe(own[1]);
    expect(next.name > unreadable.name).toBe(true);
    expect((await backUp({ isOwn: async () => false })).lastName).toBe(next.name);
  },
);
