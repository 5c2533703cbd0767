import { expect, test } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { guestPath, registerGuest } from '../../guests/core/guest-store.ts';
import { documentConsequences } from './documents.ts';

const config = guestPath('qemu', 'pve1', 100);

test.each<[string, Record<string, string | null>, string[]]>([
  ['removes its tag', { [config]: 'tags: web\n' }, ['tagged']],
  ['adds a tag', { [config]: 'tags: prod;web\n' }, []],
  ['moves it to another pool', { 'user.cfg': 'pool:a::::\npool:b::100::\n' }, ['pooled']],
  ['removes the guest', { [config]: null, 'user.cfg': 'pool:a::::\n' }, []],
])('lists the backup jobs that a guest leaves if a request %s', async (_title, written, expected) => {
  const store = new MemoryStore();
  await registerGuest(store, 'qemu', 'pve1', 100, 'tags: prod\n', 'test');
  const jobs = ['tagged\n\ttags prod', 'pooled\n\tpool a', 'every\n\tall 1', 'off\n\tpool a\n\tenabled 0'];
  await store.commit(
    [],
    [
      { path: 'user.cfg', text: 'pool:a::100::\n' },
      { path: 'jobs.cfg', text: jobs.map((job) => `vzdump: ${job}\n`).join('\n') },
    ],
  );
  const changes = Object.entries(written).map(([path, after]) => ({
    path,
    before: store.get(path)?.text ?? null,
    after,
  }));
  expect(documentConsequences(store, changes)).toMatchObject(
    expected.map((id) => ({ action: 'break', kind: 'job', id, vmid: 100 })),
  );
});
