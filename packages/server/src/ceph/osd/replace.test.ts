/**
 * Plans replacements with the LVM backend, against fake programs. No device with these names exists.
 *
 * @module-tag safety
 */
import { partial } from '@ryokan/api/testing/partial.ts';
import { describe, expect, it, vi } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { testServices } from '../../node/testing/services.ts';
import type { Disk } from '../../storage/hardware/disks/disk.ts';
import { CephConf } from '../config/ceph-conf.ts';
import { fakePrograms } from '../testing/fake-programs.fixture.ts';
import { derivedUuid } from './lvm/partitions.ts';
import { reportOldDisk } from './replace.ts';
import { planReplacement } from './replacement-plan.ts';
import { saveReplacement } from './replacement-record.ts';
import type { OsdParams } from './request.ts';

const [mib, gib] = [2 ** 20, 2 ** 30];
const oldUuid = '5a97b9d4-84cf-4aed-adec-906283a338a6';
const [spare, parted, partition, log] = ['/dev/sdtesta', '/dev/sdtestb', '/dev/sdtestb2', '/dev/sdtestc'];
const secondSpare = '/dev/sdtestd';
const groupOf = (type: 'db' | 'wal') => `ceph-${derivedUuid(oldUuid, type)}`;
const report = (rows: object[]) => ({ '': { report: [{ rows }] } });

const volume = (type: 'db' | 'wal', device: string, size: number) => ({
  ...{ lv_name: `osd-${type}-${oldUuid}`, vg_name: groupOf(type), lv_uuid: type, lv_size: String(size) },
  ...{ lv_tags: `ceph.osd_id=0,ceph.osd_fsid=${oldUuid},ceph.type=${type}`, devices: `${device}(0)` },
  ...{ pv_name: device, pv_free: String(type === 'wal' ? gib : 0) },
});

/** The data disk of osd.0 has disappeared. Its database is in a partition, and its log is on a whole disk. */
function nodeWith({
  gapBytes = 2 * gib,
  hasDatabase = true,
  isOldErased = false,
  started = [] as object[],
  detected = 'ssd',
  ruleRoot = 'default',
}) {
  const hasPartition = hasDatabase && !isOldErased;
  const volumes = [...(hasPartition ? [volume('db', partition, gib)] : []), volume('wal', log, gib / 2)];
  const part = (path: string, partuuid: string) => ({
    ...{ path, partuuid, type: 'part', pkname: 'sdtestb', size: gib + 4 * mib },
  });
  const children = [
    part(`${parted}1`, 'boot'),
    ...(hasPartition ? [part(partition, derivedUuid(oldUuid, 'db'))] : []),
  ];
  const disk = (path: string, more = {}) => ({ path, type: 'disk', size: 6 * gib, ...more });
  fakePrograms({
    ceph: {
      'osd dump': { osds: [...(isOldErased ? [] : [{ osd: 0, uuid: oldUuid, up_from: 5 }]), ...started] },
      'osd tree': { nodes: [{ id: 0, device_class: 'nvme', crush_weight: 1.5 }] },
      'osd metadata': [
        { id: 0, bluefs_dedicated_db: '1', bluefs_dedicated_wal: '1', default_device_class: detected },
      ],
      'rule dump': [{ steps: [{ op: 'take', item_name: ruleRoot }] }],
      'config dump': [],
      'config-key exists': '',
    },
    lsblk: {
      PKNAME: { blockdevices: children },
      '': {
        blockdevices: [disk(spare), disk(secondSpare), disk(parted, { pttype: 'gpt', children }), disk(log)],
      },
    },
    lvs: report(volumes),
    pvs: report(volumes),
    sgdisk: { '': gapBytes ? `2048\n${2048 + gapBytes / 512 - 1}` : '0\n0' },
    blockdev: { '': '512' },
    ...{ lvmconfig: { '': '' }, wipefs: { '': '' }, zpool: { '': '' } },
  });
}

const planner = (store = new MemoryStore()) => ({
  store,
  plan(params: Partial<OsdParams> = {}) {
    const services = testServices({ store });
    return planReplacement(services, new CephConf(), { osdid: 0, dev: spare, ...params });
  },
});

