import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { type CalendarEvent, calendarEventProblem, nextEvent, parseCalendarEvent } from './calendar-event.ts';

/** Parses a timestamp. Without an offset, it uses the time zone that the test sets. */
const at = (text: string): number => new Date(text).getTime();

function nextOccurrences(event: string, after: string, count = 3): string[] {
  const parsed = parseCalendarEvent(event);
  const found: string[] = [];
  let moment = at(after);
  while (found.length < count) {
    const next = nextEvent(parsed, moment);
    if (next === undefined) break;
    moment = next;
    const date = new Date(next);
    const padTwoDigits = (value: number) => String(value).padStart(2, '0');
    const day = `${date.getFullYear()}-${padTwoDigits(date.getMonth() + 1)}-${padTwoDigits(date.getDate())}`;
    found.push(`${day}T${padTwoDigits(date.getHours())}:${padTwoDigits(date.getMinutes())}`);
  }
  return found;
}

/** The reference for `nextEvent`. It tries every minute of the schedule on each of the next `days` days. */
function walkDayByDay(event: CalendarEvent, after: number, days: number): number | undefined {
  const from = new Date(after);
  for (let offset = 0; offset < days; offset++) {
    const noon = new Date(from.getFullYear(), from.getMonth(), from.getDate() + offset, 12);
    const [year, month, date] = [noon.getFullYear(), noon.getMonth(), noon.getDate()];
    if (!event.weekdays.has(noon.getDay()) || !event.months.has(month + 1) || !event.days.has(date)) continue;
    if (event.years?.has(year) === false) continue;
    for (const hour of event.hours)
      for (const minute of event.minutes) {
        const start = new Date(year, month, date, hour, minute);
        const second = event.seconds.find((candidate) => start.getTime() + candidate * 1000 > after);
        if (second !== undefined && start.getHours() === hour && start.getMinutes() === minute)
          return start.getTime() + second * 1000;
      }
  }
  return undefined;
}

/** Returns the noons of the days before the clock changes of a year, and the first noon of the year. */
function daysBeforeClockChanges(year: number): number[] {
  const noon = (day: number) => new Date(year, 0, day, 12);
  return Array.from({ length: 365 }, (_, index) => index + 1)
    .filter((day) => day === 1 || noon(day).getTimezoneOffset() !== noon(day + 1).getTimezoneOffset())
    .map((day) => noon(day).getTime());
}

