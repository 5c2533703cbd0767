/**
 * Checks which devices may be wiped, against fake commands. No device with these names exists.
 *
 * @module-tag safety
 */
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import type { Undo, UndoContext, UndoTable } from '../../../tasks/undo.ts';
import { listDefinitions, removeFromNode } from '../../core/config/definitions.ts';
import type { BlockDevice } from './disk.ts';
import { createVolumeGroup, diskUndos, wipe } from './prepare.ts';
import { requireEmptyDisk } from './read.ts';
import { removePool, removeThinPool } from './remove.ts';
import { assertNoStoredData } from './stored-data.ts';

let folder: string;
const task = { log: () => {} };

const fake = (name: string, output = '', code = 0) =>
  writeFile(
    join(folder, name),
    `#!/bin/sh\necho ${name} >> ${folder}/calls\ncat <<'END'\n${output}\nEND\nexit ${code}\n`,
    { mode: 0o755 },
  );
const calls = async () => (await readFile(join(folder, 'calls'), 'utf8')).split('\n');
const report = (...rows: object[]) => JSON.stringify({ report: [{ rows }] });
const disk = (name: string, more: Partial<BlockDevice> = {}): BlockDevice => ({
  path: `/dev/sdtest${name}`,
  type: /\d/.test(name) ? 'part' : 'disk',
  size: 1024 ** 3,
  ...more,
});
const setDisks = (...blockdevices: BlockDevice[]) => fake('lsblk', JSON.stringify({ blockdevices }));

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-disks-'));
  vi.stubEnv('PATH', `${folder}:${process.env.PATH}`);
  for (const name of 'lvmconfig lvremove vgremove wipefs blkdiscard blockdev udevadm zfs zpool'.split(' '))
    await fake(name);
  for (const name of ['pvs', 'vgs', 'lvs']) await fake(name, report());
});
afterEach(async () => {
  vi.unstubAllEnvs();
  await rm(folder, { recursive: true });
});

const status = `  pool: tank
 state: DEGRADED
config:

	NAME                STATE     READ WRITE CKSUM
	tank                DEGRADED     0     0     0
	  mirror-0          DEGRADED     0     0     0
	    /dev/sdtesta1   ONLINE       0     0     0
	    /dev/sdtestb1   ONLINE       0     0     0
	    /dev/sdtestc    FAULTED      0     0     0  corrupted data
	cache
	  /dev/sdtestd      ONLINE       0     0     0
	spares
	  /dev/sdteste      AVAIL

errors: No known data errors`;

async function createPool(): Promise<void> {
  const member = { fstype: 'zfs_member', label: 'tank' };
  const reserved = { parttype: '6a945a3b-1dd2-11b2-99a6-080020736631' };
  await fake('zpool', status);
  await setDisks(
    disk('a', { children: [disk('a1', member), disk('a9', reserved)] }),
    disk('b', { children: [disk('b1', member), disk('b2', { fstype: 'ext4' })] }),
    disk('c', member),
    disk('d'),
    disk('e'),
  );
}

it('selects neither other partitions nor another pool with the same name for wiping', async () => {
  await createPool();
  expect(await removePool('tank', async () => {}, task)).toEqual(
    ['a', 'b1', 'd', 'e'].map((name) => disk(name).path),
  );
});

it.each(['tank/vm-100-disk-0\tvolume\t-\t-', 'tank/data/subvol-101-disk-0\tfilesystem\tnone\tno'])(
  'does not destroy a pool that has the dataset %j',
  async (row) => {
    await createPool();
    await fake('zfs', row);
    await expect(removePool('tank', async () => {}, task)).rejects.toThrow(/still has volumes: tank/);
    expect(await calls()).not.toContain('zpool');
  },
);

