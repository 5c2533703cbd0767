import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { createLogger } from '../../../host/log.ts';
import { dataPaths } from '../../../host/paths.ts';
import { defaultStorageConfig } from '../../../storage/core/config/storage-config.ts';
import { createStorageManager } from '../../../storage/core/configured-storages.ts';
import { usersOfSnippet } from './snippet-users.ts';

let root: string;
beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'ryokan-snippets-'));
});
afterEach(() => rm(root, { recursive: true }));

test('finds guests that use a snippet as hookscript or cicustom, also in snapshots or via another storage', async () => {
  const paths = dataPaths(root);
  const store = new MemoryStore();
  const same = `dir: same\n\tpath ${root}/storage/part\n\tcontent-dirs snippets=own\n`;
  const texts = {
    'storage.cfg': `${defaultStorageConfig(paths)}\tcontent-dirs snippets=part/own\n\n${same}`,
    'nodes/pve1/qemu-server/100.conf':
      'cicustom: user=local:snippets/a.yaml,network=local:snippets/b.yaml\n[old]\nhookscript: local:snippets/a.yaml\n',
    'nodes/pve1/lxc/200.conf': 'hookscript: same:snippets/b.yaml\n',
    'nodes/pve1/qemu-server/300.conf':
      'description: local:snippets/a.yaml\ncicustom: user=gone:snippets/a.yaml\n',
  };
  await store.commit(
    [],
    Object.entries(texts).map(([path, text]) => ({ path, text })),
  );
  const storage = createStorageManager({ store, paths, node: 'pve1', log: createLogger('test', 'silent') });
  const users = async (volid: string) =>
    (await usersOfSnippet({ store, storage }, volid)).map(({ vmid, key }) => `${vmid} ${key}`);
  expect(await users('local:snippets/a.yaml')).toEqual(['100 cicustom', '100 hookscript']);
  expect(await users('local:snippets/b.yaml')).toEqual(['200 hookscript', '100 cicustom']);
  expect(await users('same:snippets/a.yaml')).toEqual(['100 cicustom', '100 hookscript']);
  expect(await users('local:snippets/c.yaml')).toEqual([]);
});
