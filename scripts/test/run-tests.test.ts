import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { optionsOf, printTestSummary } from './run-tests.ts';

let output = '';
beforeEach(() => {
  output = '';
  vi.spyOn(process.stdout, 'write').mockImplementation((text) => {
    output += text;
    return true;
  });
});
afterEach(() => vi.restoreAllMocks());

const lastLine = () => output.trimEnd().split('\n').at(-1);

test('totals the suites and lists skipped tests with their reasons', () => {
  const code = printTestSummary([
    { passed: 3, failed: [], unsteady: [], skipped: [{ name: 'a > b', reason: 'no device-mapper' }] },
    { passed: 4, failed: [], unsteady: [], skipped: [] },
  ]);
  expect(code).toBe(0);
  expect(lastLine()).toBe('7 passed, 0 failed, 1 skipped');
  expect(output).toContain('a > b: no device-mapper');
});

test('returns exit code 1 and lists the failed tests', () => {
  expect(printTestSummary([{ passed: 3, failed: ['x > y'], unsteady: [], skipped: [] }])).toBe(1);
  expect(lastLine()).toBe('3 passed, 1 failed, 0 skipped');
  expect(output).toContain('x > y');
});

test('lists tests that passed only on retry', () => {
  expect(printTestSummary([{ passed: 3, failed: [], unsteady: ['x > y'], skipped: [] }])).toBe(0);
  expect(output).toMatch(/second try.*:\n {2}x > y/);
});

test('fails a run in which no test ran or all were skipped', () => {
  expect(printTestSummary([])).toBe(1);
  expect(
    printTestSummary([{ passed: 0, failed: [], unsteady: [], skipped: [{ name: 'a', reason: 'b' }] }]),
  ).toBe(1);
  expect(output).toContain('No test ran.');
});

test('keeps the test name filter for the retry', () => {
  expect(optionsOf(['storage-backends', '-t', 'lvmthin'])).toEqual(['-t', 'lvmthin']);
  expect(optionsOf(['test/integration/storage.test.ts'])).toEqual([]);
});
