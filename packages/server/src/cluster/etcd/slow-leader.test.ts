import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { readDiskSample } from './metrics.ts';
import { SlowLeaderWatch } from './slow-leader.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/**
 * Sends a heartbeat every second to members with these sync durations in seconds. The first member leads.
 * Returns the first transfer and its time.
 */
async function firstTransfer(durations: readonly number[]) {
  const begin = Date.now();
  const seconds = () => (Date.now() - begin) / 1000;
  let transfer: { readonly to: string; readonly after: number } | undefined;
  const [slowest = 0] = durations;
  const sampleOf = (duration: number, index: number) => {
    // A follower writes only what the leader has sent.
    const fsyncCount = Math.floor(seconds() / slowest);
    return [
      `url${index}`,
      { id: `${index}`, isLeader: index === 0, fsyncCount, fsyncSeconds: fsyncCount * duration },
    ] as const;
  };
  const watch = new SlowLeaderWatch(
    {
      sample: async () => new Map(durations.map(sampleOf)),
      transfer: async (_url, to) => {
        transfer ??= { to, after: seconds() };
      },
    },
    () => {},
  );
  for (let second = 0; second < 10; second++) {
    watch.observe(new Promise((resolve) => setTimeout(resolve, slowest * 1000)));
    await vi.advanceTimersByTimeAsync(1000);
  }
  return transfer;
}

test.each([0.5, 0.7, 0.8, 0.9, 1, 1.2, 1.5, 2])(
  'moves the leadership within 3 s from a disk that needs %d s per sync',
  async (duration) => {
    const transfer = await firstTransfer([duration, duration, 0.002]);
    expect(transfer?.to).toBe('2');
    expect(transfer?.after).toBeLessThan(3);
  },
);

test('keeps the leader if all disks are slow', async () => {
  expect(await firstTransfer([0.9, 0.6, 0.8])).toBeUndefined();
});

test('reads the role and the sync totals from the metrics', () => {
  const lines = [
    'etcd_disk_wal_fsync_duration_seconds_sum 1.5',
    'etcd_disk_wal_fsync_duration_seconds_count 3',
    'etcd_server_id{server_id="ffffffffffffffff"} 1',
    'etcd_server_is_leader 1',
  ];
  const sample = { id: '18446744073709551615', isLeader: true, fsyncCount: 3, fsyncSeconds: 1.5 };
  expect(readDiskSample(lines.join('\n'))).toEqual(sample);
});
