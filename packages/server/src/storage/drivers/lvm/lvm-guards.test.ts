/**
 * Checks the LVM drivers against fake commands.
 *
 * @module-tag safety
 */
import { mkdtemp, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { DriverHost } from '../../core/driver.ts';
import { canSkipZeros } from '../../core/volumes.ts';
import * as device from '../device.ts';
import { createLvmDriver } from './lvm.ts';
import { createLvmThinDriver } from './lvm-thin.ts';

beforeEach(() => {
  // The fake commands create no devices.
  vi.spyOn(device, 'deviceExists').mockResolvedValue(true);
  vi.spyOn(device, 'grantDeviceToGuestUser').mockResolvedValue();
  return () => vi.restoreAllMocks();
});

const disk = 'vm-100-disk-0';
const mib = 1024 ** 2;
let folder: string;

const install = (name: string, script = '') =>
  writeFile(join(folder, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
const fake = (name: string, script = '') =>
  install(name, `shift 2\necho "${name} $*" >> ${folder}/calls\n${script}`);
const calls = () => readFile(join(folder, 'calls'), 'utf8');

function setVolumes(volumes: readonly object[], poolAttributes = 'twi-aotz--') {
  const row = {
    lv_tags: '',
    lv_attr: 'Vwi-a-tz--',
    lv_size: '1048576',
    pool_lv: 'pool',
    vg_size: '1073741824',
    vg_free: '1073741824',
  };
  const pool = { lv_name: 'pool', lv_attr: poolAttributes, pool_lv: '' };
  const lv = [pool, ...volumes].map((volume) => ({ ...row, ...volume }));
  return install('lvs', `echo '${JSON.stringify({ report: [{ lv }] })}'`);
}

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-lvm-'));
  vi.stubEnv('PATH', `${folder}:${process.env.PATH}`);
  await writeFile(join(folder, 'calls'), '');
  for (const name of ['lvmconfig', 'udevadm']) await install(name);
  await install('pvs', `echo '${JSON.stringify({ report: [{ pv: [] }] })}'`);
  for (const name of ['lvcreate', 'lvremove', 'lvrename', 'lvchange', 'blkdiscard']) await fake(name);
});
afterEach(async () => {
  vi.unstubAllEnvs();
  await rm(folder, { recursive: true });
});

const host: DriverHost = {
  runFolder: '/nowhere',
  secret: () => undefined,
  exclusive: (_name, work) => work(),
};
const properties = { vgname: 'test', thinpool: 'pool', saferemove: '1' };
const thin = () => createLvmThinDriver({ storage: 'test', type: 'lvmthin', properties }, host);
const thick = () => createLvmDriver({ storage: 'test', type: 'lvm', properties }, host);

it('lets copies skip zeros only if the thin pool zeroes new blocks', async () => {
  await setVolumes([]);
  expect(await canSkipZeros(thin())).toBe(true);
  await setVolumes([], 'twi-aot---');
  expect(await canSkipZeros(thin())).toBe(false);
});

it("explains what to do if another host's volume group has the same name", async () => {
  await install('lvs', 'echo "  Multiple VGs found with the same name: skipping test" >&2; exit 5');
  await expect(thin().status()).rejects.toThrow(/named 'test'.*Unmap/);
});

it('lists a disk with several segments once', async () => {
  const segment = { lv_name: disk, lv_attr: '-wi-------', pool_lv: '' };
  await setVolumes([segment, segment]);
  expect((await thick().list({ content: 'images' })).map(({ name }) => name)).toEqual([disk]);
});

it('keeps the snapshots of a thin disk that cannot be removed', async () => {
  await setVolumes([{ lv_name: disk }, { lv_name: `snap_${disk}_one` }]);
  await fake('lvremove', 'echo "Logical volume in use." >&2; exit 5');
  await expect(thin().remove(disk)).rejects.toThrow(/in use/);
  expect(await calls()).toBe(`lvremove --force test/${disk}\n`);
});

it('does not move a disk to the trash while it is open', async () => {
  await setVolumes([{ lv_name: disk, lv_attr: 'Vwi-aotz--' }]);
  const options = { name: 'vm-100-aside-0123abcd', withSnapshots: true, onlyIfClosed: true };
  await expect(thin().rename(disk, 100, options)).rejects.toThrow(/in use/);
  expect(await calls()).toBe('');
}, 20_000);

it('removes the outgoing volume of an interrupted swap before it renames the image', async () => {
  const [file, name] = [`${disk}.qcow2`, 'vm-100-aside-0123abcd.qcow2'];
  const row = { lv_attr: '-wi-------', pool_lv: '', lv_tags: 'pve-vm-100' };
  await setVolumes([file, `old_${file}`].map((volume) => ({ ...row, lv_name: volume })));
  await thick().rename(file, 100, { name, withSnapshots: true });
  expect(await calls()).toBe(`lvremove --force test/old_${file}\nlvrename test ${file} ${name}\n`);
});

it('fails a snapshot whose volume name is taken', async () => {
  await setVolumes([{ lv_name: disk }]);
  await fake('lvcreate', 'echo "already exists" >&2; exit 5');
  await expect(thin().snapshotCreate(disk, 'one')).rejects.toMatchObject({ code: 'exists' });
});

it("neither removes nor renames an administrator's volumes named restored_*", async () => {
  await setVolumes([disk, `restored_${disk}`, 'restored_mail'].map((name) => ({ lv_name: name })));
  await fake('lvrename', 'exit 5');
  await thin().remove(disk);
  expect(await calls()).toBe(`lvremove --force test/${disk}\n`);
});

it('skips the names of orphaned snapshots and of volumes in another pool', async () => {
  await setVolumes([{ lv_name: `snap_${disk}_one` }]);
  await fake('lvcreate', 'case "$*" in *disk-1*) echo "already exists" >&2; exit 5 ;; esac');
  expect(await thin().allocate({ vmid: 100, format: 'raw', size: 4096 })).toBe('vm-100-disk-2');
});

/** Fakes a device of 24 MiB. `fallocate` fails if the device cannot zero blocks in hardware. */
async function fakeDevice(hasWriteZeroes: boolean): Promise<void> {
  await install('blockdev', `echo ${24 * mib}`);
  await install('fallocate', hasWriteZeroes ? `echo "fallocate $*" >> ${folder}/calls` : 'exit 1');
  await fake('lvextend');
}
const range = (from: number) => `--offset ${from} --length ${24 * mib - from} /dev/test/${disk}`;

it.each([
  [true, false, `fallocate --punch-hole ${range(0)}`],
  [false, false, `blkdiscard ${range(0)}`],
  [false, true, `blkdiscard ${range(21 * mib)}`],
])(
  'zeroes a new thick disk, in hardware: %s, for a copy: %s',
  async (hasWriteZeroes, isOverwritten, command) => {
    await setVolumes([]);
    await fakeDevice(hasWriteZeroes);
    await thick().allocate({ vmid: 100, format: 'raw', size: 21 * mib, isOverwritten });
    expect(await calls()).toContain(`${command}\nlvchange --deltag ryokan-unzeroed test/${disk}\n`);
  },
);

it('enlarges a thick disk only with extents that are already zeroed', async () => {
  const row = { lv_name: disk, lv_attr: '-wi-ao----', pool_lv: '', lv_size: String(4 * mib) };
  await setVolumes([row]);
  await rename(join(folder, 'lvs'), join(folder, 'volumes'));
  const segments = JSON.stringify({ report: [{ seg: [{ seg_pe_ranges: '/dev/sdb:7-11' }] }] });
  await install('lvs', `case "$*" in *seg_pe_ranges*) echo '${segments}' ;; *) volumes ;; esac`);
  await fakeDevice(false);
  await thick().resize(disk, 24 * mib, true);
  const staged = `test/tmp_${disk}_growth`;
  expect((await calls()).trim().split('\n')).toEqual([
    expect.stringMatching(`^lvcreate .* --size ${20 * mib}b test$`),
    expect.stringMatching(`^blkdiscard --offset 0 .* /dev/${staged}$`),
    `lvremove --force ${staged}`,
    `lvextend --size ${24 * mib}b test/${disk} --stripes 1 /dev/sdb:7-11`,
  ]);
});

it('leaves a thick disk at its size if zeroing the added extents fails', async () => {
  await setVolumes([{ lv_name: disk, lv_attr: '-wi-ao----', pool_lv: '' }]);
  await fakeDevice(false);
  await fake('blkdiscard', 'exit 1');
  await expect(thick().resize(disk, 24 * mib, true)).rejects.toThrow();
  expect(await calls()).not.toContain('lvextend');
  expect(await calls()).toContain(`lvremove --force test/tmp_${disk}_growth`);
});

it('refuses to open a disk whose zeroing was interrupted', async () => {
  await setVolumes([{ lv_name: disk, lv_attr: '-wi-------', pool_lv: '', lv_tags: 'ryokan-unzeroed' }]);
  await expect(thick().prepare?.(disk)).rejects.toThrow('not completely created');
});

it('does not zero a volume that is open', async () => {
  await setVolumes([{ lv_name: disk, lv_attr: '-wi-ao----', pool_lv: '' }]);
  await expect(thick().remove(disk)).rejects.toThrow(/in use/);
  expect(await calls()).toBe('');
});

it('does not list a raw volume named old_* as the disk of a guest', async () => {
  await setVolumes([{ lv_name: `old_${disk}`, lv_attr: '-wi-a-----', pool_lv: '' }]);
  expect(await thick().list()).toEqual([]);
});
