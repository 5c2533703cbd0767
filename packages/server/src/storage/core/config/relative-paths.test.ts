import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { dataPaths } from '../../../host/paths.ts';
import { createDefinition, listDefinitions } from './definitions.ts';
import { migrateToRelativePaths, readStorageConfig } from './relative-paths.ts';

let root: string;
let store: MemoryStore;
const paths = () => dataPaths(join(root, 'copy'));
const storagePaths = () =>
  readStorageConfig(store, paths()).storages.map(({ storage, properties }) => [storage, properties.path]);

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'ryokan-own-folder-'));
  store = new MemoryStore();
});
afterEach(() => rm(root, { recursive: true }));

/**
 * Writes storage.cfg as release 01b17fb did, with absolute paths for `local` and for a storage nested in it.
 */
async function write(local: string): Promise<void> {
  const text = `# mine\ndir: local\n\tpath ${local}\n\tcontent images\n\ndir: fast\n\tpath ${local}/fast\n\ndir: pool\n\tpath /mnt/pool\n`;
  await store.commit([], [{ path: 'storage.cfg', text }]);
}

const expectedPaths = () => [
  ['local', join(root, 'copy/storage')],
  ['fast', join(root, 'copy/storage/fast')],
  ['pool', '/mnt/pool'],
];

describe('storage.cfg with absolute paths', () => {
  it('points to the copied storage directory after the data directory is copied', async () => {
    await mkdir(join(root, 'original/storage'), { recursive: true });
    await writeFile(join(root, 'original/config.db'), '');
    await write(join(root, 'original/storage'));
    await migrateToRelativePaths(store, paths());
    expect(storagePaths()).toEqual(expectedPaths());
    expect(store.get('storage.cfg')?.text).toMatch(/^# mine\ndir: local\n\tpath storage\n\tcontent images\n/);
  });

  it('adapts paths to a moved data directory and makes paths inside the data directory relative', async () => {
    await write(join(root, 'gone/storage'));
    await migrateToRelativePaths(store, paths());
    expect(storagePaths()).toEqual(expectedPaths());
    await write(paths().storage);
    await migrateToRelativePaths(store, paths());
    expect(storagePaths()).toEqual(expectedPaths());
    expect(store.get('storage.cfg')?.text).not.toContain(root);
  });

  it('keeps a custom path whose disk is not mounted at a later start', async () => {
    await mkdir(paths().root);
    await migrateToRelativePaths(store, paths());
    await write(join(root, 'unmounted/storage'));
    const before = store.get('storage.cfg');
    await migrateToRelativePaths(store, paths());
    expect(store.get('storage.cfg')).toEqual(before);
  });

  it('keeps a custom path unchanged', async () => {
    await mkdir(join(root, 'disks/storage'), { recursive: true });
    await write(join(root, 'disks/storage'));
    const before = store.get('storage.cfg');
    await migrateToRelativePaths(store, paths());
    expect(store.get('storage.cfg')).toEqual(before);
  });
});

it('storage definitions are listed with absolute paths and stored with relative paths', async () => {
  const context = { store, paths: paths(), node: 'test1', author: 'root@pam' };
  await mkdir(paths().root, { recursive: true });
  await createDefinition(context, 'dir', 'fast', { path: join(paths().storage, 'fast') });
  const { definitions } = listDefinitions(context);
  expect(definitions.map(({ properties }) => properties.path)).toEqual([
    paths().storage,
    join(paths().storage, 'fast'),
  ]);
  expect(store.get('storage.cfg')?.text).toMatch(/\tpath storage\n.*\tpath storage\/fast\n/s);
});