it.each([
  ['images/100/vm-100-disk-0.raw', false, true],
  ['sub/images/100/vm-100-disk-0.raw', false, true],
  ['sub/dump/vzdump-qemu-100-2026_01_31-23_59_59.vma', true, true],
  ['sub/dump/vm/100/2026-01-31T23:59:59Z', true, true],
  ['sub/dump/vm/100/2026-01-31T23:59:59Z', false, false],
  ['sub/template/iso/debian.iso', true, false],
])('with %s, erased: %s, refuses to remove the file system: %s', async (file, isErased, isRefused) => {
  const point = join(folder, 'tank');
  await mkdir(dirname(join(point, file)), { recursive: true });
  await writeFile(join(point, file), '');
  await createPool();
  await fake('zfs', `tank\tfilesystem\t${point}\tyes`);
  const configs = () => [{ storage: 'sub', type: 'dir', properties: { path: `${point}/sub`, disable: '1' } }];
  const context = { store: new MemoryStore(), storage: { configs }, settings: { node: 'a' } };
  const removal = removePool('tank', (at) => assertNoStoredData(context, at, isErased), task);
  expect(await removal.then(() => '', String)).toMatch(isRefused ? /still has disks or backups/ : /^$/);
});

it('refuses to remove a file system that a container has as a bind mount', async () => {
  const store = new MemoryStore();
  await store.commit([], [{ path: 'nodes/a/lxc/101.conf', text: `mp0: ${folder}/photos,mp=/srv\n` }]);
  const context = { store, storage: { configs: () => [] }, settings: { node: 'a' } };
  await expect(assertNoStoredData(context, folder, false)).rejects.toThrow('guest 101 uses');
});

it.each(['d', 'e'])('refuses to wipe the cache or spare disk %s of a pool', async (name) => {
  await createPool();
  await expect(wipe(disk(name).path, task)).rejects.toThrow(/in use: ZFS pool tank/);
});

it('refuses to wipe a physical volume while LVM cannot be queried', async () => {
  await setDisks(disk('a', { fstype: 'LVM2_member' }));
  await fake('pvs', '', 5);
  await expect(wipe(disk('a').path, task)).rejects.toThrow(/query failed/);
});

it('refuses to wipe an extended partition that holds logical partitions', async () => {
  await setDisks(disk('a', { children: [disk('a2', { parttype: '0x5' }), disk('a5')] }));
  await expect(wipe(disk('a2').path, task)).rejects.toThrow(/in use: \/dev\/sdtesta5/);
});

it('does not take a disk for empty if udev has missed its file system', async () => {
  await setDisks(disk('a', { pttype: 'gpt' }));
  await fake('wipefs', 'gpt\ngpt\nPMBR');
  await requireEmptyDisk(disk('a').path);
  await fake('wipefs', 'xfs');
  await expect(requireEmptyDisk(disk('a').path)).rejects.toThrow(/not empty: xfs/);
});

it('does not remove an ordinary logical volume that is named as a thin pool', async () => {
  await fake('lvs', report({ lv_name: 'data', lv_attr: '-wi-a-----', pool_lv: '' }));
  await expect(removeThinPool('pve', 'data', task)).rejects.toThrow(/no thin pool/);
  expect(await calls()).not.toContain('lvremove');
});

it('does not clear a disk after a crash, when its name may belong to another disk', async () => {
  await setDisks(disk('a', { fstype: 'ext4' }));
  let undo: Undo | undefined;
  const onLocal: UndoTable['onLocal'] = (_name, given) => {
    undo = given;
  };
  diskUndos({ onLocal } as UndoTable);
  const clear = (interrupted: boolean) => undo?.({ device: disk('a').path }, { interrupted } as UndoContext);
  await expect(clear(true)).rejects.toThrow(/interrupted/);
  await clear(false);
  expect((await calls()).filter((name) => name === 'wipefs')).toHaveLength(1);
});

it('does not clear a disk that another task has taken first', async () => {
  await setDisks(disk('a'));
  await fake('vgcreate', '', 5);
  const undo = vi.fn();
  await expect(createVolumeGroup(disk('a').path, 'data', { ...task, undo })).rejects.toThrow(/vgcreate/);
  expect(undo).not.toHaveBeenCalled();
});

it('keeps a storage without a node list for the other nodes', async () => {
  const store = new MemoryStore();
  await store.commit([], [{ path: 'storage.cfg', text: 'zfspool: tank\n\tpool tank\n' }]);
  const context = { store, paths: { root: folder, storage: folder }, node: 'a', author: 'root@pam' };
  await removeFromNode(context, ({ type }) => type === 'zfspool', ['a', 'b', 'c']);
  const { definitions } = listDefinitions(context);
  expect(definitions.find(({ storage }) => storage === 'tank')?.properties.nodes).toBe('b,c');
});
