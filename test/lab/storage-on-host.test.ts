/**
 * Tests the storage types that the host's own kernel supports. Kills a process in the middle of each
 * operation and copies disks between every pair of storages. The other storage-*.test.ts files cover the
 * remaining types.
 *
 * @module-tag safety
 */
import { mkdir, mkdtemp, rm, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { run } from '../../packages/server/src/host/process/exec.ts';
import { storageTypes } from '../../packages/server/src/storage/core/registry.ts';
import { createSubvolume, deleteSubvolume } from '../../packages/server/src/storage/tools/btrfs.ts';
import { bundleInside } from '../support/lab/kernel-lab.ts';
import { CephCluster } from '../support/storage/ceph-cluster.ts';
import { type DriverDefinition, type KilledSubject, killChecks } from '../support/storage/driver-kills.ts';
import { copyBetweenAllStorages } from '../support/storage/storage-pairs.ts';
import { minimalDriverHost, storageSubject } from '../support/storage/storage-subject.ts';

let folder: string;
let program: string;
let cluster: CephCluster;
let count = 0;

beforeAll(async () => {
  folder = await mkdtemp('/tmp/ryokan-storages-');
  program = await bundleInside('driver-process');
  const image = join(folder, 'image');
  await writeFile(image, '');
  await truncate(image, 2 * 1024 ** 3);
  await run('mkfs.btrfs', ['-q', image]);
  await mkdir(join(folder, 'btrfs'));
  await run('mount', ['-o', 'loop,nobarrier', image, join(folder, 'btrfs')]);
  cluster = await CephCluster.start('disks');
}, 300_000);
afterAll(async () => {
  await cluster?.stop();
  await run('umount', [join(folder, 'btrfs')]);
  await rm(folder, { recursive: true });
});

function createKillSubject(definition: DriverDefinition, cleanup: () => Promise<unknown>): KilledSubject {
  const { type, properties, secrets, runFolder } = definition;
  const config = { storage: 'test', type, properties };
  const createDriver = () => {
    const driver = storageTypes[type]?.create(config, minimalDriverHost(runFolder, secrets));
    if (!driver) throw new Error(`there is no storage type ${type}`);
    return driver;
  };
  return { program, definition, subject: storageSubject(createDriver, cleanup) };
}

async function directory(properties: Record<string, string>): Promise<KilledSubject> {
  const path = join(folder, `dir${++count}`);
  await mkdir(path);
  const definition = { type: 'dir', properties: { path, format: 'qcow2', ...properties }, runFolder: folder };
  return createKillSubject(definition, () => rm(path, { recursive: true }));
}

killChecks('dir', () => directory({}));
killChecks('dir with snapshots as volume chains', () => directory({ 'snapshot-as-volume-chain': '1' }));
killChecks('btrfs', async () => {
  const path = join(folder, 'btrfs', String(++count));
  await createSubvolume(path);
  return createKillSubject({ type: 'btrfs', properties: { path }, runFolder: folder }, () =>
    deleteSubvolume(path),
  );
});
killChecks('rbd', async () => {
  const properties = { pool: 'disks', monhost: cluster.monitor };
  const secrets = { keyring: cluster.keyring };
  return createKillSubject(
    { type: 'rbd', properties, secrets, runFolder: join(folder, 'rbd') },
    async () => {},
  );
});

it('copies disks between every pair of storages without changing their data', async () => {
  const path = join(folder, 'btrfs/pairs');
  await createSubvolume(path);
  const text = `dir: files
\tpath ${join(folder, 'files')}
\tcontent images

dir: layers
\tpath ${join(folder, 'layers')}
\tcontent images
\tformat qcow2
\tsnapshot-as-volume-chain 1

btrfs: subvolumes
\tpath ${path}
\tcontent images

rbd: ceph
\tpool disks
\tmonhost ${cluster.monitor}
\tcontent images

`;
  const documents = { 'priv/ceph/ceph.keyring': cluster.keyring };
  const pairs = await copyBetweenAllStorages(text, join(folder, 'pairs'), documents);
  for (const from of ['files', 'layers', 'subvolumes', 'ceph'])
    for (const to of ['files', 'layers', 'subvolumes', 'ceph'])
      expect(pairs.some((pair) => pair.startsWith(`${from} `) && pair.includes(` -> ${to} `))).toBe(true);
}, 1_200_000);
