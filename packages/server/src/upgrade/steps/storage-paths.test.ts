import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { dataPaths } from '../../host/paths.ts';
import { testServices } from '../../node/testing/services.ts';
import { readStorageConfig } from '../../storage/core/config/relative-paths.ts';
import { relativeStoragePaths } from './storage-paths.ts';

let root: string;
let store: MemoryStore;
const paths = () => dataPaths(join(root, 'copy'));
const storagePaths = () =>
  readStorageConfig(store, paths()).storages.map(({ storage, properties }) => [storage, properties.path]);

const convert = (isUpgrade = true) =>
  relativeStoragePaths.run(testServices({ store, paths: paths() }), { isUpgrade });

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'ryokan-own-folder-'));
  store = new MemoryStore();
});
afterEach(() => rm(root, { recursive: true }));

/**
 * Writes storage.cfg as format 1 did, with absolute paths for `local` and for a storage nested in it.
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
    await convert();
    expect(storagePaths()).toEqual(expectedPaths());
    expect(store.get('storage.cfg')?.text).toMatch(/^# mine\ndir: local\n\tpath storage\n\tcontent images\n/);
  });

  it('adapts paths to a moved data directory and makes paths inside the data directory relative', async () => {
    await write(join(root, 'gone/storage'));
    await convert();
    expect(storagePaths()).toEqual(expectedPaths());
    await write(paths().storage);
    await convert();
    expect(storagePaths()).toEqual(expectedPaths());
    expect(store.get('storage.cfg')?.text).not.toContain(root);
  });

  it('keeps a custom path whose disk is not mounted in a later format, and removes the marker', async () => {
    await mkdir(paths().root);
    await writeFile(join(paths().root, 'paths-converted'), '');
    await write(join(root, 'unmounted/storage'));
    const before = store.get('storage.cfg');
    await convert();
    expect(await readdir(paths().root)).toEqual([]);
    await convert(false);
    expect(store.get('storage.cfg')).toEqual(before);
  });

  it('keeps a custom path whose disk is not mounted in a restored config of a later format', async () => {
    await store.commit([], [{ path: 'priv/approvals.json', text: '{}' }]);
    await write(join(root, 'unmounted/storage'));
    const before = store.get('storage.cfg');
    await convert();
    expect(store.get('storage.cfg')).toEqual(before);
  });

  it('keeps a custom path unchanged', async () => {
    await mkdir(join(root, 'disks/storage'), { recursive: true });
    await write(join(root, 'disks/storage'));
    const before = store.get('storage.cfg');
    await convert();
    expect(store.get('storage.cfg')).toEqual(before);
  });
});
