import {
  appendFileSync,
  chmodSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  symlinkSync,
  utimesSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { recordedSeconds } from './durations.ts';
import type { Job } from './jobs.ts';
import { ResultStore } from './result-store.ts';
import { SourceTree } from './source-tree.ts';
import { printStatus } from './status.ts';
import { assetPreparer } from './suites.ts';

const suite = { name: 'integration', include: [], needsRoot: true, defaultSeconds: 1 };
const job: Job = { suite, file: 'test/a.test.ts', env: {}, system: 'host', isSafety: false, seconds: 1 };
const pass = { passed: ['x'], failed: [], skipped: [], seconds: 20 };
const failure = { ...pass, failed: ['y'], seconds: 1 };
let folder = '';

function append(path: string, text = '//'): void {
  mkdirSync(dirname(join(folder, path)), { recursive: true });
  appendFileSync(join(folder, path), text);
}
const open = (checkout = 'checkout', host = '12') =>
  new ResultStore(join(folder, 'results'), new SourceTree(join(folder, checkout)), { host, debian13: '13' });

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'ryokan-results-'));
  append(`checkout/${job.file}`, "import './imported.test.ts';");
  vi.spyOn(process.stdout, 'write').mockReturnValue(true);
});
afterEach(() => {
  vi.restoreAllMocks();
  rmSync(folder, { recursive: true });
});

test.each([
  ['docs/guide/index.md', 'passed'],
  ['packages/server/src/ha/README.md', 'passed'],
  ['dist/version.json', 'passed'],
  ['test/other.test.ts', 'passed'],
  ['test/a.test.ts', 'not run'],
  ['test/imported.test.ts', 'not run'],
  ['test/fixtures/disk.img', 'not run'],
  ['packages/server/src/a.ts', 'not run'],
  ['package-lock.json', 'not run'],
])("after a change to %s, a file that has passed is '%s'", (path, state) => {
  open().add(job, pass);
  append(`checkout/${path}`);
  expect(open().stateOf(job).name).toBe(state);
});

test('finds a pass from another clone, but not from another release of Debian', () => {
  open().add(job, pass);
  cpSync(join(folder, 'checkout'), join(folder, 'clone'), { recursive: true });
  expect(printStatus([job], open('clone'), false)).toBe(0);
  expect(printStatus([job], open('clone', '14'), false)).toBe(3);
});

test('does not count a pass for another form, seed or system', () => {
  const short: Job = { ...job, form: 'short', seed: 1 };
  open().add(short, pass);
  for (const change of [{ form: 'long' }, { seed: 2 }, { system: 'debian13' }] as const)
    expect(open().stateOf({ ...short, ...change }).name).toBe('not run');
});

test('keeps a safety file failed after a later pass, even in another form', () => {
  const long: Job = { ...job, form: 'long', isSafety: true };
  open().add({ ...long, form: 'short' }, failure, '-t y');
  open().add(long, pass);
  expect(printStatus([long], open(), true)).toBe(1);
});

test('clears another failure only with a full pass', () => {
  open().add(job, failure);
  open().add(job, pass, '-t x');
  expect(open().stateOf(job).name).toBe('failed');
  open().add(job, pass);
  expect(open().stateOf(job).name).toBe('flaky');
  expect(recordedSeconds(open().history())(job)).toBe(20);
});

test('accepts skipped tests only on request, and never if all tests were skipped', () => {
  const skipped = [{ name: 'y', reason: 'no KVM' }];
  open().add(job, { ...pass, passed: [], skipped });
  expect(printStatus([job], open(), true)).toBe(3);
  open().add(job, { ...pass, skipped });
  expect([false, true].map((accepts) => printStatus([job], open(), accepts))).toEqual([3, 0]);
});

test('reads the records that follow a truncated line', () => {
  append(`results/${open().tree.sharedHash}/results.jsonl`, '{"file":"te');
  open().add(job, pass);
  expect(open().stateOf(job).name).toBe('passed');
});

test('notices a file that was edited after it was hashed', () => {
  const { tree } = open();
  expect(tree.wasEdited([job.file])).toBe(false);
  utimesSync(join(folder, 'checkout', job.file), 0, new Date(Date.now() + 1000));
  expect(tree.wasEdited([job.file])).toBe(true);
});

test.each([
  ['test/metrics.test.ts', "read('docs/guide/alerts.yml')", 'docs/guide/alerts.yml'],
  ['scripts/check/compatibility.test.ts', '', 'docs/guide/index.md'],
  ['scripts/test/select-tests.test.ts', '', 'test/other.test.ts'],
])('forgets the pass of %s after a change to a file that it reads', (file, code, input) => {
  append(`checkout/${file}`, code);
  open().add({ ...job, file }, pass);
  append(`checkout/${input}`);
  expect(open().stateOf({ ...job, file }).name).toBe('not run');
});

