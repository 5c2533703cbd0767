/** Checks the arguments passed to a fake `zfs` command. The full conformance suite runs in test/lab. */
import { chmod, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { StorageDriver } from '../core/driver.ts';
import { assertNewestSnapshot } from '../core/volumes.ts';
import { createZfsDriver } from './zfspool.ts';

const gib = 1024 ** 3;
let folder: string;
let driver: StorageDriver;

/** Returns a fake `zfs` script whose first `destroy` fails with "dataset is busy". */
const program = (home: string) => `#!/bin/sh
echo "$*" >> ${home}/calls
case "$1 $5" in
  "list refquota") echo ${gib} ;;
  "list name"|"list name,createtxg") cat ${home}/snapshots 2>/dev/null ;;
  receive*) echo "cannot restore: destination already exists" >&2; exit 1 ;;
  list*) cat ${home}/list ;;
  destroy*|rename*) mkdir ${home}/once 2>/dev/null && echo "cannot destroy: dataset is busy" >&2 && exit 1 ;;
esac
exit 0
`;

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-zfs-'));
  await writeFile(join(folder, 'zfs'), program(folder));
  await chmod(join(folder, 'zfs'), 0o755);
  const rows = [
    ['tank', '-', '0', gib, 8 * gib, '-', 1],
    ['tank/basevol-100-disk-0', '-', gib, gib, 8 * gib, '-', 1],
    ['tank/vm-100-disk-1', gib, '-', gib, 8 * gib, '-', 1],
  ];
  await writeFile(join(folder, 'list'), rows.map((row) => row.join('\t')).join('\n'));
  vi.stubEnv('PATH', `${folder}:${process.env.PATH}`);
  driver = createZfsDriver({ storage: 'tank', type: 'zfspool', properties: { pool: 'tank', sparse: '1' } });
});
afterEach(async () => {
  vi.unstubAllEnvs();
  await rm(folder, { recursive: true });
});

const changes = async () =>
  (await readFile(join(folder, 'calls'), 'utf8'))
    .split('\n')
    .filter((call) => /^(clone|destroy|rename)/.test(call));

it('gives a cloned subvolume the quota of its base and the ACL and xattr options', async () => {
  expect(await driver.linkedClone('basevol-100-disk-0', 101)).toBe('basevol-100-disk-0/subvol-101-disk-0');
  expect(await changes()).toEqual([
    `clone -o acltype=posixacl -o xattr=sa -o snapdir=hidden -o refquota=${gib} tank/basevol-100-disk-0@__base__ tank/subvol-101-disk-0`,
  ]);
});

it('retries renaming a subvolume that is temporarily busy', async () => {
  const name = 'basevol-100-aside-0123abcd';
  await driver.rename('basevol-100-disk-0', 100, { name, withSnapshots: true, onlyIfClosed: true });
  expect(await changes()).toEqual(Array(2).fill(`rename tank/basevol-100-disk-0 tank/${name}`));
});

it('retries removing a volume that is temporarily busy', async () => {
  await driver.remove('vm-100-disk-1');
  expect(await changes()).toEqual(Array(2).fill('destroy -r tank/vm-100-disk-1'));
});

it('lists and removes the snapshot of a killed send, and no other snapshot', async () => {
  const rows = ['__sent__', 'daily'].map((name) => `tank/vm-100-disk-1@${name}\t4096\t1`);
  await writeFile(join(folder, 'list'), rows.join('\n'));
  expect(await driver.leftovers?.()).toMatchObject([
    { name: 'vm-100-disk-1@__sent__', used: 4096, vmid: 100 },
  ]);
  await expect(driver.removeLeftover?.('vm-100-disk-1@daily')).rejects.toThrow('does not exist');
  await driver.removeLeftover?.('vm-100-disk-1@__sent__');
  expect(new Set(await changes())).toEqual(new Set(['destroy -r tank/vm-100-disk-1@__sent__']));
});

const setSnapshots = (...names: readonly string[]) =>
  writeFile(
    join(folder, 'snapshots'),
    names.map((name, txg) => `tank/vm-100-disk-1${name}\t${txg}\n`).join(''),
  );

it('completes an interrupted template conversion before it clones the base image', async () => {
  await driver.linkedClone('basevol-100-disk-0', 101);
  expect(await readFile(join(folder, 'calls'), 'utf8')).toMatch(/^snapshot \S+@__base__$.*^clone/ms);
});

it('does not convert a disk that has the base snapshot of an earlier template', async () => {
  await setSnapshots('@__base__');
  await expect(driver.makeBase('vm-100-disk-1')).rejects.toThrow(/earlier template/);
});

it.each(['@__replicate_100-0_1__', '#mark'])(
  'reports before a rollback that %s prevents it',
  async (name) => {
    await setSnapshots(name, '@one', '@__sent__');
    await assertNewestSnapshot(driver, 'vm-100-disk-1', 'one');
    await setSnapshots('@one', name);
    await expect(assertNewestSnapshot(driver, 'vm-100-disk-1', 'one')).rejects.toThrow(name);
  },
);

it('fails if ZFS refuses an incremental stream because its snapshot exists', async () => {
  const request = { vmid: 100, format: 'raw', name: 'vm-100-disk-1', base: 'one' } as const;
  const received = driver.streams?.receive(request, Readable.from([]), new AbortController().signal);
  await expect(received).rejects.toThrow(/already exists/);
});

it.each([
  ['on', true],
  ['off', undefined],
])('reports the status of a dataset with readonly=%s', async (value, expected) => {
  await writeFile(join(folder, 'list'), ['tank', '-', '0', gib, gib, '-', 1, value].join('\t'));
  expect((await driver.status()).readOnly).toBe(expected);
});
