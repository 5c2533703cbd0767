import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { btrfsCheck, lvmRaidCheck, mdArraysCheck, zfsPoolsCheck } from './pool-health.ts';
import { smartCheck } from './smart-health.ts';
import type { SmartReport } from './smart-report.ts';

function sysfs(files: Readonly<Record<string, string>>): string {
  const root = mkdtempSync(join(tmpdir(), 'ryokan-sysfs-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), `${text}\n`);
  }
  return root;
}

const pool = (name: string, state: string, second: string, errors = 'No known data errors') =>
  `  pool: ${name}\n state: ${state}\nconfig:\n\n\tNAME STATE READ WRITE CKSUM\n\t${name} ${state} 0 0 0\n\t  mirror-0 ${state} 0 0 0\n\t    sda ONLINE 0 0 0\n\t    sdb ${second}\n\tspares\n\t  sdc AVAIL\n\nerrors: ${errors}\n`;

test('reports ZFS pools that are degraded, count errors or have lost data', async () => {
  const output = [
    pool('good', 'ONLINE', 'ONLINE 0 0 0'),
    pool('degraded', 'DEGRADED', 'UNAVAIL 0 0 0  was /dev/sdb1'),
    pool('flaky', 'ONLINE', 'ONLINE 0 0 7'),
    pool('lost', 'ONLINE', 'ONLINE 0 0 0', "2 data errors, use '-v' for a list"),
  ].join('\n');
  const sys = sysfs({ 'module/zfs/version': '2.3' });
  expect(await zfsPoolsCheck(sys, async () => output).run()).toMatchObject([
    { id: 'pool-zfs-degraded', severity: 'danger', evidence: 'DEGRADED, sdb UNAVAIL' },
    {
      id: 'pool-zfs-flaky',
      severity: 'warning',
      evidence: 'ONLINE, sdb ONLINE (read 0, write 0, checksum 7)',
    },
    { id: 'pool-zfs-lost', severity: 'danger' },
  ]);
  expect(await zfsPoolsCheck(sys, async () => 'no pools available\n').run()).toEqual([]);
});

test('starts no program if the kernel has no ZFS or LVM RAID', async () => {
  const refuse = () => Promise.reject(new Error('started'));
  for (const check of [zfsPoolsCheck, lvmRaidCheck]) expect(await check(sysfs({}), refuse).run()).toEqual([]);
});

test('reports degraded md arrays and LVM volumes, and btrfs errors', async () => {
  const sys = sysfs({
    'block/md0/md/degraded': '0',
    'block/md1/md/degraded': '1',
    'module/dm_raid/refcnt': '1',
    'fs/btrfs/good/devinfo/1/error_stats': 'write_errs 0\ncorruption_errs 0',
    'fs/btrfs/bad/devinfo/1/error_stats': 'write_errs 0\ncorruption_errs 30',
  });
  const volumes = async () =>
    ['', 'partial'].map((status, i) => ({ vg_name: `vg${i}`, lv_name: 'lv', lv_health_status: status }));
  expect(await mdArraysCheck(sys).run()).toMatchObject([{ id: 'pool-md-md1', severity: 'danger' }]);
  expect(await lvmRaidCheck(sys, volumes).run()).toMatchObject([{ id: 'pool-lvm-vg1', severity: 'danger' }]);
  expect(await btrfsCheck(sys).run()).toMatchObject([
    { id: 'pool-btrfs-bad', evidence: 'devid 1 corruption_errs 30' },
  ]);
});

const disks = async () => [
  { path: '/dev/sda', type: 'disk', size: 1, serial: 'S1' },
  { path: '/dev/sdb', type: 'disk', size: 1, tran: 'iscsi' },
  { path: '/dev/vda', type: 'disk', size: 1 },
];
const passed = { smart_status: { passed: true } };
const attribute = (id: number, raw: string, name = 'A') => ({
  ...passed,
  ata_smart_attributes: { table: [{ id, name, when_failed: '', raw: { string: raw } }] },
});
const sasErrors = (operation: string, uncorrected: number) => ({
  ...passed,
  scsi_grown_defect_list: 0,
  scsi_error_counter_log: {
    [operation]: { total_errors_corrected: 9000, total_uncorrected_errors: uncorrected },
  },
});
const saying = (string: string) => ({ smartctl: { messages: [{ string }] } });

test.each<[string, object, string[]]>([
  ['a healthy disk', attribute(5, '0'), []],
  ['a high count of power-on hours', attribute(9, '40000'), []],
  ['pending sectors', attribute(197, '8'), ['warning']],
  ['a SAS disk that has corrected all errors', sasErrors('read', 0), []],
  ['a SAS disk with uncorrected read errors', sasErrors('read', 12), ['warning']],
  ['a SAS disk with uncorrected write errors', sasErrors('write', 1), ['warning']],
  ['a worn SSD', { ...passed, nvme_smart_health_information_log: { percentage_used: 95 } }, ['warning']],
  ['reads that are counted under the ID of errors', attribute(198, '900', 'Host_Reads_GiB'), []],
  ['a disk in standby', saying('Device is in STANDBY mode, exit(2)'), []],
  ['a RAID volume', saying("DELL or MegaRaid controller, please try adding '-d megaraid,N'"), []],
  ['a failing disk', { smart_status: { passed: false } }, ['danger']],
  ['a disk without SMART', { smart_support: { available: false } }, ['info']],
  ['a disk that cannot be opened', saying('Smartctl open device: /dev/sda failed'), ['unknown']],
])('rates %s', async (_name, report, severities) => {
  const found = await smartCheck(disks, async () => report as SmartReport).run();
  expect(found.map(({ id, severity }) => `${id} ${severity}`)).toEqual(
    severities.map((name) => `smart-S1 ${name}`),
  );
});

test('reports a missing smartctl as unknown', async () => {
  const withoutTool = smartCheck(disks, () => Promise.reject(new Error('not installed')));
  expect(await withoutTool.run()).toMatchObject([{ severity: 'unknown' }]);
});

test('a healthy disk does not hide a failing one with the same serial number', async () => {
  const twins = async () =>
    ['/dev/sda', '/dev/sdb'].map((path) => ({ path, type: 'disk', size: 1, serial: '0' }));
  const check = smartCheck(twins, async (path) => ({ smart_status: { passed: path === '/dev/sdb' } }));
  expect(await check.run()).toMatchObject([{ subject: 'disk/sda', severity: 'danger' }]);
});

test('reports errors that ZFS counts on a group of disks', async () => {
  const output = pool('tank', 'ONLINE', 'ONLINE 0 0 0').replace(
    'mirror-0 ONLINE 0 0 0',
    'raidz1-0 ONLINE 0 0 4',
  );
  expect(await zfsPoolsCheck(sysfs({ 'module/zfs/version': '2.3' }), async () => output).run()).toMatchObject(
    [{ evidence: 'ONLINE, raidz1-0 ONLINE (read 0, write 0, checksum 4)' }],
  );
});

test('reports md arrays that are broken or did not start, but no firmware RAID container', async () => {
  const sys = sysfs({
    'block/md0/md/array_state': 'broken',
    'block/md1/md/array_state': 'inactive',
    'block/md2/md/array_state': 'inactive',
    'block/md2/md/metadata_version': 'external:imsm',
    'block/md3/md/array_state': 'clean',
  });
  expect((await mdArraysCheck(sys).run()).map(({ id }) => id).sort()).toEqual(['pool-md-md0', 'pool-md-md1']);
});

test('reports a degraded RAID below a thin pool, which lvs hides by default', async () => {
  const volumes = async (...options: string[]) => [
    { vg_name: 'pve', lv_name: 'data', lv_health_status: '' },
    ...(options.includes('--all')
      ? [{ vg_name: 'pve', lv_name: '[data_tdata]', lv_health_status: 'refresh needed' }]
      : []),
  ];
  expect(await lvmRaidCheck(sysfs({ 'module/dm_raid/refcnt': '1' }), volumes).run()).toMatchObject([
    { id: 'pool-lvm-pve', severity: 'danger', evidence: '[data_tdata] refresh needed' },
  ]);
});

test.each(['failed', 'metadata_read_only', 'out_of_data'])(
  'reports a thin pool in the state %s on a node without RAID',
  async (status) => {
    const volumes = async () => [{ vg_name: 'pve', lv_name: 'data', lv_health_status: status }];
    expect(await lvmRaidCheck(sysfs({ 'module/dm_thin_pool/refcnt': '1' }), volumes).run()).toMatchObject([
      { id: 'pool-lvm-pve-writes', severity: 'danger', evidence: `data ${status}` },
    ]);
  },
);

test.each([
  ['no SMART support', async () => ({ smart_support: { available: false } })],
  ['no status', async () => saying('Read Device Identity failed')],
  ['a timeout', () => Promise.reject(new Error('timed out'))],
  ['standby', async () => saying('Device is in STANDBY mode, exit(2)')],
])('does not take %s as evidence that a disk is healthy', async (_name, unreadable) => {
  let read: () => Promise<SmartReport> = unreadable;
  const check = smartCheck(disks, () => read());
  await check.run();
  expect(check.devices?.()).toEqual([{ id: 'smart-S1', subject: 'disk/sda', hasState: false }]);
  read = async () => sasErrors('read', 12);
  expect(await check.run()).toMatchObject([{ magnitude: 12 }]);
  expect(check.devices?.()).toMatchObject([{ hasState: true }]);
});

test.each([
  ['sas', ['unknown']],
  ['usb', []],
])('rates a %s disk without a size and without an earlier finding as %j', async (tran, severities) => {
  const check = smartCheck(
    async () => [{ path: '/dev/sda', type: 'disk', size: 0, tran }],
    async () => passed,
  );
  expect((await check.run()).map(({ severity }) => severity)).toEqual(severities);
});

test('quadruples the magnitude of a degraded pool that loses another disk, loses data or stops', async () => {
  const sys = sysfs({ 'module/zfs/version': '2.3' });
  const zfs = (state: string, errors?: string) =>
    zfsPoolsCheck(sys, async () => pool('tank', state, 'UNAVAIL 0 0 0', errors));
  const md = (key: string, value: string) => mdArraysCheck(sysfs({ [`block/md0/md/${key}`]: value }));
  for (const stages of [
    [zfs('DEGRADED'), zfs('DEGRADED', '2 data errors'), zfs('SUSPENDED')],
    [md('degraded', '1'), md('degraded', '2'), md('array_state', 'broken')],
  ]) {
    let before = 1;
    for (const check of stages) {
      const magnitude = (await check.run())[0]?.magnitude ?? 0;
      expect(magnitude).toBeGreaterThanOrEqual(4 * before);
      before = magnitude;
    }
  }
});
