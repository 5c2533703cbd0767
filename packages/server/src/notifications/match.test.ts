/** Tests which targets the matchers select. */
import { expect, test } from 'vitest';
import type { Section } from '../config-store/documents/section-document.ts';
import { type NotificationEvent, parseExpression, parseTimes, targetsOf } from './match.ts';

const event = (changes: Partial<NotificationEvent> = {}): NotificationEvent => ({
  severity: 'error',
  time: new Date(2026, 0, 5, 10).getTime(),
  subject: 'Backup failed',
  text: 'why\n',
  fields: { type: 'vzdump', hostname: 'one' },
  ...changes,
});
const section = (type: string, id: string, ...lines: [string, string][]): Section => ({ type, id, lines });

test.each<[string, [string, string][], boolean]>([
  ['no rule', [], true],
  ['its severity', [['match-severity', 'warning,error']], true],
  ['another severity', [['match-severity', 'info']], false],
  ['a field', [['match-field', 'exact:type=replication,vzdump']], true],
  ['spaces between values', [['match-field', 'exact:type=replication, vzdump']], true],
  ['a pattern', [['match-field', 'regex:hostname=^o']], true],
  ['a field that the event does not have', [['match-field', 'regex:job-id=.*']], false],
  ['working hours', [['match-calendar', 'mon..fri 9:00-17:00']], true],
  ['the weekend', [['match-calendar', 'sat,sun']], false],
  [
    'one of two',
    [
      ['match-severity', 'info'],
      ['match-field', 'exact:type=vzdump'],
    ],
    false,
  ],
  [
    'any of two',
    [
      ['mode', 'any'],
      ['match-severity', 'info'],
      ['match-field', 'exact:type=vzdump'],
    ],
    true,
  ],
  [
    'the opposite',
    [
      ['invert-match', '1'],
      ['match-severity', 'info'],
    ],
    true,
  ],
  ['a matcher that is disabled', [['disable', '1']], false],
])('evaluates a matcher for this case: %s', (_what, lines, matches) => {
  const sections = [section('smtp', 'office'), section('matcher', 'a', ['target', 'office'], ...lines)];
  expect(targetsOf(sections, event())).toEqual(matches ? ['office'] : []);
});

test('notifies each target once and skips disabled targets', () => {
  const rules = ['a', 'b'].map((id) => section('matcher', id, ['target', 'office'], ['target', 'off']));
  const targets = [section('smtp', 'office'), section('smtp', 'off', ['disable', '1'])];
  expect(targetsOf([...targets, ...rules], event())).toEqual(['office']);
});

const isError = { match: { type: 'severity', severities: ['error'] } };
const isBackup = { match: { type: 'field', field: 'type', values: ['vzdump'] } };
const isWeekend = { match: { type: 'calendar', schedule: 'sat,sun' } };

test.each<[object, boolean]>([
  [{ 'all-of': [isError, { 'any-of': [isWeekend, isBackup] }] }, true],
  [{ 'all-of': [isError, { not: isBackup }] }, false],
  [{ 'one-of': [isError, isWeekend] }, true],
  [{ 'one-of': [isError, isBackup] }, false],
  [{ 'any-of': [] }, false],
  [{ constant: true }, true],
  [{ match: { type: 'field', field: 'hostname', regex: '^o' } }, true],
  [{ match: { type: 'field', field: 'constructor', regex: '' } }, false],
])('evaluates the expression %j', (expression, matches) => {
  const matcher = section('matcher', 'a', ['target', 'office'], ['expression', JSON.stringify(expression)]);
  expect(targetsOf([section('smtp', 'office'), matcher], event())).toEqual(matches ? ['office'] : []);
});

test.each([
  'null',
  '{}',
  '{"any-of":{}}',
  '{"constant":true,"not":{"constant":true}}',
  '{"match":{"type":"severity","severities":["eror"]}}',
  '{"match":{"type":"field","field":"type","regex":"("}}',
  '{"match":{"type":"field","field":"type","regex":"a","values":["a"]}}',
  `${'{"not":'.repeat(20)}{"constant":true}${'}'.repeat(20)}`,
])('rejects the expression %s, which notifies if it is stored anyway', (text) => {
  expect(parseExpression(text)).toBeUndefined();
  const matcher = section('matcher', 'a', ['target', 'office'], ['expression', text]);
  expect(targetsOf([section('smtp', 'office'), matcher], event())).toEqual(['office']);
});

// 9 January 2026 is a Friday.
test.each([
  ['22-6', 9, 23, true],
  ['22-6', 9, 3, true],
  ['22-6', 9, 12, false],
  ['fri 22:00-06:00', 9, 23, true],
  ['fri 22:00-06:00', 10, 3, true],
  ['fri 22:00-06:00', 9, 3, false],
  ['fri 22:00-06:00', 10, 23, false],
  ['sat 22-6', 11, 3, true],
  ['sun 22-6', 12, 3, true],
])('evaluates the overnight range %s on day %i at hour %i', (range, day, hour, matches) => {
  expect(parseTimes(range)?.(new Date(2026, 0, day, hour))).toBe(matches);
});

test('rejects a time range that starts after the end of the day', () => {
  expect(parseTimes('25:00-26:00')).toBeUndefined();
});
