/**
 * Tests a storage driver from an npm package, as described in docs/adding-a-storage-driver.md. The driver is
 * loaded by package name and must pass the same conformance suite as the built-in drivers.
 */

import { cp, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import type { StorageDriver } from '../../../packages/server/src/storage/core/driver.ts';
import { loadExternalDrivers } from '../../../packages/server/src/storage/core/external-drivers.ts';
import { requireStorageType, storageTypes } from '../../../packages/server/src/storage/core/registry.ts';
import { driverConformance } from '../../../packages/server/src/storage/testing/driver-conformance.ts';
import { projectRoot, startNode } from '../../support/node/node.ts';
import { checkReplicaStaging } from '../../support/storage/replica-staging.ts';
import { servicesWithStorages } from '../../support/storage/storage-services.ts';
import { minimalDriverHost, storageSubject } from '../../support/storage/storage-subject.ts';

let folder: string;
const problems: unknown[] = [];

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-drivers-'));
  await writeFile(join(folder, 'package.json'), '{}');
  // Create the same layout as `npm install --prefix`.
  const name = 'ryokan-storage-folder';
  await cp(join(projectRoot, 'test/fixtures/storage-driver-folder'), join(folder, 'node_modules', name), {
    recursive: true,
  });
  const log = { warn: (problem: unknown) => void problems.push(problem) };
  await loadExternalDrivers(folder, [name, 'ryokan-storage-missing'], partial(log));
});
afterAll(() => rm(folder, { recursive: true }));

it('loads a driver by package name and logs a warning for a missing package', () => {
  expect(requireStorageType(storageTypes, 'folder')).toMatchObject({ required: ['path'], fixed: ['path'] });
  expect(problems).toEqual([expect.objectContaining({ package: 'ryokan-storage-missing' })]);
});

it('stages the changes to a replica', async () => {
  const text = `folder: disks\n\tpath ${folder}/replicas\n\tcontent images\n`;
  await checkReplicaStaging(await servicesWithStorages(text, folder), 'disks');
});

it('provides guest disks on a node after the documented installation steps', async () => {
  const node = await startNode();
  try {
    const drivers = join(node.dataDir, 'drivers');
    await run('npm', [
      'install',
      '--offline',
      '--prefix',
      drivers,
      join(projectRoot, 'test/fixtures/storage-driver-folder'),
    ]);
    const file = join(node.dataDir, 'node.json');
    const settings = JSON.parse(await readFile(file, 'utf8')) as object;
    await writeFile(file, JSON.stringify({ ...settings, storageDrivers: ['ryokan-storage-folder'] }));
    await node.down();
    await node.up();
    await node.cli('pvesm', 'add', 'folder', 'disks', '--path', join(folder, 'of a node'));
    // `qm create` runs as a task, so this checks that workers load the driver too.
    await node.cli('qm', 'create', '100', '--scsi0', 'disks:1');
    expect((await node.cli('pvesm', 'list', 'disks')).stdout).toContain('disks:vm-100-disk-0');
    await node.cli('qm', 'destroy', '100');
    expect((await node.cli('pvesm', 'list', 'disks', '--noheader')).stdout).toBe('');
  } finally {
    await node.stop();
  }
}, 120_000);

let count = 0;
driverConformance('driver from an npm package', async () => {
  const path = join(folder, `disks${++count}`);
  const config = { storage: 'toy', type: 'folder', properties: { path } };
  const createDriver = (): StorageDriver =>
    requireStorageType(storageTypes, 'folder').create(config, minimalDriverHost(folder));
  return storageSubject(createDriver, () => rm(path, { recursive: true, force: true }));
});