describe('calendar events', () => {
  const before = process.env.TZ;
  beforeEach(() => {
    process.env.TZ = 'Europe/Berlin';
  });
  afterEach(() => {
    process.env.TZ = before;
    vi.unstubAllGlobals();
  });

  // 2026-11-21 is a Saturday.
  it.each<[string, string, string[]]>([
    ['daily', '2026-11-21T10:00', ['2026-11-22T00:00', '2026-11-23T00:00', '2026-11-24T00:00']],
    ['hourly', '2026-11-21T10:00', ['2026-11-21T11:00', '2026-11-21T12:00', '2026-11-21T13:00']],
    ['22:00', '2026-11-21T21:59', ['2026-11-21T22:00', '2026-11-22T22:00', '2026-11-23T22:00']],
    ['22:00:00', '2026-11-21T22:00', ['2026-11-22T22:00', '2026-11-23T22:00', '2026-11-24T22:00']],
    ['*/20', '2026-11-21T10:05', ['2026-11-21T10:20', '2026-11-21T10:40', '2026-11-21T11:00']],
    ['30', '2026-11-21T10:05', ['2026-11-21T10:30', '2026-11-21T11:30', '2026-11-21T12:30']],
    ['mon..wed 30/10', '2026-11-21T10:05', ['2026-11-23T00:30', '2026-11-23T00:40', '2026-11-23T00:50']],
    ['8..17,22:0/30', '2026-11-21T17:00', ['2026-11-21T17:30', '2026-11-21T22:00', '2026-11-21T22:30']],
    ['sat..mon', '2026-11-21T00:00', ['2026-11-22T00:00', '2026-11-23T00:00', '2026-11-28T00:00']],
    ['Fri,Sun 1:00', '2026-11-21T00:00', ['2026-11-22T01:00', '2026-11-27T01:00', '2026-11-29T01:00']],
    [
      'saturday *-1..7 15:00',
      '2026-11-21T00:00',
      ['2026-12-05T15:00', '2027-01-02T15:00', '2027-02-06T15:00'],
    ],
    ['2027-3-*/15 12:00', '2026-11-21T00:00', ['2027-03-01T12:00', '2027-03-16T12:00', '2027-03-31T12:00']],
    ['quarterly', '2026-11-21T00:00', ['2027-01-01T00:00', '2027-04-01T00:00', '2027-07-01T00:00']],
    ['*-2-29', '2026-11-21T00:00', ['2028-02-29T00:00', '2032-02-29T00:00', '2036-02-29T00:00']],
    ['2025-1-1', '2026-11-21T00:00', []],
    ['*-2-30', '2026-11-21T00:00', []],
  ])('computes the next occurrences of %s', (event, after, expected) => {
    expect(nextOccurrences(event, after)).toEqual(expected);
  });

  it('skips a time that DST omits and fires only once at a time that DST repeats', () => {
    expect(nextOccurrences('2:30', '2027-03-27T00:00')).toEqual([
      '2027-03-27T02:30',
      '2027-03-29T02:30',
      '2027-03-30T02:30',
    ]);
    expect(nextOccurrences('2:30', '2026-10-24T12:00', 2)).toEqual(['2026-10-25T02:30', '2026-10-26T02:30']);
  });

  it.each<[string, string, string]>([
    ['4:30 UTC', '2026-11-21T00:00:00Z', '2026-11-21T04:30:00Z'],
    ['sat 23:30 utc', '2026-11-21T23:30:00Z', '2026-11-28T23:30:00Z'],
    ['daily UTC', '2026-11-21T00:00:00Z', '2026-11-22T00:00:00Z'],
    ['2:30 UTC', '2027-03-28T00:00:00Z', '2027-03-28T02:30:00Z'],
    ['12:00:30', '2026-11-21T11:00:00Z', '2026-11-21T11:00:30Z'],
    ['*:*:0/20', '2026-11-21T10:00:20Z', '2026-11-21T10:00:40Z'],
    ['*:*:0/20', '2026-11-21T10:00:40Z', '2026-11-21T10:01:00Z'],
  ])('computes the next occurrence of %s after %s', (event, after, next) => {
    expect(nextEvent(parseCalendarEvent(event), at(after))).toBe(at(next));
  });

  it.each([
    ['sat *-2-29 4:00', ['2048-02-29T04:00']],
    ['2099-01-01 0:00', ['2099-01-01T00:00']],
    ['9999-12-31 23:59', ['9999-12-31T23:59']],
    ['*:*', ['2026-11-21T23:59']],
    ['2020-1-1', []],
    ['*-2-30', []],
    ['1970..9999-2,4,6,9,11-31 *:*', []],
    // Daylight saving skips this hour in every year.
    ['sun 1970..9999-3-25..31 2:*', []],
  ])('evaluates %s with fewer than 1,000 dates', (event, expected) => {
    let count = 0;
    const construct = (target: DateConstructor, args: unknown[]) => {
      count++;
      return Reflect.construct(target, args);
    };
    vi.stubGlobal('Date', new Proxy(Date, { construct }));
    expect(nextOccurrences(event, '2026-11-21T23:58', 1)).toEqual(expected);
    expect(count).toBeLessThan(1000);
  });

  it.each([
    ['UTC', 2028],
    ['Asia/Tokyo', 2027],
    ['Europe/Berlin', 2027],
    ['America/New_York', 2028],
    // The clock changes at midnight, by 30 minutes, at 2:45, by two hours, for Ramadan, and by a whole day.
    ['America/Santiago', 2027],
    ['Australia/Lord_Howe', 2027],
    ['Pacific/Chatham', 2027],
    ['Antarctica/Troll', 2027],
    ['Africa/Casablanca', 2027],
    ['Pacific/Apia', 2011],
  ])('agrees with a walk through the days for random schedules in %s', (zone, year) => {
    process.env.TZ = zone;
    let seed = 20_270_105;
    const below = (limit: number) => {
      seed = (seed * 48_271) % 2_147_483_647;
      return seed % limit;
    };
    const pick = (...choices: (string | number)[]) => choices[below(choices.length)];
    const starts = daysBeforeClockChanges(year);
    const days = 400;
    for (let round = 0; round < 200; round++) {
      const date = [
        pick('*', '*', '*', `${year + 1},${year}`, year - 1),
        pick('*', '*', '*', 1 + below(12), '10,2..4'),
        pick('*', '*', '*', 1 + below(31), '25..31', '31,1/7'),
      ].join('-');
      const time = [
        pick('*', below(4), below(24), '1..3', '23,0'),
        pick('*', below(60), '0/15', '50,10'),
        pick(0, below(60), '0/20'),
      ].join(':');
      const text = `${pick('', '', 'sun', 'sat..mon', 'tue,fri')} ${date} ${time}`;
      const event = parseCalendarEvent(text);
      const after = (starts[below(starts.length)] ?? 0) + (8 * 3600 + below(10 * 3600)) * 1000 + below(2);
      const [found, expected] = [nextEvent(event, after), walkDayByDay(event, after, days)];
      if (expected !== undefined) expect(found, `${text} after ${after}`).toBe(expected);
      else
        expect(found ?? Infinity, `${text} after ${after}`).toBeGreaterThan(after + (days - 2) * 86_400_000);
    }
  });

  it.each([
    ['', 'empty'],
    ['someday', "'someday' is no day"],
    ['25:00', 'not between 0 and 23'],
    ['12:00:60', 'not between 0 and 59'],
    ['12:00 CET', 'follows'],
    ['utc', "'utc' is no day"],
    ['*/0', 'step of 0'],
    ['*/00', 'step of 0'],
    ['mon 12:00 x', 'follows'],
    ['1-2-3-4', 'no date'],
    ['5..1:00', 'not between'],
    ['9'.repeat(5000), 'no number'],
  ])('rejects %j', (event, text) => {
    expect(calendarEventProblem(event)).toContain(text);
  });
});
