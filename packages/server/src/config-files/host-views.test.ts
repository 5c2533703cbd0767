import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { MemoryStore } from '../config-store/memory-store.ts';
import { dataPaths } from '../host/paths.ts';
import { ConfigTree } from './config-tree.ts';
import { hostViews, writeOnlineNodes } from './host-views.ts';

const paths = dataPaths(mkdtempSync(join(tmpdir(), 'ryokan-views-')));
mkdirSync(paths.run);
afterAll(() => rmSync(paths.root, { recursive: true }));

function open() {
  const store = new MemoryStore();
  const defaults = { 'storage.cfg': 'dir: local\n\tpath storage\n' };
  const tree = new ConfigTree(store, 'one', () => undefined, defaults, hostViews(store, 'one', paths));
  const read = (path: string) => {
    const entry = tree.entry(path);
    return entry?.kind === 'file' ? entry.text : '';
  };
  return { store, tree, read };
}

test('shows absolute paths in storage.cfg, and stores those in the data folder as relative ones', async () => {
  const { store, tree, read } = open();
  expect(read('storage.cfg')).toBe(`dir: local\n\tpath ${paths.storage}\n`);
  const added = '\ndir: nas\n\tpath /mnt/nas\n';
  await tree.write('storage.cfg', read('storage.cfg') + added, 0);
  expect(store.get('storage.cfg')?.text).toBe(`dir: local\n\tpath storage\n${added}`);
  await tree.write('sed1234', read('storage.cfg'), 0);
  await tree.rename('sed1234', 'storage.cfg');
  expect(store.get('storage.cfg')?.text).toBe(`dir: local\n\tpath storage\n${added}`);
});

test('lists the nodes and their state in the read-only file .members', async () => {
  const { store, tree, read } = open();
  expect(tree.list('')).toContain('.members');
  expect(JSON.parse(read('.members'))).toEqual({ nodename: 'one', version: 0 });
  const nodes = Object.fromEntries(
    ['one', 'two', 'three'].map((name, i) => [name, { id: i + 1, address: `192.0.2.${i + 1}` }]),
  );
  await store.commit(
    [],
    [{ path: 'cluster.json', text: JSON.stringify({ name: 'lab', version: 3, nodes }) }],
  );
  writeOnlineNodes(paths, ['one', 'three']);
  expect(JSON.parse(read('.members'))).toMatchObject({
    cluster: { name: 'lab', nodes: 3, quorate: 1 },
    nodelist: { one: { online: 1 }, two: { id: 2, online: 0, ip: '192.0.2.2' }, three: { online: 1 } },
  });
  await expect(tree.write('.members', '', 0)).rejects.toThrow();
});
