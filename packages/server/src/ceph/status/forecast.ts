/**
 * Estimates the capacity of Ceph, now and after the failure of one disk or host. The model assumes that CRUSH
 * spreads data exactly by weight, with at most one copy per failure domain.
 */

export interface ForecastOsd {
  readonly id: number;
  readonly host: string;
  /** The names of its physical disks, which other OSDs of the host may share. */
  readonly disks?: readonly string[];
  readonly weight: number;
  readonly sizeBytes: number;
  readonly usedBytes: number;
  readonly isUp: boolean;
}

export interface ForecastPool {
  /** Number of copies, or k + m chunks of an erasure-coded pool. */
  readonly size: number;
  readonly minSize: number;
  /** Number of copies or chunks that are needed to read the data: 1, or k. */
  readonly dataChunks: number;
  readonly storedBytes: number;
  /** The failure domain of each OSD that the pool's CRUSH rule can select. */
  readonly domains: ReadonlyMap<number, string>;
}

export interface Layout {
  /** Only OSDs that are in. */
  readonly osds: readonly ForecastOsd[];
  readonly outOsdCount?: number;
  readonly pools: readonly ForecastPool[];
  /** `host` is empty if it is unknown. */
  readonly monitors: readonly { readonly host: string; readonly isUp: boolean }[];
  /** Whether some objects lack a copy, as during the recovery from an OSD that is out. */
  readonly isDegraded?: boolean;
  /** Whether some copies are not yet where CRUSH wants them. Several of them may then be on one host. */
  readonly isMisplaced?: boolean;
  /** The flags that are set and keep Ceph from handling a failure. The model ignores them. */
  readonly hinderingFlags?: readonly string[];
  /** Usage of an OSD at which writes stop. */
  readonly fullRatio: number;
  /** Usage of an OSD at which recovery stops. */
  readonly backfillFullRatio: number;
}

export interface Space {
  /** Free space for the pool that holds the most data, without copies. */
  readonly availableBytes: number;
  /** Usage of the fullest OSD, once recovery has finished. */
  readonly fullest: number;
}

const outcomes = ['recovers', 'degraded', 'full', 'blocked', 'data-loss'] as const;
export type Outcome = (typeof outcomes)[number];

