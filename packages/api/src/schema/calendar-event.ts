/**
 * Parses and evaluates calendar events, which define job schedules. The public API accepts this subset of
 * systemd.time(7):
 *
 * [WEEKDAYS] [[YEARS-]MONTHS-DAYS] [HOURS:MINUTES[:SECONDS] | MINUTES] [UTC]
 *
 * Examples: `mon..fri 22:00`, `sat *-1..7 15:00`, `8..17:0/15`, `0/5` (minutes), `daily`, `4:30:15 UTC`. Each
 * part is a comma-separated list of `*`, numbers, ranges (`1..5`) and steps (`0/15`). Times are local unless
 * `UTC` is given.
 */
import { defineFormat } from './formats.ts';

export interface CalendarEvent {
  /** Days of the week, numbered as in `Date`: 0 is Sunday and 6 is Saturday. */
  readonly weekdays: ReadonlySet<number>;
  /** Undefined means every year. */
  readonly years: ReadonlySet<number> | undefined;
  readonly months: ReadonlySet<number>;
  readonly days: ReadonlySet<number>;
  readonly hours: readonly number[];
  readonly minutes: readonly number[];
  readonly seconds: readonly number[];
  /** Whether the date and time are in UTC instead of local time. */
  readonly utc: boolean;
}

const weekdayNames = ['sun', 'mon', 'tue', 'wed', 'thu', 'fri', 'sat'];

/** Shorthands defined by systemd. */
const shorthands: Readonly<Record<string, string>> = {
  minutely: '*:*',
  hourly: '*:00',
  daily: '0:00',
  weekly: 'mon 0:00',
  monthly: '*-1 0:00',
  quarterly: '1,4,7,10-1 0:00',
  semiannually: '1,7-1 0:00',
  'semi-annually': '1,7-1 0:00',
  yearly: '1-1 0:00',
  annually: '1-1 0:00',
};

/** Parses a calendar event. Throws an `Error` that describes the problem if the syntax is invalid. */
export function parseCalendarEvent(text: string): CalendarEvent {
  const plain = text.trim().toLowerCase();
  const utc = /\sutc$/.test(plain);
  const event = utc ? plain.slice(0, -3).trimEnd() : plain;
  const parts = (shorthands[event] ?? event).split(/\s+/).filter(Boolean);
  if (parts.length === 0) throw new Error('an empty calendar event');
  const weekdays = /^[a-z]/.test(parts[0] ?? '') ? parseWeekdays(parts.shift() ?? '') : undefined;
  const isDate = (part: string | undefined) => part !== undefined && /[\d*]-[\d*]/.test(part);
  const date = isDate(parts[0]) ? parts.shift() : undefined;
  const time = parts.shift();
  if (parts.length > 0) throw new Error(`'${parts.join(' ')}' follows after the time`);
  // The time defaults to midnight, and the date defaults to every day.
  return {
    weekdays: weekdays ?? parseNumberSet('*', 0, 6),
    ...dateOf(date),
    ...parseTime(time ?? '0:00'),
    utc,
  };
}

/** Returns an error message if `text` is not a valid calendar event, otherwise undefined. */
export function calendarEventProblem(text: string): string | undefined {
  try {
    parseCalendarEvent(text);
    return undefined;
  } catch (error) {
    return `unable to parse calendar event '${text}': ${error instanceof Error ? error.message : String(error)}`;
  }
}

defineFormat('pve-calendar-event', calendarEventProblem);

function parseWeekdays(text: string): ReadonlySet<number> {
  const days = new Set<number>();
  for (const part of text.split(',').filter(Boolean)) {
    const [first = '', last = first, ...more] = part.split('..');
    const [from, to] = [weekday(first), weekday(last)];
    if (more.length > 0) throw new Error(`'${part}' is no range of days`);
    // A range such as `sat..mon` wraps around the end of the week.
    for (let day = from; ; day = (day + 1) % 7) {
      days.add(day);
      if (day === to) break;
    }
  }
  return days;
}

function weekday(text: string): number {
  const day = weekdayNames.findIndex(
    (name) => text === name || (text.length > 2 && fullName(name).startsWith(text)),
  );
  if (day < 0) throw new Error(`'${text}' is no day of the week`);
  return day;
}

const fullName = (name: string): string =>
  `${{ tue: 'tues', wed: 'wednes', thu: 'thurs', sat: 'satur' }[name] ?? name}day`;

function dateOf(text: string | undefined): Pick<CalendarEvent, 'years' | 'months' | 'days'> {
  const parts = (text ?? '*-*').split('-');
  if (parts.length > 3) throw new Error(`'${text}' is no date`);
  const [days = '*', months = '*', years = '*'] = parts.reverse();
  return {
    years: years === '*' ? undefined : parseNumberSet(years, 1970, 9999),
    months: parseNumberSet(months, 1, 12),
    days: parseNumberSet(days, 1, 31),
  };
}

/** Parses a time such as `8..17:0/15`. A value without a colon specifies the minutes of every hour. */
function parseTime(text: string): Pick<CalendarEvent, 'hours' | 'minutes' | 'seconds'> {
  const parts = text.split(':');
  if (parts.length > 3) throw new Error(`'${text}' is no time`);
  const [hours = '', minutes = '', seconds = '0'] = parts.length === 1 ? ['*', text] : parts;
  return {
    hours: sorted(parseNumberSet(hours, 0, 23)),
    minutes: sorted(parseNumberSet(minutes, 0, 59)),
    seconds: sorted(parseNumberSet(seconds, 0, 59)),
  };
}

