/** The schedule of the regular summary, with the time from which its next run is counted. */
import { ParameterError } from '@ryokan/api/errors.ts';
import { nextEvent, parseCalendarEvent } from '@ryokan/api/schema/calendar-event.ts';
import { msg } from '@ryokan/api/text.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import { type ConfigStore, ConflictError, update } from '../config-store/store.ts';
import { isInFuture } from '../util/future-time.ts';
import { nowSeconds } from './results.ts';

const summaryPath = catalog.healthSummary.path();

const textOf = (schedule: string, last: number): string => `${JSON.stringify({ schedule, last })}\n`;

export function summarySchedule(
  store: Pick<ConfigStore, 'get'>,
  now = nowSeconds(),
): { schedule?: string; 'next-run'?: number } {
  const { schedule, last = 0 } = catalog.healthSummary.read(store) ?? {};
  if (typeof schedule !== 'string') return {};
  // The next summary replaces the wrong time.
  if (isInFuture(last * 1000, now * 1000)) return { schedule, 'next-run': now };
  try {
    const nextMs = nextEvent(parseCalendarEvent(schedule), last * 1000);
    return { schedule, ...(nextMs === undefined ? {} : { 'next-run': Math.floor(nextMs / 1000) }) };
  } catch {
    return { schedule };
  }
}

/** Without a schedule, the summary is turned off. */
export async function setSummarySchedule(
  store: ConfigStore,
  schedule: string | undefined,
  author: string,
): Promise<void> {
  if (schedule !== undefined && nextEvent(parseCalendarEvent(schedule), Date.now()) === undefined)
    throw new ParameterError({
      schedule: msg`[health.summaryNoRun] the schedule has no next run. Use one such as 'mon 08:00'`,
    });
  await update(store, summaryPath, () => (schedule === undefined ? null : textOf(schedule, nowSeconds())), {
    author,
  });
}

/** Returns true if a summary is due and this node is the one to send it. Missed summaries result in a single one. */
export async function claimSummary(store: ConfigStore, now: number): Promise<boolean> {
  const { schedule, 'next-run': due } = summarySchedule(store, now);
  if (schedule === undefined || due === undefined || due > now) return false;
  const unchanged = { path: summaryPath, revision: store.get(summaryPath)?.revision ?? 0 };
  try {
    await store.commit([unchanged], [{ path: summaryPath, text: textOf(schedule, now) }], {
      author: 'health',
    });
    return true;
  } catch (error) {
    if (error instanceof ConflictError) return false;
    throw error;
  }
}
