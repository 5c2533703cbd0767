/** Compares the size of a guest with its usage in the last 30 days. */
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import type { GuestUsage, UsageSummary } from '@ryokan/api/methods/guests/guest-usage.ts';
import { type AnyText, joinTexts, msg } from '@ryokan/api/text.ts';
import { sampleSeconds } from './sampler.ts';
import { frames, type Point } from './series.ts';

const daySeconds = 86_400;
export const windowSeconds = 30 * daySeconds;
/** A shorter time would miss weekly work. */
const minSeconds = 7 * daySeconds;
/** A point with less running time may consist of a boot. */
const minBusiestSeconds = 3600;
/** A smaller guest has little to give back. */
const minOversizedMemory = 1024 ** 3;

/** Summarizes the points of the time frame `month` that end after `sinceSeconds`. Returns undefined if there are none. */
export const summarize = (points: readonly Point[], sinceSeconds: number): UsageSummary | undefined =>
  mergeSummaries(
    points
      .filter(({ time, count }) => count > 0 && time + frames.month.step > sinceSeconds)
      .map(({ count, sum, max }) => {
        const seconds = count * sampleSeconds;
        const average = (key: string) => (sum[key] ?? 0) / count;
        return {
          seconds,
          cpuAverage: average('cpu'),
          cpuBusiest: seconds < minBusiestSeconds ? 0 : average('cpu'),
          cpuUsualPeak: max.cpu ?? 0,
          cpuPressure: average('pressurecpusome'),
          memoryAverage: average('mem'),
          memoryPeak: max.mem ?? 0,
          memoryPressure: average('pressurememorysome'),
        };
      }),
  );

/** Combines the summaries of different times, such as those of the nodes that a guest has run on. */
export function mergeSummaries(parts: readonly UsageSummary[]): UsageSummary | undefined {
  const seconds = parts.reduce((sum, part) => sum + part.seconds, 0);
  if (seconds === 0) return undefined;
  const average = (key: keyof UsageSummary) =>
    parts.reduce((sum, part) => sum + part[key] * part.seconds, 0) / seconds;
  const highest = (key: keyof UsageSummary) => Math.max(...parts.map((part) => part[key]));
  return {
    seconds,
    cpuAverage: average('cpuAverage'),
    cpuBusiest: highest('cpuBusiest'),
    cpuUsualPeak: average('cpuUsualPeak'),
    cpuPressure: average('cpuPressure'),
    memoryAverage: average('memoryAverage'),
    memoryPeak: highest('memoryPeak'),
    memoryPressure: average('memoryPressure'),
  };
}

export interface SizedGuest extends Pick<GuestUsage, 'type' | 'maxcpu' | 'maxmem'> {
  /** Without the report of its balloon driver, a VM's caches count as used, and so its memory looks full. */
  readonly reportsMemory: boolean;
}

const percent = (part: number, whole: number): number => Math.min(100, Math.round((100 * part) / whole));

function shortages({ type, maxcpu, maxmem, reportsMemory }: SizedGuest, usage: UsageSummary): AnyText[] {
  const [cpu, memory] = [percent(usage.cpuAverage, maxcpu), percent(usage.memoryAverage, maxmem)];
  // A container's usage includes its active caches, so only waiting for memory shows that it lacks some.
  const lacksMemory =
    type === 'qemu' ? reportsMemory && memory >= 90 : memory >= 80 && usage.memoryPressure >= 5;
  return [
    cpu >= 80 && msg`[metrics.cpuBusy] average CPU usage ${cpu} %`,
    usage.cpuPressure >= 20 &&
      msg`[metrics.cpuWaits] waited for a CPU ${Math.round(usage.cpuPressure)} % of the time`,
    lacksMemory && msg`[metrics.memoryFull] average memory usage ${memory} %`,
  ].filter((reason) => reason !== false);
}

function surpluses({ type, maxcpu, maxmem }: SizedGuest, usage: UsageSummary): AnyText[] {
  // The cores of a container are only a limit. The usual peak protects a VM that works hard for a short time each day.
  const hasIdleCpus =
    type === 'qemu' && maxcpu > 1 && usage.cpuBusiest < 0.1 * maxcpu && usage.cpuUsualPeak < 0.5 * maxcpu;
  const hasIdleMemory =
    maxmem >= minOversizedMemory && usage.memoryPeak > 0 && usage.memoryPeak < 0.4 * maxmem;
  return [
    hasIdleCpus &&
      msg`[metrics.cpuIdle] usually peaks at ${usage.cpuUsualPeak.toFixed(1)} of ${maxcpu} vCPUs`,
    hasIdleMemory &&
      msg`[metrics.memoryIdle] memory peaked at ${readableSize(usage.memoryPeak)} of ${readableSize(maxmem)}`,
  ].filter((reason) => reason !== false);
}

/** The usage is compared with the present size, so a verdict ends when the guest is resized. */
export function sizingOf(
  guest: SizedGuest,
  usage: UsageSummary | undefined,
): { sizing: GuestUsage['sizing']; reason?: AnyText } {
  if (!usage || usage.seconds < minSeconds || guest.maxmem === 0) return { sizing: 'unknown' };
  const lacking = shortages(guest, usage);
  if (lacking.length > 0) return { sizing: 'starved', reason: joinTexts(lacking, '; ') };
  const unused = surpluses(guest, usage);
  return unused.length > 0 ? { sizing: 'oversized', reason: joinTexts(unused, '; ') } : { sizing: 'fits' };
}
