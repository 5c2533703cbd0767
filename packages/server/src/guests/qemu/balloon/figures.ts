/**
 * Reads the memory statistics of a guest's balloon driver. See "Virtio balloon memory statistics" in the QEMU
 * docs.
 */
import { type QmpClient, QmpError } from '../qmp/client.ts';

/** All sizes are in bytes. */
export interface BalloonFigures {
  /** Current memory of the guest, excluding what the balloon has reclaimed. */
  readonly actual: number;
  /** Latest report from the driver. Undefined until the first one arrives. */
  readonly report?: BalloonReport;
}

export interface BalloonReport {
  /** Time of the report, in seconds since the epoch. */
  readonly time: number;
  /** Memory managed by the guest OS. `free` is how much of it can still be used without swapping. */
  readonly total: number;
  readonly free: number;
  readonly swapIn?: number;
  readonly swapOut?: number;
  readonly majorFaults?: number;
  readonly minorFaults?: number;
}

/** Timeout for QMP queries, so that one hung guest does not delay the others for long. */
const queryTimeoutMs = 2000;

/**
 * Returns the balloon statistics, or undefined if the guest has no balloon. Rejects if QEMU does not respond.
 */
export async function readBalloon(qmp: QmpClient): Promise<BalloonFigures | undefined> {
  try {
    const [{ actual }, stats] = await Promise.all([
      qmp.execute<{ actual: number }>('query-balloon', {}, { timeout: queryTimeoutMs }),
      qmp.execute<GuestStats>(
        'qom-get',
        { path: '/machine/peripheral/balloon0', property: 'guest-stats' },
        { timeout: queryTimeoutMs },
      ),
    ]);
    const report = parseStats(stats);
    return report ? { actual, report } : { actual };
  } catch (error) {
    // There is no balloon device, or its driver has not started.
    if (error instanceof QmpError) return undefined;
    throw error;
  }
}

export interface GuestStats {
  /** 0 before the first report. */
  readonly 'last-update': number;
  /** Unknown values are reported as 2^64 - 1 or -1. */
  readonly stats: Readonly<Record<string, number>>;
}

export function parseStats({ 'last-update': time, stats }: GuestStats): BalloonReport | undefined {
  const value = (name: string) => {
    const number = stats[`stat-${name}`];
    return number === undefined || number < 0 || number > Number.MAX_SAFE_INTEGER ? undefined : number;
  };
  const total = value('total-memory');
  // Prefer available memory, which includes reclaimable caches. Older drivers report only free memory.
  const free = value('available-memory') ?? value('free-memory');
  if (time === 0 || total === undefined || free === undefined) return undefined;
  const optional = {
    swapIn: value('swap-in'),
    swapOut: value('swap-out'),
    majorFaults: value('major-faults'),
    minorFaults: value('minor-faults'),
  };
  const known = Object.entries(optional).filter(([, stat]) => stat !== undefined);
  return { time, total, free: Math.min(free, total), ...Object.fromEntries(known) };
}
