import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, test } from 'vitest';
import { Series } from '../metrics/series.ts';
import { type StorageMeasurements, storageAvailabilityCheck, storageUsageCheck } from './health.ts';

const day = 24 * 3600;

test('warns when storage or thin pool metadata usage reaches 80 % and estimates the time until full', async () => {
  const day0 = 1_800_000_000;
  const warningsAfter = async (values: readonly Record<string, number>[]) => {
    const series = new Series();
    values.forEach((value, i) => void series.add(day0 + i * day, { total: 100, ...value }));
    const configs = () => [
      { storage: 'fast', type: 'lvmthin', properties: { vgname: 'pve', thinpool: 'data' } },
    ];
    const check = storageUsageCheck({ configs }, 'pve1', (_storage, timeframe) => series.read(timeframe));
    return (await check.run()).map(({ severity, text }) => `${severity}: ${text}`);
  };
  expect(await warningsAfter([{ used: 79, metadata: 0.79 }])).toEqual([]);
  expect(await warningsAfter([{ used: 80 }])).toEqual([expect.stringMatching(/^warning: .* is 80 % full\./)]);
  const growing = Array.from({ length: 11 }, (_, i) => ({ used: 80 + i }));
  expect(await warningsAfter(growing)).toEqual([
    expect.stringMatching(/90 % full and will be full in about 10 days/),
  ]);
  expect(await warningsAfter([{ used: 96, metadata: 0.85 }])).toEqual([
    expect.stringMatching(/^danger: /),
    expect.stringMatching(/^warning: .*used 85 % of its metadata.*--poolmetadatasize \+1G pve\/data$/),
  ]);
});

test('warns below 80 % if the storage will be full within two weeks, and lists a shared storage once', async () => {
  const findingsAt = (growth: number) => {
    const points = [0, 1, 2, 3].map((i) => ({ time: i * day, total: 100, used: 30 + i * growth }));
    const configs = () => [{ storage: 'nas', type: 'dir', properties: { shared: '1' } }];
    return storageUsageCheck({ configs }, 'pve1', () => points).run();
  };
  expect(await findingsAt(1)).toEqual([]);
  expect(await findingsAt(10)).toMatchObject([
    { id: 'storage-nas', severity: 'warning', shared: 1, text: expect.stringContaining('in about 4 days') },
  ]);
});

test.each<Record<string, string>>([{ disable: '1' }, { nodes: 'pve2' }])(
  'ignores the last measurement of a storage with %j',
  (properties) => {
    const configs = () => [{ storage: 'usb', type: 'dir', properties }];
    expect(storageUsageCheck({ configs }, 'pve1', () => [{ total: 100, used: 99 }]).run()).toEqual([]);
  },
);

type Status = NonNullable<ReturnType<StorageMeasurements['storageStatus']>>;

test.each<[Partial<Status>, string[]]>([
  [{ inodes: 0.89 }, []],
  [{ used: 100, available: 0 }, ['danger storage-usb']],
  [{ inodes: 0.9 }, ['warning storage-usb-inodes']],
  [{ inodes: 1 }, ['danger storage-usb-inodes']],
  [{ readOnly: true }, ['danger storage-usb-read-only']],
  [{ readOnly: true, content: ['backup'] }, ['warning storage-usb-read-only']],
  [{ readOnly: true, content: ['iso'], inodes: 1 }, []],
])('judges a new measurement with %j, not the average of the minute', async (change, expected) => {
  let status: Status = { total: 100, used: 10, available: 90, active: true, content: ['images'] };
  const configs = () => [{ storage: 'usb', type: 'dir', properties: {} }];
  const check = storageUsageCheck({ configs }, 'pve1', () => [{ total: 100, used: 10 }], {
    storageStatus: () => status,
    async measureStorages() {
      status = { ...status, ...change };
    },
  });
  await check.refresh?.();
  expect((await check.run()).map(({ severity, id }) => `${severity} ${id}`)).toEqual(expected);
});

test('keeps the findings of a storage that can no longer be measured', async () => {
  const status = partial<Status>({ active: true, readOnly: true, content: ['images'], total: 100, used: 90 });
  const storage = { configs: () => [{ storage: 'nas', type: 'dir', properties: {} }] };
  const live = { storageStatus: () => status, measureStorages: async () => {} };
  const check = storageUsageCheck(partial(storage), 'pve1', () => [], live);
  const ids = async () => (await check.run()).map(({ id }) => id);
  expect(await ids()).toEqual(['storage-nas', 'storage-nas-read-only']);
  Object.assign(status, { active: false });
  expect(await ids()).toEqual(['storage-nas', 'storage-nas-read-only']);
  Object.assign(status, { active: true, readOnly: false, used: 1 });
  expect(await ids()).toEqual([]);
});

test('measures the storages for a refresh of their availability', async () => {
  let status = 'available';
  const configs = () => [{ storage: 'nas', type: 'nfs', properties: {} }];
  const measure = async () => {
    status = 'unknown';
  };
  const check = storageAvailabilityCheck({ configs }, 'pve1', () => status, measure);
  await check.refresh?.();
  expect(await check.run()).toMatchObject([{ id: 'storage-nas-unavailable' }]);
});

function findingsFor(type: string, change: Partial<Status>, points: Record<string, number>[] = []) {
  const status: Status = {
    total: 100,
    used: 10,
    available: 90,
    active: true,
    content: ['images'],
    ...change,
  };
  const configs = () => [{ storage: 'data', type, properties: {} }];
  const live = { storageStatus: () => status, measureStorages: async () => {} };
  return storageUsageCheck({ configs }, 'pve1', () => points, live).run();
}

test('reports a file system that has no space available, although its free blocks look sufficient', async () => {
  expect(await findingsFor('btrfs', { used: 60, available: 0 })).toMatchObject([
    { id: 'storage-data', severity: 'danger', text: expect.stringContaining('100 % full') },
  ]);
});

test('does not count reserved blocks as free in the forecast', async () => {
  const points = [0, 1, 2, 3].map((i) => ({ time: i * day, total: 100, used: 64 + 2 * i }));
  expect(await findingsFor('dir', { used: 70, available: 24 }, points)).toMatchObject([
    { text: expect.stringContaining('in about 12 days') },
  ]);
});

test.each(['iscsi', 'iscsidirect'])('does not report the LUNs of %s as a full storage', async (type) => {
  const full = { total: 100, used: 100 };
  expect(await findingsFor(type, { ...full, available: 0 })).toEqual([]);
  expect(await findingsFor(type, { active: false }, [full])).toEqual([]);
});

test('does not report a read-only library of ISO images as full', async () => {
  expect(await findingsFor('dir', { used: 100, available: 0, readOnly: true, content: ['iso'] })).toEqual([]);
});

test('reports write-protected LUNs that hold guest disks', async () => {
  const status = { used: 100, available: 0, readOnly: true };
  expect(await findingsFor('iscsi', { ...status, content: ['images'] })).toMatchObject([
    { id: expect.stringMatching(/-read-only$/), severity: 'danger' },
  ]);
});