export interface Failure extends Space {
  readonly type: 'osd' | 'host';
  readonly name: string;
  /** Set if several OSDs fail together with this disk. `name` then lists them. */
  readonly sharedDisk?: string;
  readonly outcome: Outcome;
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

const domainsOf = (pool: ForecastPool, osds: readonly ForecastOsd[]): Set<string> =>
  new Set(osds.flatMap(({ id }) => pool.domains.get(id) ?? []));

function domainWeights(pool: ForecastPool, osds: readonly ForecastOsd[]): Map<string, number> {
  const weights = new Map<string, number>();
  for (const { id, weight } of osds) {
    const domain = pool.domains.get(id);
    if (domain !== undefined) weights.set(domain, (weights.get(domain) ?? 0) + weight);
  }
  return weights;
}

/** Returns the fraction of one copy of the pool that each of `osds` holds once the `failed` OSDs are out. */
function sharesOf(
  pool: ForecastPool,
  osds: readonly ForecastOsd[],
  failed: readonly ForecastOsd[],
): Map<number, number> {
  // The rule of an erasure-coded pool retries within the domain (`set_chooseleaf_tries`), which thus keeps its share.
  const keptWeights = domainWeights(pool, pool.dataChunks > 1 ? failed : []);
  const domains = [...domainWeights(pool, osds)].map(([domain, runningWeight]) => ({
    domain,
    runningWeight,
    weight: runningWeight + (keptWeights.get(domain) ?? 0),
  }));
  // A domain holds at most one copy, so the excess of a heavy domain goes to the lighter ones.
  const sharePerWeight = new Map<string | undefined, number>();
  let copiesLeft = pool.size;
  let weightLeft = sum(domains.map(({ weight }) => weight));
  for (const { domain, runningWeight, weight } of domains.toSorted((a, b) => b.weight - a.weight)) {
    const share = Math.min(1, (copiesLeft * weight) / weightLeft);
    sharePerWeight.set(domain, share / runningWeight);
    copiesLeft -= share;
    weightLeft -= weight;
  }
  return new Map(
    osds.map(({ id, weight }) => [id, weight * (sharePerWeight.get(pool.domains.get(id)) ?? 0)]),
  );
}

/** Returns the bytes that each of `osds` is expected to hold once the `failed` OSDs are out. */
export function expectedBytes(
  { pools }: Layout,
  osds: readonly ForecastOsd[],
  failed: readonly ForecastOsd[] = [],
): Map<number, number> {
  const bytes = new Map<number, number>();
  for (const pool of pools)
    for (const [id, share] of sharesOf(pool, osds, failed))
      bytes.set(id, (bytes.get(id) ?? 0) + (share * pool.storedBytes) / pool.dataChunks);
  return bytes;
}

const runningOsds = ({ osds }: Layout): ForecastOsd[] =>
  osds.filter(({ isUp, sizeBytes, weight }) => isUp && sizeBytes > 0 && weight > 0);

function spaceOn(
  layout: Layout,
  osds: readonly ForecastOsd[],
  before: ReadonlyMap<number, number>,
  failed: readonly ForecastOsd[] = [],
): Space {
  const after = expectedBytes(layout, osds, failed);
  const [largest] = layout.pools.toSorted((a, b) => b.storedBytes - a.storedBytes);
  const shares = largest && sharesOf(largest, osds, failed);
  let fullest = 0;
  let copyBytes = Number.POSITIVE_INFINITY;
  for (const { id, usedBytes, sizeBytes } of osds) {
    const expected = after.get(id) ?? 0;
    // The measured usage includes imbalance and overhead, but not the data of a recovery in progress.
    const used = Math.max(expected, usedBytes + expected - (before.get(id) ?? 0));
    fullest = Math.max(fullest, used / sizeBytes);
    const share = shares?.get(id);
    if (share) copyBytes = Math.min(copyBytes, Math.max(0, sizeBytes * layout.fullRatio - used) / share);
  }
  const hasSpace = largest !== undefined && Number.isFinite(copyBytes);
  return { availableBytes: hasSpace ? Math.round(copyBytes * largest.dataChunks) : 0, fullest };
}

export function currentSpace(layout: Layout): Space {
  const osds = runningOsds(layout);
  return spaceOn(layout, osds, expectedBytes(layout, osds));
}

/** OSDs that are already down count as lost too, because their data has no new copy until they are out. */
function poolOutcome(
  pool: ForecastPool,
  { osds: all, isDegraded }: Layout,
  left: readonly ForecastOsd[],
): Outcome {
  const remaining = new Set(left);
  const lost = all.filter((osd) => osd.weight > 0 && !remaining.has(osd));
  const placed = Math.min(pool.size, domainsOf(pool, all).size) - domainsOf(pool, lost).size;
  // Ceph does not say where the missing copies belong, so the failure is assumed to take a second one.
  const copies = isDegraded ? Math.min(placed, pool.size - 2) : placed;
  if (copies < pool.dataChunks) return 'data-loss';
  if (copies < pool.minSize) return 'blocked';
  return domainsOf(pool, left).size < pool.size ? 'degraded' : 'recovers';
}

/** Ceph's default `mon_osd_min_in_ratio`. */
const minInRatio = 0.75;
/** Ceph's default `mon_osd_min_up_ratio`. */
const minUpRatio = 0.3;

/**
 * Returns true if Ceph marks all failed OSDs out, which starts the recovery of their data. Before it marks each one,
 * it checks the share of OSDs that are still in.
 */
export const marksAllOut = (remainingCount: number, totalCount: number): boolean =>
  (remainingCount + 1) / totalCount >= minInRatio;

/** Like `marksAllOut`, for marking them down. Guests wait for a failed OSD that is not marked down. */
export const marksAllDown = (remainingCount: number, totalCount: number): boolean =>
  (remainingCount + 1) / totalCount >= minUpRatio;

function losesQuorum({ monitors }: Layout, host: string): boolean {
  const left = monitors.filter((monitor) => monitor.isUp && monitor.host !== host);
  return monitors.some((monitor) => monitor.host === host) && left.length * 2 <= monitors.length;
}

/** Returns the disks that hold the data, database or log of more than one OSD. */
function sharedDisks(osds: readonly ForecastOsd[]): { disk: string; users: ForecastOsd[] }[] {
  return osds.flatMap((osd) =>
    (osd.disks ?? [])
      .map((disk) => ({
        disk,
        users: osds.filter(({ host, disks }) => host === osd.host && disks?.includes(disk)),
      }))
      .filter(({ users }) => users.length > 1 && users[0] === osd),
  );
}

/** 'recovers' and 'degraded' share a rank: guests keep running, so the remaining space decides. */
const rankOf = ({ outcome }: Failure): number => Math.max(1, outcomes.indexOf(outcome));

/** Returns undefined if no OSD is running. The failure of the only host is not considered. */
export function worstFailure(layout: Layout): Failure | undefined {
  const running = runningOsds(layout);
  if (running.length === 0) return undefined;
  const before = expectedBytes(layout, running);
  const failure = (type: Failure['type'], name: string, fails: (osd: ForecastOsd) => boolean): Failure => {
    const left = running.filter((osd) => !fails(osd));
    const failed = running.filter(fails);
    const space = spaceOn(layout, left, before, failed);
    const found = layout.pools
      .filter((pool) => domainsOf(pool, failed).size > 0)
      .map((pool) => poolOutcome(pool, layout, left));
    const remainingCount = layout.osds.filter((osd) => osd.isUp && !fails(osd)).length;
    const totalCount = layout.osds.length + (layout.outOsdCount ?? 0);
    if (!marksAllOut(remainingCount, totalCount)) found.push('degraded');
    if (!marksAllDown(remainingCount, totalCount)) found.push('blocked');
    if (space.fullest >= layout.backfillFullRatio) found.push('full');
    if (type === 'host' && losesQuorum(layout, name)) found.push('blocked');
    return { type, name, outcome: outcomes.findLast((item) => found.includes(item)) ?? 'recovers', ...space };
  };
  const hosts = new Set([...layout.osds, ...layout.monitors].flatMap(({ host }) => host || []));
  return [
    ...(hosts.size > 1 ? [...hosts].map((host) => failure('host', host, (osd) => osd.host === host)) : []),
    ...running.map(({ id }) => failure('osd', `osd.${id}`, (osd) => osd.id === id)),
    ...sharedDisks(running).map(({ disk, users }) => ({
      ...failure('osd', users.map(({ id }) => `osd.${id}`).join(', '), (osd) => users.includes(osd)),
      sharedDisk: disk,
    })),
  ].sort((a, b) => rankOf(b) - rankOf(a) || a.availableBytes - b.availableBytes)[0];
}
