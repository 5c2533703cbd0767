/**
 * Checks how many external commands the volume operations run. Each should need only one query and one
 * change.
 */
import { chmod, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, it, vi } from 'vitest';
import type { DriverHost, StorageDriver } from '../core/driver.ts';
import * as device from './device.ts';
import { createLvmDriver } from './lvm/lvm.ts';
import { SharedMappings } from './lvm/lvm-mappings.ts';
import { createLvmThinDriver } from './lvm/lvm-thin.ts';
import { createZfsDriver } from './zfspool.ts';

beforeEach(() => {
  // The fake commands create no devices.
  vi.spyOn(device, 'deviceExists').mockResolvedValue(true);
  vi.spyOn(device, 'grantDeviceToGuestUser').mockResolvedValue();
  return () => vi.restoreAllMocks();
});

const GiB = 1024 ** 3;
let folder: string;

/** Installs a fake executable that records its invocation and prints `output`. */
async function installFakeProgram(name: string, output = ''): Promise<void> {
  const path = join(folder, name);
  await writeFile(join(folder, `${name}.out`), output);
  await writeFile(path, `#!/bin/sh\necho "${name} $1" >> ${folder}/calls\ncat ${folder}/${name}.out\n`);
  await chmod(path, 0o755);
}

const calls = async () => (await readFile(join(folder, 'calls'), 'utf8')).trim().split('\n');

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-programs-'));
  vi.stubEnv('PATH', `${folder}:${process.env.PATH}`);
  const row = { lv_tags: '', lv_time: '1', vg_size: String(9 * GiB), vg_free: String(8 * GiB), thin_id: '1' };
  const pool = {
    metadata_percent: '25',
    lv_name: 'pool',
    lv_attr: 'twi-aotz--',
    lv_size: String(8 * GiB),
    pool_lv: '',
  };
  const disk = { lv_name: 'vm-100-disk-0', lv_attr: 'Vwi-a-tz--', lv_size: String(GiB), pool_lv: 'pool' };
  const full = { lv_name: 'vm-200-disk-0', lv_attr: '-wi-------', lv_size: String(GiB), pool_lv: '' };
  const usage = { data_percent: '10', seg_pe_ranges: '/dev/sda:0-255' };
  const lv = [pool, disk, full].map((volume) => ({ ...row, ...usage, ...volume }));
  await installFakeProgram('lvs', JSON.stringify({ report: [{ lv }] }));
  for (const name of ['lvcreate', 'lvremove', 'lvextend', 'lvrename', 'lvchange'])
    await installFakeProgram(name);
  // These commands do not change the volume group.
  for (const name of ['blockdev', 'fallocate'])
    await writeFile(join(folder, name), `#!/bin/sh\necho ${2 * GiB}\n`, { mode: 0o755 });
  // The filters are cached across operations, so this command is not counted.
  await writeFile(join(folder, 'lvmconfig'), '#!/bin/sh\n', { mode: 0o755 });
  const datasets = [
    ['tank', '-', '0', GiB, 8 * GiB, '-', 1],
    ['tank/vm-100-disk-0', GiB, '-', GiB, 8 * GiB, '-', 1],
  ];
  await installFakeProgram('zfs', datasets.map((dataset) => dataset.join('\t')).join('\n'));
});
beforeEach(() => writeFile(join(folder, 'calls'), ''));
afterAll(async () => {
  vi.unstubAllEnvs();
  await rm(folder, { recursive: true });
});

const config = (type: string, properties: Record<string, string>) => ({ storage: 'test', type, properties });
const host: DriverHost = {
  runFolder: '/nowhere',
  secret: () => undefined,
  exclusive: (_name, work) => work(),
};

it('modifies a shared volume group only while holding the cluster lock', async () => {
  const steps: string[] = [];
  const exclusive: DriverHost['exclusive'] = async (name, work) => {
    await writeFile(join(folder, 'calls'), '');
    const result = await work();
    steps.push(`${name}: ${(await calls()).filter((call) => !call.startsWith('lvs')).join(', ')}`);
    await writeFile(join(folder, 'calls'), '');
    return result;
  };
  // Activation changes only this node's kernel.
  vi.spyOn(SharedMappings.prototype, 'activate').mockResolvedValue();
  const shared = config('lvm', { vgname: 'san', shared: '1' });
  const driver = createLvmDriver(shared, { ...host, exclusive });
  await driver.remove('vm-200-disk-0');
  await driver.resize('vm-200-disk-0', 2 * GiB, true);
  await driver.rename('vm-200-disk-0', 300, { name: 'vm-300-disk-7' });
  expect(steps).toEqual([
    expect.stringMatching(/^lvm-san: lvremove/),
    // The added extents are zeroed in a temporary volume, outside the lock.
    expect.stringMatching(/^lvm-san: lvcreate/),
    expect.stringMatching(/^lvm-san: lvremove.*, lvextend/),
    expect.stringMatching(/^lvm-san: lvrename.*, lvchange/),
  ]);
  // No modifying command ran outside the lock.
  expect((await readFile(join(folder, 'calls'), 'utf8')).replaceAll(/^lvs.*\n/gm, '')).toBe('');
});

async function makeAndRemove(driver: StorageDriver): Promise<void> {
  expect(await driver.allocate({ vmid: 100, format: 'raw', size: GiB })).toBe('vm-100-disk-1');
  await driver.remove('vm-100-disk-0');
}

it('runs one query and one change per LVM-thin allocation or removal', async () => {
  await makeAndRemove(createLvmThinDriver(config('lvmthin', { vgname: 'data', thinpool: 'pool' }), host));
  expect((await calls()).map((call) => call.split(' ')[0])).toEqual(['lvs', 'lvcreate', 'lvs', 'lvremove']);
});

it('reports the provisioned size of thin storages', async () => {
  const lvm = createLvmThinDriver(config('lvmthin', { vgname: 'data', thinpool: 'pool' }), host);
  expect(await lvm.status()).toMatchObject({ total: 8 * GiB, provisioned: GiB, metadata: 0.25 });
  const zfs = createZfsDriver(config('zfspool', { pool: 'tank', sparse: '1' }));
  expect(await zfs.status()).toMatchObject({ total: 9 * GiB, provisioned: GiB });
});

it('runs one query and one change per ZFS allocation or removal', async () => {
  await makeAndRemove(createZfsDriver(config('zfspool', { pool: 'tank', sparse: '1' })));
  expect(await calls()).toEqual(['zfs list', 'zfs create', 'zfs list', 'zfs destroy']);
});
