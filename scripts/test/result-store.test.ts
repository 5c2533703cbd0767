import { appendFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { jobOf } from './jobs.ts';
import { ResultStore } from './result-store.ts';

const job = { ...jobOf('scripts/test/result-store.test.ts'), system: 'host' } as const;
const passed = { passed: ['a'], failed: [], skipped: [] };
const failed = { ...passed, failed: ['b'] };
let path = '';
const open = () => new ResultStore(path);

beforeEach(() => {
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-results-'));
  path = join(folder, 'results.jsonl');
  return () => rmSync(folder, { recursive: true });
});

test('counts the latest result of a file', () => {
  open().add(job, failed);
  open().add(job, passed);
  expect(open().passOf(job)).toMatchObject(passed);
  open().add(job, failed);
  expect(open().passOf(job)).toBeUndefined();
});

test('keeps a safety file failed after a later pass', () => {
  open().add(job, failed);
  open().add(job, passed);
  expect(open().passOf({ ...job, isSafety: true })).toBeUndefined();
});

test('reports the failure of a safety file that a later pass would hide', () => {
  const safety = { ...job, isSafety: true };
  open().add(job, failed);
  expect(open().lastingFailureOf(safety)).toBeUndefined();
  open().add(job, passed);
  expect(open().lastingFailureOf(safety)?.failed).toEqual(['b (in an earlier run with these sources)']);
  expect(open().lastingFailureOf(job)).toBeUndefined();
});

test('does not count a pass on another platform', () => {
  open().add(job, passed);
  expect(open().passOf({ ...job, system: 'debian13' })).toBeUndefined();
  expect(open().passOf({ ...job, seesOnlyCgroup2: true })).toBeUndefined();
});

test('does not count a file that skipped all its tests', () => {
  open().add(job, { passed: [], failed: [], skipped: [{ name: 'a', reason: 'no KVM' }] });
  expect(open().passOf(job)).toBeUndefined();
});

test('continues after a line that a power loss has cut short', () => {
  appendFileSync(path, '{"label":"te');
  open().add(job, passed);
  expect(open().passOf(job)).toMatchObject(passed);
});
