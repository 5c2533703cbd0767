import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { type FileResult, failIfSkipped, mergeRetry, printTestSummary } from './test-results.ts';

const result = (parts: Partial<FileResult>): FileResult => ({
  passed: [],
  failed: [],
  skipped: [],
  ...parts,
});
const skipped = [{ name: 'x', reason: 'no device mapper' }];

describe('mergeRetry', () => {
  test('counts a test that fails only on the second try as failed', () => {
    const merged = mergeRetry(
      result({ passed: ['y'], failed: ['x'] }),
      result({ passed: ['x'], failed: ['y'] }),
    );
    expect(merged).toMatchObject({ passed: ['x'], failed: ['y'], retried: ['x'] });
  });

  test('keeps the failure of a test that the second try skips', () => {
    const merged = mergeRetry(result({ failed: ['x'] }), result({ skipped }));
    expect(merged).toMatchObject({ failed: ['x'], skipped: [], retried: [] });
  });

  test('fails a required file that could not be started and then skips all its tests', () => {
    const merged = mergeRetry(result({ failed: ['could not be run'] }), result({ file: 'a', skipped }));
    expect(failIfSkipped([merged], ['a'])[0]?.failed).toHaveLength(1);
  });

  test('reports a cleanup hook that failed only on the first try', () => {
    const merged = mergeRetry(result({ passed: ['x'], failed: ['file: busy'] }), result({ passed: ['x'] }));
    expect(merged).toMatchObject({ passed: ['x'], failed: [], retried: ['file: busy'] });
  });
});

describe('printTestSummary', () => {
  let output = '';
  beforeEach(() => {
    output = '';
    vi.spyOn(process.stdout, 'write').mockImplementation((text) => {
      output += text;
      return true;
    });
  });
  afterEach(() => vi.restoreAllMocks());

  test('totals the files and lists skipped tests with their reasons', () => {
    expect(
      printTestSummary([result({ file: 'x', passed: ['a', 'b'], skipped }), result({ passed: ['c'] })]),
    ).toBe(0);
    expect(output).toMatch(/x: no device mapper\n\n3 passed, 0 failed, 1 skipped\n$/);
  });

  test('returns exit code 1 and lists the failed tests', () => {
    expect(printTestSummary([result({ passed: ['a'], failed: ['x > y'] })])).toBe(1);
    expect(output).toMatch(/x > y\n\n1 passed, 1 failed, 0 skipped\n$/);
  });

  test('lists a test that needed a second try, and does not fail the run', () => {
    expect(printTestSummary([result({ passed: ['a'], retried: ['x > y'], logFolder: '/logs' })])).toBe(0);
    expect(output).toMatch(/x > y.*\/logs\n\n1 passed, 0 failed, 0 skipped\n$/s);
  });

  test('fails a run in which no test ran or all were skipped', () => {
    expect(printTestSummary([])).toBe(1);
    expect(printTestSummary([result({ skipped })])).toBe(1);
    expect(output).toContain('No test ran.');
  });
});

test('fails a required file whose tests were all skipped', () => {
  const skipped = [{ name: 'joins', reason: 'etcd is missing' }];
  const results = [
    { file: 'join', passed: [], failed: [], skipped },
    { file: 'leave', passed: ['leaves'], failed: [], skipped },
    { file: 'optional', passed: [], failed: [], skipped },
  ];
  expect(failIfSkipped(results, ['join', 'leave']).map(({ failed }) => failed.length)).toEqual([1, 0, 0]);
});
