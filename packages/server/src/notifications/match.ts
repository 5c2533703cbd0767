/** Pure functions that evaluate matchers to decide which targets are notified of an event. */

import { type Severity, severities } from '@ryokan/api/methods/cluster/notification-rules.ts';
import { parseCalendarEvent } from '@ryokan/api/schema/calendar-event.ts';
import type { TextsByProperty } from '@ryokan/api/text.ts';
import { type Section, sectionValue, sectionValues } from '../config-store/documents/section-document.ts';
import { isEnabled } from './config.ts';

export { type Severity, severities };

export interface NotificationEvent {
  readonly severity: Severity;
  /** Milliseconds since the epoch. */
  readonly time: number;
  /** Metadata that matchers can test, such as `type`, `hostname` and `job-id`. */
  readonly fields: Readonly<Record<string, string>>;
  readonly subject: string;
  readonly text: string;
  /** The translatable form of `subject` and `text`. Use `wording` to set all three. */
  readonly texts?: TextsByProperty;
  /** Variables for the user's templates, with the names of Proxmox VE. */
  readonly data?: Readonly<Record<string, unknown>>;
  /** Only a user's template produces it. */
  readonly html?: string | undefined;
}

/** Returns the names of the enabled targets that should receive the event, without duplicates. */
export function targetsOf(sections: readonly Section[], event: NotificationEvent): string[] {
  const matching = sections.filter(
    (candidate) => candidate.type === 'matcher' && isEnabled(candidate) && matches(candidate, event),
  );
  const wanted = new Set(matching.flatMap((matcher) => sectionValues(matcher, 'target')));
  return [...wanted].filter((id) =>
    sections.some((target) => target.type !== 'matcher' && target.id === id && isEnabled(target)),
  );
}

export function matches(matcher: Section, event: NotificationEvent): boolean {
  const expression = sectionValue(matcher, 'expression');
  // A damaged expression matches everything, because a surplus notification does less harm than a lost one.
  if (expression !== undefined) return parseExpression(expression)?.(event) ?? true;
  const rules = [
    ...sectionValues(matcher, 'match-severity').map((text) => text.split(/[,;\s]+/).includes(event.severity)),
    ...sectionValues(matcher, 'match-field').map((text) => matchesField(text, event.fields)),
    ...sectionValues(matcher, 'match-calendar').map((text) => isWithin(text, event.time)),
  ];
  if (rules.length === 0) return true;
  const found = sectionValue(matcher, 'mode') === 'any' ? rules.includes(true) : !rules.includes(false);
  return found !== (sectionValue(matcher, 'invert-match') === '1');
}

/**
 * Parses a field rule such as `exact:type=vzdump,replication` or `regex:hostname=^pve`. A rule never matches
 * an event that lacks the field.
 */
export function parseFieldRule(
  text: string,
):
  | { readonly field: string; readonly values?: readonly string[]; readonly test: (value: string) => boolean }
  | undefined {
  const [, kind = 'exact', field, wanted = ''] = /^(?:(exact|regex):)?([^=]+)=(.*)$/.exec(text) ?? [];
  if (field === undefined) return undefined;
  if (kind === 'exact') {
    const values = wanted.split(',').map((item) => item.trim());
    return { field, values, test: (value) => values.includes(value) };
  }
  try {
    const pattern = new RegExp(wanted, 'u');
    return { field, test: (value) => pattern.test(value) };
  } catch {
    return undefined;
  }
}

function matchesField(text: string, fields: NotificationEvent['fields']): boolean {
  const rule = parseFieldRule(text);
  const value = rule && fields[rule.field];
  return value !== undefined && rule?.test(value) === true;
}

/**
 * Parses a time range such as `mon..fri 8:00-17:30` into a predicate. Either the days or the times may be
 * omitted. A range such as `fri 22-6` ends on the following day.
 */
