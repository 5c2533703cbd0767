/** Reads the I/O counters of a running VM's drives. */
import type { RunningGuest } from './monitor.ts';

interface BlockStats {
  readonly 'node-name'?: string;
  readonly stats: Readonly<Record<string, unknown>>;
}

const queryTimeoutMs = 2000;

/** Returns QEMU's counters by config key, such as `scsi0`, or nothing if QEMU does not respond. */
export async function driveStatistics(
  { watch }: RunningGuest,
  timeoutMs = queryTimeoutMs,
): Promise<Record<string, Record<string, number>>> {
  if (!watch || watch.silent) return {};
  const drives = await watch.qmp
    .execute<BlockStats[]>('query-blockstats', {}, { timeout: timeoutMs })
    .catch(() => []);
  return Object.fromEntries(
    drives.flatMap(({ 'node-name': name = '', stats }) => {
      const key = /^drive-([a-z]+\d+)(?:-|$)/.exec(name)?.[1];
      const counters = Object.entries(stats).filter(
        (entry): entry is [string, number] => typeof entry[1] === 'number',
      );
      return key === undefined ? [] : [[key, Object.fromEntries(counters)]];
    }),
  );
}
