import { expect, test } from 'vitest';
import type { MemberState } from '../../cluster/etcd/health.ts';
import { Series } from '../../metrics/series.ts';
import { storageWarnings, storeWarnings } from './warnings.ts';

const day = 24 * 3600;
const healthy: MemberState = {
  id: '1',
  version: '3.4.23',
  leader: '1',
  isLearner: false,
  applied: 1,
  alarms: [],
  roundTrip: 1,
  size: 100,
  used: 100,
  quota: 1000,
  fsync: 10,
  certificateExpiry: Date.now() / 1000 + 400 * day,
};
const warningsOf = (state: Partial<MemberState>) =>
  storeWarnings({ name: 'pve1', url: 'https://10.0.0.1:2379', state: { ...healthy, ...state } }).map(
    ({ id, severity }) => `${id} ${severity}`,
  );

test('warns early about a slow disk, a filling config store and an expiring certificate', () => {
  expect(warningsOf({})).toEqual([]);
  expect(warningsOf({ fsync: 150 })).toEqual(['cluster-disk-slow warning']);
  expect(warningsOf({ used: 510 })).toEqual(['cluster-store-full warning']);
  expect(warningsOf({ used: 810 })).toEqual(['cluster-store-full danger']);
  // A large file alone causes no warning, because its unused space is reclaimed automatically.
  expect(warningsOf({ size: 900 })).toEqual([]);
  const inDays = (days: number) => warningsOf({ certificateExpiry: Date.now() / 1000 + days * day });
  expect(inDays(20)).toEqual(['cluster-certificate warning']);
  expect(inDays(3)).toEqual(['cluster-certificate danger']);
});

test('warns from 80 % of storage or thin pool metadata usage and estimates when it will be full', () => {
  const day0 = 1_800_000_000;
  const warningsAfter = (values: readonly Record<string, number>[]) => {
    const series = new Series();
    values.forEach((value, i) => void series.add(day0 + i * day, { total: 100, ...value }));
    const configs = () => [
      { storage: 'fast', type: 'lvmthin', properties: { vgname: 'pve', thinpool: 'data' } },
    ];
    return storageWarnings({ sampler: { storage: () => series }, storage: { configs } }).map(
      ({ severity, text }) => `${severity}: ${text}`,
    );
  };
  expect(warningsAfter([{ used: 79, metadata: 0.79 }])).toEqual([]);
  expect(warningsAfter([{ used: 80 }])).toEqual([expect.stringMatching(/^warning: .* is 80 % full\./)]);
  const growing = Array.from({ length: 11 }, (_, i) => ({ used: 80 + i }));
  expect(warningsAfter(growing)).toEqual([
    expect.stringMatching(/90 % full and will be full in about 10 days/),
  ]);
  expect(warningsAfter([{ used: 96, metadata: 0.85 }])).toEqual([
    expect.stringMatching(/^danger: /),
    expect.stringMatching(/^warning: .*used 85 % of its metadata.*--poolmetadatasize \+1G pve\/data$/),
  ]);
});
