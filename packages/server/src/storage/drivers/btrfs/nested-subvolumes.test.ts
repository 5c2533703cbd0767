/**
 * Checks container volumes with a nested subvolume. Directories and a fake `btrfs` command simulate the file system.
 *
 * @module-tag safety
 */
import fs, { mkdir, mkdtemp, realpath, rm, writeFile } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { registerGuest } from '../../../guests/core/guest-store.ts';
import { assertCanRollBack } from '../../../guests/core/snapshots/rollback.ts';
import { lxcDriver } from '../../../guests/lxc/driver.ts';
import { readMounts } from '../../../host/mount-table.ts';
import { testServices } from '../../../node/testing/services.ts';
import type { StorageDriver } from '../../core/driver.ts';
import { createBtrfsDriver } from './btrfs.ts';

const [volume, base] = ['100/subvol-100-disk-0.subvol', '100/basevol-100-disk-1.subvol'];
let root: string;
let driver: StorageDriver;
const nestedIn = (name: string) => join(root, 'images', name, 'nested');

beforeEach(async () => {
  root = await realpath(await mkdtemp(join(tmpdir(), 'ryokan-nested-')));
  for (const name of [volume, `${volume}@one`, base]) await mkdir(nestedIn(name), { recursive: true });
  // btrfs prints paths relative to the root of the file system.
  const mount = (await readMounts())
    .filter(({ point }) => !relative(point, root).startsWith('..'))
    .reduce((best, other) => (other.point.length >= best.point.length ? other : best));
  const printed = join(mount.root, relative(mount.point, root)).slice(1);
  const program = `#!/bin/sh
for last; do :; done
case $2 in
  list) echo "ID 257 gen 9 top level 5 path ${printed}\${last#${root}}/nested" ;;
  snapshot) mkdir "$last" ;;
  rootid) echo 257 ;;
esac
`;
  await writeFile(join(root, 'btrfs'), program, { mode: 0o755 });
  vi.stubEnv('PATH', `${root}:${process.env.PATH}`);
  const { lstat, statfs } = fs;
  vi.spyOn(fs, 'lstat').mockImplementation(async (path) => Object.assign(await lstat(path), { ino: 256 }));
  vi.spyOn(fs, 'statfs').mockImplementation(async (path) =>
    Object.assign(await statfs(path), { type: 0x9123683e }),
  );
  syncBuiltinESMExports();
  driver = createBtrfsDriver({ storage: 'pool', type: 'btrfs', properties: { path: root } });
});
afterEach(async () => {
  vi.restoreAllMocks();
  syncBuiltinESMExports();
  vi.unstubAllEnvs();
  await rm(root, { recursive: true });
});

async function checkRollback(): Promise<void> {
  const store = new MemoryStore();
  const rootfs = `rootfs: pool:${volume}\n`;
  await registerGuest(store, 'lxc', 'one', 100, `${rootfs}\n[one]\n${rootfs}`, 'test');
  const config = { storage: 'pool', type: 'btrfs', properties: { path: root } };
  const storage = { driver: async () => driver, config: () => config, configs: () => [config] };
  const services = { store, settings: { node: 'one' }, storage };
  await assertCanRollBack(testServices(services), lxcDriver, 100, 'one');
}

describe.each([
  ['a snapshot', () => driver.snapshotCreate(volume, 'two')],
  ['a linked clone', () => driver.linkedClone(base, 101)],
  ['a rollback', checkRollback],
])('%s', (_name, operation) => {
  it('is refused if a nested subvolume has files', async () => {
    for (const name of [volume, base]) await writeFile(join(nestedIn(name), 'data'), '');
    await expect(operation()).rejects.toThrow(/nested' is a nested btrfs subvolume/);
  });

  it('is allowed if the nested subvolume is empty', async () => {
    await operation();
  });
});

it('finds a subvolume without running btrfs', async () => {
  await writeFile(join(root, 'btrfs'), '#!/bin/sh\nexit 2\n');
  await expect(driver.info(volume)).rejects.toThrow('btrfs');
  await driver.assertExists?.(volume);
  await expect(driver.assertExists?.('100/subvol-100-disk-9.subvol')).rejects.toMatchObject({
    code: 'not-found',
  });
});
