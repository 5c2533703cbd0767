/**
 * Checks the kernel client against a fake `rbd` command and sysfs. test/integration/storage uses a real cluster.
 *
 * @module-tag safety
 */
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readFile, readlink, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { StorageDriver } from '../driver.ts';
import { createRbdDriver } from './rbd.ts';

const disk = 'vm-100-disk-0';
let root: string;

/** The files `fsid` and `id` hold the IDs of the cluster and of every image. */
const program = (home: string) => `#!/bin/sh
shift 4
cd ${home}
echo "$*" >> calls
devices=sys/bus/rbd/devices
case $1 in
  fsid) echo '{"fsid":"'$(cat fsid)'"}' ;;
  info) echo '{"id":"'$(cat id)'","size":4096,"features":["layering"],"flags":[]}' ;;
  snap) echo '[{"id":4,"name":"one"}]' ;;
  map) number=0; while [ -e dev/rbd$number ]; do number=$((number + 1)); done
    touch dev/rbd$number; mkdir $devices/$number; cd $devices/$number
    cp ${home}/fsid cluster_fsid; cp ${home}/id image_id; echo guests > pool; echo > pool_ns
    image=\${2#*/}; echo \${image%@*} > name
    case $2 in *@*) echo \${2#*@} > current_snap; echo 4 > snap_id ;; *) echo - > current_snap ;; esac ;;
  unmap) [ -s $2 ] && echo 'rbd: unmap failed: (16) Device or resource busy' >&2 && exit 16
    rm -r $2 $devices/\${2##*rbd} ;;
esac
`;

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'ryokan-ceph-'));
  for (const name of ['rbd', 'ceph']) await writeFile(join(root, name), program(root), { mode: 0o755 });
  for (const name of ['dev', 'sys/bus/rbd/devices']) await mkdir(join(root, name), { recursive: true });
  await writeFile(join(root, 'id'), '10ab');
  vi.stubEnv('PATH', `${root}:${process.env.PATH}`);
});
afterEach(async () => {
  vi.unstubAllEnvs();
  await rm(root, { recursive: true });
});

const createDriver = () =>
  createRbdDriver(
    { storage: 'ceph', type: 'rbd', properties: { pool: 'guests', monhost: 'monitor', krbd: '1' } },
    { runFolder: join(root, 'run'), secret: () => undefined, exclusive: (_name, work) => work() },
    root,
  );

async function driverOf(fsid: string): Promise<StorageDriver> {
  await writeFile(join(root, 'fsid'), fsid);
  const driver = createDriver();
  await driver.activate();
  return driver;
}

async function deviceOf(driver: StorageDriver, name = disk): Promise<string> {
  await driver.prepare?.(name);
  return basename(await readlink(driver.path(name)));
}

const mapped = () => [0, 1, 2, 3].filter((number) => existsSync(join(root, `dev/rbd${number}`)));

it('keeps apart images with the same name in two clusters', async () => {
  const first = await driverOf('aaaa');
  expect(await deviceOf(first)).toBe('rbd0');
  const second = await driverOf('bbbb');
  expect([await deviceOf(second), await deviceOf(first)]).toEqual(['rbd1', 'rbd0']);
  expect(second.path(disk)).toBe(join(root, 'dev/rbd-pve/bbbb/guests', disk));
  await second.release?.(100);
  expect(mapped()).toEqual([0]);
});

it('does not reuse the mapping of an image that another node has renamed', async () => {
  const driver = await driverOf('aaaa');
  await deviceOf(driver);
  await writeFile(join(root, 'id'), '20cd');
  expect(await deviceOf(driver)).toBe('rbd1');
});

it('unmaps the images and snapshots of a guest, except those that are open', async () => {
  const driver = await driverOf('aaaa');
  await writeFile(join(root, 'dev', await deviceOf(driver, 'vm-100-disk-1')), 'open');
  await deviceOf(driver, 'vm-1000-disk-0');
  await deviceOf(driver);
  await driver.snapshotSource(disk, 'one');
  expect(mapped()).toEqual([0, 1, 2, 3]);
  await createDriver().release?.(100);
  expect(mapped()).toEqual([0, 1]);
  await expect(readlink(driver.path(disk))).rejects.toThrow(/ENOENT/);
  await expect(driver.remove('vm-100-disk-1')).rejects.toThrow(/in use/);
});

it('neither lists the pool nor measures an image without fast-diff for a single query', async () => {
  await (await driverOf('aaaa')).info(disk);
  await createDriver().release?.(100);
  expect(await readFile(join(root, 'calls'), 'utf8')).toBe(
    `fsid --format json\ninfo --format json guests/${disk}\n`,
  );
});