export function parseTimes(text: string): ((time: Date) => boolean) | undefined {
  const [, days, from, to] =
    /^(?:([a-z.,]+)(?:\s+|$))?(?:(\d{1,2}(?::\d\d)?)-(\d{1,2}(?::\d\d)?))?$/i.exec(text.trim()) ?? [];
  if (days === undefined && from === undefined) return undefined;
  const minutes = (clock: string) => {
    const [hour = 0, minute = 0] = clock.split(':').map(Number);
    return hour * 60 + minute;
  };
  const [start, end] = [minutes(from ?? '0'), minutes(to ?? '24')];
  if (start >= minutes('24')) return undefined;
  try {
    // Weekdays use the same syntax as job schedules.
    const schedule = days === undefined ? undefined : parseCalendarEvent(`${days} 00:00`);
    return (time) => {
      const now = time.getHours() * 60 + time.getMinutes();
      const isDay = (daysAgo: number) => schedule?.weekdays.has((time.getDay() + 7 - daysAgo) % 7) ?? true;
      if (start <= end) return isDay(0) && now >= start && now <= end;
      return (isDay(0) && now >= start) || (isDay(1) && now <= end);
    };
  } catch {
    return undefined;
  }
}

/** Stricter than `parseTimes`, which still evaluates stored rules with a time such as `9:75` or `25`. */
export const isValidTimes = (text: string): boolean =>
  parseTimes(text) !== undefined &&
  (text.match(/[\d:]+/g) ?? []).every((clock) =>
    /^(?:(?:[01]?\d|2[0-3])(?::[0-5]\d)?|24(?::00)?)$/.test(clock),
  );

const isWithin = (text: string, time: number): boolean => parseTimes(text)?.(new Date(time)) === true;

type Predicate = (event: NotificationEvent) => boolean;

const maxDepth = 16;

/** Parses the JSON form of a `MatcherExpression`. Returns undefined if any part of it is invalid. */
export function parseExpression(text: string): Predicate | undefined {
  try {
    return compile(JSON.parse(text), 0);
  } catch {
    return undefined;
  }
}

function compile(node: object, depth: number): Predicate {
  const [[key, value] = [], ...others] = Object.entries(node);
  if (others.length > 0 || depth > maxDepth) throw new Error('invalid expression');
  if (key === 'constant' && typeof value === 'boolean') return () => value;
  if (key === 'match') return compileRule(value);
  if (key === 'not') {
    const inner = compile(value, depth + 1);
    return (event) => !inner(event);
  }
  if (!Array.isArray(value)) throw new Error('invalid expression');
  const parts = value.map((part) => compile(part, depth + 1));
  if (key === 'all-of') return (event) => parts.every((part) => part(event));
  if (key === 'any-of') return (event) => parts.some((part) => part(event));
  if (key === 'one-of') return (event) => parts.filter((part) => part(event)).length === 1;
  throw new Error('invalid expression');
}

const isTexts = (value: unknown): value is string[] =>
  Array.isArray(value) && value.every((item) => typeof item === 'string');

function compileRule(rule: Readonly<Record<string, unknown>>): Predicate {
  const { type, field, regex, values, schedule, severities: wanted } = rule;
  const known: readonly string[] = severities;
  if (type === 'severity' && isTexts(wanted) && wanted.every((severity) => known.includes(severity)))
    return (event) => wanted.includes(event.severity);
  if (type === 'calendar' && typeof schedule === 'string' && isValidTimes(schedule))
    return (event) => isWithin(schedule, event.time);
  if (type === 'field' && typeof field === 'string' && field !== '') {
    const test = (accepts: (value: string) => boolean): Predicate => {
      return ({ fields }) => Object.hasOwn(fields, field) && accepts(fields[field] ?? '');
    };
    if (regex === undefined && isTexts(values)) return test((value) => values.includes(value));
    if (values === undefined && typeof regex === 'string') {
      const pattern = new RegExp(regex, 'u');
      return test((value) => pattern.test(value));
    }
  }
  throw new Error('invalid rule');
}
