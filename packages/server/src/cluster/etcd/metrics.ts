/**
 * Parses the few etcd metrics that Ryokan uses from the Prometheus text format (prometheus.io, "Exposition
 * formats").
 */

/** A Prometheus histogram, with a cumulative count for each upper limit in seconds. */
export type Histogram = readonly { readonly limit: number; readonly count: number }[];

export interface EtcdMetrics {
  /** Latency of WAL fsync calls. */
  readonly fsync: Histogram;
  /** Maximum database size in bytes. */
  readonly quota: number | undefined;
}

const bucket = /^etcd_disk_wal_fsync_duration_seconds_bucket\{le="([^"]+)"\} (\S+)$/gm;

export function readMetrics(text: string): EtcdMetrics {
  const fsync = [...text.matchAll(bucket)].map(([, limit = '', count]) => ({
    limit: limit === '+Inf' ? Number.POSITIVE_INFINITY : Number(limit),
    count: Number(count),
  }));
  const quota = /^etcd_server_quota_backend_bytes (\S+)$/m.exec(text)?.[1];
  return { fsync, quota: quota === undefined ? undefined : Number(quota) };
}

/** A member's role and its total WAL fsync calls since it started. */
export interface DiskSample {
  /** Member ID in decimal, as the JSON gateway expects it. */
  readonly id: string;
  readonly isLeader: boolean;
  readonly fsyncCount: number;
  readonly fsyncSeconds: number;
}

/** Returns undefined if the text is not from a running etcd member. */
export function readDiskSample(text: string): DiskSample | undefined {
  const value = (name: string) => Number(new RegExp(`^${name} (\\S+)$`, 'm').exec(text)?.[1] ?? 0);
  const id = /^etcd_server_id\{server_id="([0-9a-f]+)"\} 1$/m.exec(text)?.[1];
  if (id === undefined) return undefined;
  return {
    id: BigInt(`0x${id}`).toString(),
    isLeader: value('etcd_server_is_leader') === 1,
    fsyncCount: value('etcd_disk_wal_fsync_duration_seconds_count'),
    fsyncSeconds: value('etcd_disk_wal_fsync_duration_seconds_sum'),
  };
}

/**
 * Returns the counts added since `before`. Returns `now` unchanged if there is no earlier sample or the
 * member has restarted.
 */
export function histogramDelta(now: Histogram, before: Histogram | undefined): Histogram {
  const total = now.at(-1)?.count ?? 0;
  if (!before || (before.at(-1)?.count ?? 0) > total) return now;
  return now.map(({ limit, count }, index) => ({ limit, count: count - (before[index]?.count ?? 0) }));
}

/**
 * Returns the upper limit of the bucket that contains quantile `q`, or undefined if the histogram is empty.
 */
export function histogramQuantile(histogram: Histogram, q: number): number | undefined {
  const total = histogram.at(-1)?.count ?? 0;
  if (total === 0) return undefined;
  const found = histogram.findIndex(({ count }) => count >= total * q);
  // For the +Inf bucket, report the highest finite limit, which is a lower bound.
  return histogram[found]?.limit === Number.POSITIVE_INFINITY
    ? histogram[found - 1]?.limit
    : histogram[found]?.limit;
}