const sorted = (set: ReadonlySet<number>): number[] => [...set].sort((a, b) => a - b);

/**
 * Expands a comma-separated list of terms such as `*`, `5`, `1..5`, `0/15` and `1..30/5` into a set of
 * numbers.
 */
function parseNumberSet(text: string, min: number, max: number): ReadonlySet<number> {
  const found = new Set<number>();
  for (const part of text.split(',')) {
    const match = /^(?:(\*)|(\d{1,4})(?:\.\.(\d{1,4}))?)(?:\/(\d{1,4}))?$/.exec(part);
    if (!match) throw new Error(`'${part}' is no number, range or step`);
    const [, any, first, last, step] = match;
    const from = any ? min : Number(first);
    const to = any || (step !== undefined && last === undefined) ? max : Number(last ?? first);
    if (from < min || to > max || from > to) throw new Error(`'${part}' is not between ${min} and ${max}`);
    if (Number(step) === 0) throw new Error(`'${part}' has a step of 0`);
    for (let value = from; value <= to; value += Number(step ?? 1)) found.add(value);
  }
  return found;
}

/**
 * Number of years after which a schedule repeats itself. February 29 falls on the same weekday every 28 years, or
 * after 40 years across a century boundary.
 */
const cycleYears = 41;

/**
 * Returns the first occurrence later than `after`, or undefined if there is none. Both times are in ms since
 * the epoch. If a daylight saving change skips the scheduled time, the event does not fire that day. If the
 * change repeats the time, the event fires only once.
 */
export function nextEvent(event: CalendarEvent, after: number): number | undefined {
  const clock = event.utc ? utcClock : localClock;
  let emptyDays = 0;
  for (const day of matchingDays(event, clock.dateOf(after))) {
    const found = firstOccurrenceOnDay(event, clock, day, after);
    if (found !== undefined) return found;
    // Daylight saving begins once a year, so a time that it has skipped for a whole cycle never occurs.
    if (++emptyDays > cycleYears) break;
  }
  return undefined;
}

type DateParts = readonly [year: number, month: number, date: number];

const dayMs = 86_400_000;

/** Yields the dates of the schedule from `first` on. It avoids local time, because each conversion is expensive. */
function* matchingDays(event: CalendarEvent, first: DateParts): Generator<DateParts> {
  const [firstYear] = first;
  const firstMs = Date.UTC(...first);
  const years = event.years
    ? sorted(event.years).filter((year) => year >= firstYear)
    : Array.from({ length: cycleYears + 1 }, (_, offset) => firstYear + offset);
  const dates = sorted(event.days);
  // 2000 was a leap year, so a month that fails this test never has any of the days.
  const months = sorted(event.months).filter((month) => (dates[0] ?? 1) <= daysInMonth(2000, month - 1));
  for (const year of years) {
    for (const month of months) {
      const length = daysInMonth(year, month - 1);
      const monthMs = Date.UTC(year, month - 1);
      for (const date of dates) {
        const ms = monthMs + (date - 1) * dayMs;
        if (date <= length && ms >= firstMs && event.weekdays.has(new Date(ms).getUTCDay()))
          yield [year, month - 1, date];
      }
    }
  }
}

const daysInMonth = (year: number, month: number): number =>
  (Date.UTC(year, month + 1) - Date.UTC(year, month)) / dayMs;

/**
 * Converts between timestamps in ms and the wall-clock date and time of one time zone. Months are zero-based.
 */
interface Clock {
  readonly dateOf: (timestamp: number) => DateParts;
  readonly toTimestamp: (...parts: [number, number, number, number, number, number]) => number;
  readonly matchesTime: (timestamp: number, date: number, hour: number, minute: number) => boolean;
}

const localClock: Clock = {
  dateOf: (timestamp) => {
    const date = new Date(timestamp);
    return [date.getFullYear(), date.getMonth(), date.getDate()];
  },
  toTimestamp: (...parts) => new Date(...parts).getTime(),
  matchesTime: (timestamp, day, hour, minute) => {
    const date = new Date(timestamp);
    return date.getDate() === day && date.getHours() === hour && date.getMinutes() === minute;
  },
};

const utcClock: Clock = {
  dateOf: (timestamp) => {
    const date = new Date(timestamp);
    return [date.getUTCFullYear(), date.getUTCMonth(), date.getUTCDate()];
  },
  toTimestamp: Date.UTC,
  matchesTime: () => true,
};

function firstOccurrenceOnDay(
  { hours, minutes, seconds }: CalendarEvent,
  clock: Clock,
  [year, month, date]: DateParts,
  after: number,
): number | undefined {
  for (const hour of hours) {
    const startOf = (minute: number) => clock.toTimestamp(year, month, date, hour, minute, 0);
    const exists = (minute: number) => clock.matchesTime(startOf(minute), date, hour, minute);
    const [first = 0, last = 0] = [minutes[0], minutes.at(-1)];
    // The time that a clock change skips is contiguous, so both ends decide for the whole hour.
    if (startOf(last) + 59_000 <= after || !(exists(first) || exists(last))) continue;
    for (const minute of minutes) {
      const start = startOf(minute);
      const second = seconds.find((candidate) => start + candidate * 1000 > after);
      if (second !== undefined && exists(minute)) return start + second * 1000;
    }
  }
  return undefined;
}
