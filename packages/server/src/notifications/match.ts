/** Pure functions that evaluate matchers to decide which targets are notified of an event. */
import { parseCalendarEvent } from '@ryokan/api/schema/calendar-event.ts';
import { type Section, sectionValue, sectionValues } from '../config-store/documents/section-document.ts';

export const severities = ['info', 'notice', 'warning', 'error', 'unknown'] as const;
export type Severity = (typeof severities)[number];

export interface NotificationEvent {
  readonly severity: Severity;
  /** Milliseconds since the epoch. */
  readonly time: number;
  /** Metadata that matchers can test, such as `type`, `hostname` and `job-id`. */
  readonly fields: Readonly<Record<string, string>>;
  readonly subject: string;
  readonly text: string;
}

/** Returns the names of the enabled targets that should receive the event, without duplicates. */
export function targetsOf(sections: readonly Section[], event: NotificationEvent): string[] {
  const isEnabled = (section: Section) => sectionValue(section, 'disable') !== '1';
  const matching = sections.filter(
    (candidate) => candidate.type === 'matcher' && isEnabled(candidate) && matches(candidate, event),
  );
  const wanted = new Set(matching.flatMap((matcher) => sectionValues(matcher, 'target')));
  return [...wanted].filter((id) =>
    sections.some((target) => target.type !== 'matcher' && target.id === id && isEnabled(target)),
  );
}

function matches(matcher: Section, event: NotificationEvent): boolean {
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
): { readonly field: string; readonly test: (value: string) => boolean } | undefined {
  const [, kind = 'exact', field, wanted = ''] = /^(?:(exact|regex):)?([^=]+)=(.*)$/.exec(text) ?? [];
  if (field === undefined) return undefined;
  if (kind === 'exact') return { field, test: (value) => wanted.split(',').includes(value) };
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
 * omitted.
 */
export function parseTimes(text: string): ((time: Date) => boolean) | undefined {
  const [, days, from, to] =
    /^(?:([a-z.,]+)(?:\s+|$))?(?:(\d{1,2}(?::\d\d)?)-(\d{1,2}(?::\d\d)?))?$/i.exec(text.trim()) ?? [];
  if (days === undefined && from === undefined) return undefined;
  const minutes = (clock: string) => {
    const [hour = 0, minute = 0] = clock.split(':').map(Number);
    return hour * 60 + minute;
  };
  try {
    // Weekdays use the same syntax as job schedules.
    const schedule = days === undefined ? undefined : parseCalendarEvent(`${days} 00:00`);
    return (time) => {
      const now = time.getHours() * 60 + time.getMinutes();
      const isDay = schedule === undefined || schedule.weekdays.has(time.getDay());
      return isDay && (from === undefined || (now >= minutes(from) && now <= minutes(to ?? from)));
    };
  } catch {
    return undefined;
  }
}

const isWithin = (text: string, time: number): boolean => parseTimes(text)?.(new Date(time)) === true;
