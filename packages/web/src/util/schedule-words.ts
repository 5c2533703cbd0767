/** Formats a job schedule as human-readable text, such as "Mon–Fri at 22:00 (Asia/Tokyo)". */
import {
  type CalendarEvent,
  calendarEventProblem,
  parseCalendarEvent,
} from '@ryokan/api/schema/calendar-event.ts';
import type { Translate } from '../i18n/index.ts';

const maxListedTimes = 4;

/** Returns the interval if the values start at 0 and divide `period` evenly. */
function intervalOf(values: readonly number[], period: number): number | undefined {
  const interval = period / values.length;
  return values.every((value, index) => value === index * interval) ? interval : undefined;
}

function weekdaysInWords(weekdays: ReadonlySet<number>, t: Translate, language: string): string {
  // Count from Monday. January 1, 2024 was one.
  const days = [...weekdays].map((day) => (day + 6) % 7).sort((a, b) => a - b);
  const weekday = days.length === 1 ? 'long' : 'short';
  const format = new Intl.DateTimeFormat(language, { weekday, timeZone: 'UTC' });
  const names = days.map((day) => format.format(Date.UTC(2024, 0, 1 + day)));
  const isRange = days.length > 2 && days.every((day, index) => day - index === days[0]);
  return isRange
    ? t('schedule.range', { first: names[0] ?? '', last: names.at(-1) ?? '' })
    : names.join(', ');
}

function timesInWords(event: CalendarEvent, t: Translate, language: string): string | undefined {
  const { hours, minutes, weekdays, days } = event;
  if (hours.length * minutes.length > maxListedTimes) return undefined;
  const pad = (value: number) => String(value).padStart(2, '0');
  const times = hours.flatMap((hour) => minutes.map((minute) => `${pad(hour)}:${pad(minute)}`)).join(', ');
  if (days.size < 31)
    return weekdays.size < 7 || days.size > maxListedTimes
      ? undefined
      : t('schedule.monthly', { days: [...days].join(', '), times });
  return weekdays.size === 7
    ? t('schedule.daily', { times })
    : t('schedule.weekly', { days: weekdaysInWords(weekdays, t, language), times });
}

/** A schedule that has no short description is returned as it is. `zone` is the time zone of the node. */
export function scheduleInWords(schedule: string, t: Translate, language: string, zone?: string): string {
  if (calendarEventProblem(schedule) !== undefined) return schedule;
  const event = parseCalendarEvent(schedule);
  const { years, months, days, weekdays, hours, minutes, seconds, utc } = event;
  const isPlain = years === undefined && months.size === 12 && seconds.join() === '0';
  if (isPlain && days.size === 31 && weekdays.size === 7) {
    const [everyHours, everyMinutes] = [intervalOf(hours, 24), intervalOf(minutes, 60)];
    if (everyMinutes === 60 && everyHours !== undefined && everyHours <= 6)
      return t('schedule.everyHours', { count: everyHours });
    if (everyHours === 1 && everyMinutes !== undefined)
      return t('schedule.everyMinutes', { count: everyMinutes });
  }
  const words = isPlain ? timesInWords(event, t, language) : undefined;
  if (utc) return words === undefined ? schedule : `${words} (UTC)`;
  return zone === undefined ? (words ?? schedule) : `${words ?? schedule} (${zone})`;
}
