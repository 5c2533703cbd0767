/** The few of etcd's metrics that matter here, from their text form (prometheus.io, "Exposition formats"). */

/** Counts of events by their upper limit in seconds, each with all below it, as Prometheus has them. */
export type Histogram = readonly { readonly limit: number; readonly count: number }[];

export interface EtcdMetrics {
  /** Times in which a write to its log reached the disk. */
  readonly fsync: Histogram;
  /** Bytes that its database may have. */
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

/** What has come since `before`; all when there is none, or when the member has started anew. */
export function since(now: Histogram, before: Histogram | undefined): Histogram {
  const total = now.at(-1)?.count ?? 0;
  if (!before || (before.at(-1)?.count ?? 0) > total) return now;
  return now.map(({ limit, count }, index) => ({ limit, count: count - (before[index]?.count ?? 0) }));
}

/** The limit below which the share `q` of the events lies; undefined when there were none. */
export function upTo(histogram: Histogram, q: number): number | undefined {
  const total = histogram.at(-1)?.count ?? 0;
  if (total === 0) return undefined;
  const found = histogram.findIndex(({ count }) => count >= total * q);
  // Beyond the last limit all that is known is that it was longer.
  return histogram[found]?.limit === Number.POSITIVE_INFINITY
    ? histogram[found - 1]?.limit
    : histogram[found]?.limit;
}