test('keeps a failure if the next run skips the failed test', () => {
  open().add(job, failure);
  open().add(job, { ...pass, skipped: [{ name: 'y', reason: 'the server did not start' }] });
  expect(printStatus([job], open(), true)).toBe(1);
});

test('keeps a failure if the next run skips the second of two failed tests', () => {
  open().add(job, { ...failure, passed: [], failed: ['x', 'y'] });
  open().add(job, { ...pass, skipped: [{ name: 'y', reason: 'the server did not start' }] });
  expect(printStatus([job], open(), true)).toBe(1);
});

test('keeps a failure if two later runs skip the failed test and the first of them fails another', () => {
  const skipped = [{ name: 'y', reason: 'the server did not start' }];
  open().add(job, failure);
  open().add(job, { ...failure, passed: [], failed: ['x'], skipped });
  open().add(job, { ...pass, skipped });
  expect(printStatus([job], open(), true)).toBe(1);
});

test('keeps a pass if a later run skips the whole file', () => {
  open().add(job, pass);
  open().add(job, { ...pass, passed: [], skipped: [{ name: 'x', reason: 'OpenTofu was not found' }] });
  expect(printStatus([job], open(), false)).toBe(0);
});

test.each([
  ['only another test', 'test/other.test.ts', 'passed'],
  ['the test', job.file, 'not run'],
  ['a program that no test imports', 'test/preload.ts', 'not run'],
])('after a change to a helper that %s uses (%s), a file is %s', (_user, importer, state) => {
  for (const file of ['test/other.test.ts', importer]) append(`checkout/${file}`, "\nimport './helper.ts';");
  open().add(job, pass);
  append('checkout/test/helper.ts');
  expect(open().stateOf(job).name).toBe(state);
});

test.each(['test/lab/inside', 'test/support/lab/san'])(
  'forgets only the passes of the tests that name %s after a change there',
  (path) => {
    const lab = { ...job, file: 'test/lab.test.ts' };
    append(`checkout/${lab.file}`, "import './support/lab/kernel-lab.ts';");
    append('checkout/test/support/lab/kernel-lab.ts', `bundle('${path}', name);`);
    append(`checkout/${assetPreparer}`, "import '../lab/kernel-lab.ts';");
    for (const each of [job, lab]) open().add(each, pass);
    append(`checkout/${path}/program`);
    expect([job, lab].map((each) => open().stateOf(each).name)).toEqual(['passed', 'not run']);
  },
);

test.each([
  ['a file becomes executable', (path: string) => chmodSync(path, 0o755)],
  ['a link is added', (path: string) => symlinkSync('tool', `${path}-alias`)],
])('forgets a pass if %s', (_change, change) => {
  append('checkout/bin/tool');
  open().add(job, pass);
  change(join(folder, 'checkout/bin/tool'));
  expect(open().stateOf(job).name).toBe('not run');
});

test('carries passes and failures to a machine with an empty cache, until the build changes', async () => {
  const safety = { ...job, file: 'test/b.test.ts', isSafety: true };
  append('checkout/.ci/run');
  open().add(job, pass);
  open().add(safety, { ...failure, logFolder: '/logs' });
  expect([await open().save(), await open().save()]).toEqual([2, 2]);
  rmSync(join(folder, 'results'), { recursive: true });
  open().add(safety, pass);
  expect([job, safety].map((each) => open().stateOf(each).name)).toEqual(['passed', 'failed']);
  expect(open('checkout', '14').stateOf(job).name).toBe('not run');
  append('checkout/packages/a.ts');
  expect(open().stateOf(job).name).toBe('not run');
  await expect(open().save()).rejects.toThrow('no results');
});

test('reports the earlier failure of a file that then passes with skipped tests', () => {
  open().add(job, failure);
  open().add(job, { ...pass, skipped: [{ name: 'z', reason: 'no KVM' }] });
  expect(open().stateOf(job).record?.reason).toBe('no KVM; flaky: y');
});

test('saves a result once if the files of two shards both contain it', async () => {
  append('checkout/.ci/run');
  open().add(job, pass);
  await open().save();
  rmSync(join(folder, 'results'), { recursive: true });
  append('checkout/.ci/results.jsonl', open().tree.read('.ci/results.jsonl'));
  expect(await open().save()).toBe(1);
});
