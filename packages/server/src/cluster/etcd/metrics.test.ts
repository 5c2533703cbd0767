import { expect, test } from 'vitest';
import { histogramDelta, histogramQuantile, readMetrics } from './metrics.ts';

const page = (counts: readonly number[]) => `# HELP etcd_disk_wal_fsync_duration_seconds The latency.
# TYPE etcd_disk_wal_fsync_duration_seconds histogram
etcd_disk_wal_fsync_duration_seconds_bucket{le="0.001"} ${counts[0]}
etcd_disk_wal_fsync_duration_seconds_bucket{le="0.002"} ${counts[1]}
etcd_disk_wal_fsync_duration_seconds_bucket{le="8.192"} ${counts[2]}
etcd_disk_wal_fsync_duration_seconds_bucket{le="+Inf"} ${counts[3]}
etcd_disk_wal_fsync_duration_seconds_sum 0.4
etcd_server_quota_backend_bytes 2.147483648e+09
`;

test('reads the quota and fsync percentiles from the metrics page', () => {
  const { fsync, quota } = readMetrics(page([90, 99, 100, 100]));
  expect(quota).toBe(2 * 1024 ** 3);
  expect(histogramQuantile(fsync, 0.9)).toBe(0.001);
  expect(histogramQuantile(fsync, 0.99)).toBe(0.002);
  expect(histogramQuantile(fsync, 1)).toBe(8.192);
});

test('counts only the events since the previous sample', () => {
  const before = readMetrics(page([1000, 1000, 1000, 1000])).fsync;
  const now = readMetrics(page([1000, 1001, 1010, 1010])).fsync;
  expect(histogramQuantile(now, 0.99)).toBe(0.001);
  expect(histogramQuantile(histogramDelta(now, before), 0.99)).toBe(8.192);
  expect(histogramQuantile(histogramDelta(before, before), 0.99)).toBeUndefined();
});

test('handles a counter reset and reports the last finite limit for the +Inf bucket', () => {
  const before = readMetrics(page([1000, 1000, 1000, 1000])).fsync;
  const now = readMetrics(page([0, 0, 0, 3])).fsync;
  expect(histogramQuantile(histogramDelta(now, before), 0.99)).toBe(8.192);
});