describe('the plan of a replacement', () => {
  it('puts the database into a new partition beside the old one, and creates the new OSD first', async () => {
    nodeWith({});
    expect(await planner().plan()).toMatchObject({
      removesOldFirst: false,
      record: { oldWeight: 1.5 },
      request: {
        ...{ device: spare, encrypted: true, deviceClass: 'nvme' },
        fastDevices: [
          { type: 'db', path: parted, sizeBytes: gib },
          { type: 'wal', path: log, sizeBytes: gib / 2 },
        ],
      },
    });
  });

  it.each([{}, { db_dev: partition, db_dev_size: 1 }])(
    'reuses the gap that the old partition leaves on a full disk, given %j',
    async (params) => {
      const { store, plan } = planner();
      nodeWith({ gapBytes: 0 });
      const { record, removesOldFirst } = await plan(params);
      expect(removesOldFirst).toBe(true);
      await saveReplacement(store, 0, record, 'test');
      nodeWith({ gapBytes: gib + 4 * mib, isOldErased: true });
      expect((await plan()).request.fastDevices[0]).toEqual({ type: 'db', path: parted, sizeBytes: gib });
    },
  );

  it.each([
    { db_dev: parted, db_dev_size: 2 },
    { wal_dev: log, wal_dev_size: 2 },
  ])('is refused if %j would not fit even after the old OSD is destroyed', async (params) => {
    nodeWith({ gapBytes: 0 });
    await expect(planner().plan(params)).rejects.toThrow('but the new volume needs 2');
  });

  it.each([
    ['default', undefined],
    ['default~nvme', 'nvme'],
  ])('inherits a detected device class only if a rule needs it: %s', async (ruleRoot, expected) => {
    nodeWith({ detected: 'nvme', ruleRoot });
    expect((await planner().plan()).request.deviceClass).toBe(expected);
  });

  it('asks for a disk for the database if the old one has failed', async () => {
    nodeWith({ hasDatabase: false });
    await expect(planner().plan()).rejects.toMatchObject({ errors: { db_dev: expect.anything() } });
    expect(await planner().plan({ db_dev: spare })).toMatchObject({ removesOldFirst: false });
  });

  it('leaves the disk of a failed attempt alone if it was named to do without a database disk', async () => {
    const { store, plan } = planner();
    nodeWith({ hasDatabase: false });
    await saveReplacement(store, 0, (await plan({ db_dev: spare })).record, 'test');
    expect((await plan({ dev: secondSpare })).request.fastDevices).toMatchObject([{ path: log }]);
  });

  it('does not reuse the UUID of a new OSD that has been destroyed', async () => {
    const { store, plan } = planner();
    nodeWith({});
    const { record } = await plan();
    await saveReplacement(store, 0, record, 'test');
    expect((await plan({ dev: secondSpare })).record.newUuid).not.toBe(record.newUuid);
  });

  it('accepts only the same disk and options once the new OSD has started', async () => {
    const { store, plan } = planner();
    nodeWith({});
    const { record } = await plan();
    await saveReplacement(store, 0, record, 'test');
    nodeWith({ started: [{ osd: 3, uuid: record.newUuid, up_from: 9 }] });
    expect((await plan({ encrypted: true })).record).toEqual(record);
    for (const params of [{ dev: log }, { encrypted: false }, { db_dev: log }, { db_dev: spare }])
      await expect(plan(params)).rejects.toThrow(`already created osd.3 on ${spare}`);
  });
});

it.each([
  ['/dev/sda', 'can be removed'],
  ['/dev/sdb', 'still holds: Ceph osd.2'],
  ['/dev/sdc2', 'still holds: partitions'],
  ['/dev/sdd', 'undefined'],
])('advises on the old disk %s: %s', (device, advice) => {
  const disk = (path: string, more = {}) => partial<Disk>({ path, usage: [], ...more });
  const disks = [
    disk('/dev/sda'),
    disk('/dev/sdb', { used: 'LVM', usage: ['Ceph osd.2'] }),
    disk('/dev/sdc2', { parent: '/dev/sdc' }),
    disk('/dev/sdc', { used: 'partitions' }),
  ];
  const task = { log: vi.fn(), warn: vi.fn() };
  reportOldDisk(disks, device, task);
  const report = advice.startsWith('still holds') ? task.warn : task.log;
  expect(String(report.mock.lastCall)).toContain(advice);
});
