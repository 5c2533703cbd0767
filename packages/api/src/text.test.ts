import { expect, test } from 'vitest';
import {
  capitalized,
  joinSentences,
  joinTexts,
  localize,
  msg,
  textFromWire,
  textIn,
  textsIn,
  toSingleLine,
  withTexts,
} from './text.ts';

const japanese = { 'a.busy': '{0} は使用中です', 'a.of': '{0}: {1}' };
const busy = (disk: string) => msg`[a.busy] ${disk} is in use`;
/** Round-trips a value through JSON, as if a client had received it. */
const viaJson = <T>(value: T): T => JSON.parse(JSON.stringify(value)) as T;

test('translates nested messages', () => {
  const text = textFromWire(viaJson(msg`[a.of] ${'scsi0'}: ${busy('x')}`));
  expect(String(text)).toBe('scsi0: x is in use');
  expect(localize(text ?? '', japanese)).toBe('scsi0: x は使用中です');
  expect(localize(text ?? '', {})).toBe('scsi0: x is in use');
});

test('drops the period of a nested Japanese sentence before a period or closing parenthesis', () => {
  const catalog = { 'a.busy': '{0} は使用中です。', 'a.why': '失敗しました ({0})。理由: {0}' };
  const text = msg`[a.why] failed: ${busy('x')}`;
  expect(localize(text, catalog)).toBe('失敗しました (x は使用中です)。理由: x は使用中です。');
});

test('withTexts returns English properties and adds texts for messages that have an ID', () => {
  expect(withTexts({ reason: 'plain', other: undefined })).toEqual({ reason: 'plain' });
  const response = viaJson(withTexts({ reason: busy('x'), notes: ['plain', busy('y')] }));
  expect(response).toMatchObject({ reason: 'x is in use', notes: ['plain', 'y is in use'] });
  expect(localize(textIn(response, 'reason') ?? '', japanese)).toBe('x は使用中です');
  expect(textsIn(response, 'notes').map((text) => localize(text, japanese))).toEqual([
    'plain',
    'y は使用中です',
  ]);
  expect(textsIn({ notes: ['plain'] }, 'notes')).toEqual(['plain']);
});

test('translates joined messages and messages collapsed to one line', () => {
  expect(joinTexts(['a', 'b'], ', ')).toBe('a, b');
  const both = joinTexts([busy('x'), 'b'], '\n');
  expect(localize(both, japanese)).toBe('x は使用中です\nb');
  expect(toSingleLine(' a\n\n b ')).toBe('a b');
  expect(localize(toSingleLine(busy('x\ny')), japanese)).toBe('x y は使用中です');
});

test('capitalizes a first word, but not a name, a value or text without an ID', () => {
  expect(String(capitalized(msg`[a.full] the disk is full`))).toBe('The disk is full');
  for (const text of [
    msg`[a.slow] etcd is slow`,
    busy('local'),
    msg`[a.try] ${busy('web')}. Wait`,
    'mount failed',
  ])
    expect(capitalized(text)).toBe(text);
});

test('joins errors and sentences into sentences that can still be translated', () => {
  const text = joinSentences([busy('x'), msg`[a.wait] Wait.`, msg`[a.full] the disk is full`]);
  expect(String(text)).toBe('x is in use. Wait. The disk is full.');
  expect(localize(text, japanese)).toContain('x は使用中です');
});
