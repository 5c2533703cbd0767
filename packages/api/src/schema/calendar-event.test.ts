import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { calendarEventProblem, nextEvent, parseCalendarEvent } from './calendar-event.ts';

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

describe('calendar events', () => {
  const before = process.env.TZ;
  beforeEach(() => {
    process.env.TZ = 'Europe/Berlin';
  });
  afterEach(() => {
    process.env.TZ = before;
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

  it('finds an occurrence decades ahead within two seconds', () => {
    const started = performance.now();
    expect(nextOccurrences('sat *-2-29 4:00', '2026-11-21T00:00', 1)).toEqual(['2048-02-29T04:00']);
    expect(performance.now() - started).toBeLessThan(2000);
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
