import { expect, test } from 'vitest';
import { mergeRetryResults } from './test-results.ts';

const file = (name: string, passed: number, failed: string[] = []) => ({
  file: name,
  passed,
  failed,
  skipped: [{ name: `${name} > away`, reason: 'no such hardware' }],
});

test('totals the results of all files', () => {
  expect(mergeRetryResults([file('a', 3), file('b', 1, ['b > x'])], [])).toMatchObject({
    passed: 4,
    failed: ['b > x'],
    unsteady: [],
    skipped: [{ name: 'a > away' }, { name: 'b > away' }],
  });
});

test('counts a retried file once and reports tests that failed only at first as flaky', () => {
  const first = [file('a', 3), file('b', 1, ['b > x', 'b > y'])];
  expect(mergeRetryResults(first, [file('b', 2, ['b > y'])])).toMatchObject({
    passed: 5,
    failed: ['b > y'],
    unsteady: ['b > x'],
    skipped: [{ name: 'a > away' }, { name: 'b > away' }],
  });
});

test('counts new failures in the retry and errors outside any file as failures', () => {
  const stray = { passed: 0, failed: ['error outside of a test: x'], skipped: [] };
  const result = mergeRetryResults([file('a', 1, ['a > x']), stray], [file('a', 1, ['a > z'])]);
  expect(result.failed).toEqual(['error outside of a test: x', 'a > z']);
  expect(result.unsteady).toEqual(['a > x']);
});
