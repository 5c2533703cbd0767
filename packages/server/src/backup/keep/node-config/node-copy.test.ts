/**
 * Tests that a reinstalled node does not overwrite the config backup of its predecessor.
 *
 * @module-tag safety
 */

import { mkdir, mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import * as localFiles from '../../../ceph/config/local-files.ts';
import * as units from '../../../ceph/daemons/units.ts';
import { savedOsdKeys } from '../../../ceph/osd/saved-keys.ts';
import { fakePrograms } from '../../../ceph/testing/fake-programs.fixture.ts';
import { markNodeRestored } from '../../../config-store/backup-files.ts';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { testServices, testTask } from '../../../node/testing/services.ts';
import { savedMountPoints } from '../../../storage/core/activation/declared-mounts.ts';
import { BucketDatastore } from '../../../storage/datastore/s3/bucket-datastore.ts';
import type { ObjectStore } from '../../../storage/datastore/s3/client.ts';
import { restoreLoginKeys } from './login-keys.ts';
import { storeNodeCopy } from './node-copy.ts';
import { claimRecoveryKey } from './recovery-key.ts';
import { copyForKey, newerCopies, restoreNodeCopy } from './restore-copy.ts';
import { unsealFile } from './sealed-file.ts';

// Each copy syncs several files, which is slow on a busy disk.
vi.setConfig({ testTimeout: 60_000 });

const drivers = {
  folder: (folder: string) => ({
    capabilities: { localPath: true, content: ['backup'] as const },
    stagingFolder: async () => folder,
    path: (name: string) => join(folder, name.replace('backup/', '')),
  }),
  bucket(folder: string) {
    const client = {
      get: (key: string) => readFile(join(folder, key)).catch(() => undefined),
      put: (key: string, data: Buffer) => writeFile(join(folder, key), data),
    } as ObjectStore;
    const datastore = new BucketDatastore(client, 'bucket', { prefix: '', exclusive: (work) => work() });
    return { datastore, capabilities: { localPath: false } };
  },
};

test.each(['folder', 'bucket'] as const)(
  'keeps the last copy of each key and restore in a %s',
  async (kind) => {
    const root = await mkdtemp(join(tmpdir(), 'ryokan-node-copy-'));
    onTestFinished(() => rm(root, { recursive: true }));
    const folder = join(root, 'dump');
    await mkdir(folder);
    await writeFile(join(root, 'node.json'), '{}');
    const warnings: string[] = [];
    const warn = (line: unknown) => warnings.push(String(line));
    const task = testTask({ warn });
    const install = async () => {
      const store = new MemoryStore();
      const services = testServices({
        store,
        paths: { root, configDb: join(root, 'config.db') },
        storage: { driver: async () => drivers[kind](folder) },
      });
      const key = await claimRecoveryKey(store, 'test');
      return { key, backUp: () => storeNodeCopy(services, 'backup', task) };
    };
    const [lost, reinstalled] = [await install(), await install()];
    for (const node of [lost, lost, reinstalled, reinstalled]) await node.backUp();

    expect(warnings).toEqual([]);
    const names = (await readdir(folder)).sort();
    expect(names).toEqual([
      expect.stringMatching(/^ryokan-node-pve1\.[0-9a-f]{8}\.sealed$/),
      'ryokan-node-pve1.sealed',
    ]);
    await unsealFile(join(folder, names[0] ?? ''), join(root, 'lost'), lost.key);
    await unsealFile(join(folder, names[1] ?? ''), join(root, 'reinstalled'), reinstalled.key);

    const original = join(folder, 'ryokan-node-pve1.sealed');
    expect(copyForKey(original, lost.key)).toBe(join(folder, names[0] ?? ''));
    expect(copyForKey(original, reinstalled.key)).toBe(original);
    const before = await readFile(original);
    await markNodeRestored(root);
    await reinstalled.backUp();
    expect(await readFile(original)).toEqual(before);
    const newer = newerCopies(original);
    expect(newer).toEqual([expect.stringMatching(/^ryokan-node-pve1\.restored-\d{8}T\d{6}Z\.sealed$/)]);
    await restoreNodeCopy(join(folder, ...newer), reinstalled.key, join(root, 'next'));
    expect(await readFile(join(root, 'next', savedMountPoints), 'utf8')).toContain('/proc\n');
  },
);

test('brings back the generated SSH key, and replaces no file', async () => {
  const root = await mkdtemp(join(tmpdir(), 'ryokan-node-copy-'));
  onTestFinished(async () => {
    vi.unstubAllEnvs();
    await rm(root, { recursive: true });
  });
  vi.stubEnv('HOME', root);
  const [ssh, next, copy] = [join(root, '.ssh'), join(root, 'next'), join(root, 'ryokan-node-pve1.sealed')];
  await mkdir(ssh);
  for (const name of ['ryokan', 'ryokan.pub', 'id_rsa'])
    await writeFile(join(ssh, name), `content of ${name}`);
  const store = new MemoryStore();
  const storage = { driver: async () => drivers.folder(root) };
  const services = testServices({ store, paths: { root, configDb: join(root, 'config.db') }, storage });
  await storeNodeCopy(services, 'backup', testTask());
  const key = await claimRecoveryKey(store, 'test');
  const restore = () => restoreNodeCopy(copy, key, next).then(() => restoreLoginKeys(next));

  await rm(ssh, { recursive: true });
  expect(await restore()).toEqual([join(ssh, 'ryokan')]);
  await restore();
  expect((await readdir(ssh)).sort()).toEqual(['ryokan', 'ryokan.pub']);
  expect((await stat(join(ssh, 'ryokan'))).mode & 0o777).toBe(0o600);
  expect(await readdir(join(next, 'machine'))).not.toContain('ssh');

  await writeFile(join(ssh, 'ryokan'), 'a newer key');
  const [renamed = ''] = await restore();
  expect(await readFile(renamed, 'utf8')).toBe('content of ryokan');
  expect(await readFile(join(ssh, 'ryokan'), 'utf8')).toBe('a newer key');
});

test('restores the keys of encrypted OSDs, also after the monitor has lost them', async () => {
  const root = await mkdtemp(join(tmpdir(), 'ryokan-node-copy-'));
  onTestFinished(async () => {
    vi.restoreAllMocks();
    await rm(root, { recursive: true });
  });
  vi.spyOn(localFiles, 'ownsCephFolders').mockReturnValue(true);
  const daemons = vi.spyOn(units, 'localDaemons');
  const store = new MemoryStore();
  const storage = { driver: async () => drivers.folder(root) };
  const services = testServices({ store, paths: { root, configDb: join(root, 'config.db') }, storage });
  const warn = vi.fn();
  const backUp = (type: 'mon' | 'osd', keys: object) => {
    daemons.mockReturnValue([{ type, id: '0' }]);
    fakePrograms({ ceph: { 'config-key dump dm-crypt/': keys } });
    return storeNodeCopy(services, 'backup', testTask({ warn }));
  };
  const [first, second] = [{ 'dm-crypt/osd/a/luks': 'one' }, { 'dm-crypt/osd/b/luks': 'two' }];

  await backUp('osd', first);
  expect(await readdir(root)).not.toContain(savedOsdKeys);
  for (const keys of [first, second, new Error('no quorum')]) await backUp('mon', keys);
  expect(warn.mock.calls.map(String)).toEqual([expect.stringContaining('no quorum')]);

  const next = join(root, 'next');
  await restoreNodeCopy(join(root, 'ryokan-node-pve1.sealed'), await claimRecoveryKey(store, 'test'), next);
  expect(JSON.parse(await readFile(join(next, savedOsdKeys), 'utf8'))).toEqual({ ...first, ...second });
  expect((await stat(join(next, savedOsdKeys))).mode & 0o777).toBe(0o600);
});
