/** Runs the real vitest on small fixture files, because retries and the reporter depend on how it behaves. */
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { inProject } from '../checkout.ts';
import type { Job } from './jobs.ts';
import { type RunContext, runJobs } from './run-jobs.ts';
import { launchOnHost } from './run-vitest.ts';

const header = `
  import { appendFileSync, readFileSync } from 'node:fs';
  import { expect, test } from 'vitest';
  const counter = new URL(import.meta.url + '.tries');
  appendFileSync(counter, 'x');
  const attempt = readFileSync(counter).length;
`;
const passing = `test('passes', () => {});`;
const timeout = 180_000;
let root = '';

beforeAll(() => {
  root = mkdtempSync(join(tmpdir(), 'ryokan-runner-'));
  mkdirSync(join(root, 'node_modules'));
  symlinkSync(inProject('node_modules', 'vitest'), join(root, 'node_modules', 'vitest'));
  const projects = ['unit', 'integration'].map((name) => ({
    test: { name, isolate: false, testTimeout: timeout },
  }));
  writeFileSync(
    join(root, 'vitest.config.mjs'),
    `export default ${JSON.stringify({ test: { projects, maxWorkers: 1 } })};`,
  );
});
afterAll(() => rmSync(root, { recursive: true, force: true }));

const tries = (name: string) => readFileSync(join(root, `${name}.test.ts.tries`)).length;

/** Runs one file per fixture. A fixture whose name starts with `safety` is a safety test. */
async function runFixtures(
  suiteName: string,
  fixtures: Record<string, string>,
  context: Partial<RunContext> = {},
) {
  const suite = { name: suiteName, include: [], needsRoot: suiteName !== 'unit' };
  const jobs = Object.entries(fixtures).map(([name, text]): Job => {
    const file = `${name}.test.ts`;
    writeFileSync(join(root, file), header + text);
    return {
      suite,
      file,
      env: {},
      system: 'host',
      seesOnlyCgroup2: false,
      isSafety: name.startsWith('safety'),
      isOptional: true,
    };
  });
  const states = jobs.map(() => 'not run');
  const launchers = { host: launchOnHost, debian13: launchOnHost };
  let output = '';
  const stdout = vi.spyOn(process.stdout, 'write').mockImplementation((text) => {
    output += text;
    return true;
  });
  const { results, omitted } = await runJobs(jobs, {
    root,
    launchers,
    resultsFolder: root,
    options: [],
    isVerbose: false,
    onResult: (job, { failed }) => {
      states[jobs.indexOf(job)] = failed.length > 0 ? 'failed' : 'passed';
    },
    ...context,
  }).finally(() => stdout.mockRestore());
  const failed = results.flatMap((result) => result.failed);
  return { results, omitted, failed, states, output };
}

test('records each unit file, with the reasons for skips and failures', { timeout }, async () => {
  const { results, states } = await runFixtures('unit', {
    good: passing,
    skips: `${passing} test('skips', (context) => context.skip('no such hardware'));`,
    bad: `test('wrong', () => expect(1).toBe(2));`,
    broken: `import './missing.ts';`,
  });
  expect(states).toEqual(['passed', 'passed', 'failed', 'failed']);
  expect(results[1]?.skipped).toEqual([{ name: 'skips.test.ts > skips', reason: 'no such hardware' }]);
  expect(results[2]?.errors).toEqual([expect.stringMatching(/^bad\.test\.ts:7: expected 1 to be 2/)]);
  expect(tries('bad')).toBe(1);
});

test('retries a failed file, reports that, and keeps the log of the first try', {
  timeout,
}, async () => {
  const { results, states } = await runFixtures('integration', {
    flaky: `test('unsteady', () => { console.log('output of try ' + attempt); expect(attempt).toBe(2); });`,
  });
  expect(states).toEqual(['passed']);
  expect(results).toMatchObject([{ failed: [], retried: ['flaky.test.ts > unsteady'] }]);
  const log = readFileSync(join(results[0]?.logFolder ?? '', 'test.log'), 'utf8');
  expect(log).toContain('output of try 1');
  expect(log).toMatch(/failed after \d+ s: unsteady/);
  expect(log).toContain('expected 1 to be 2');
});

test('fails a safety file whose worker is killed, without a second try', { timeout }, async () => {
  const { states } = await runFixtures('integration', {
    safety: `${passing} test('dies', () => process.kill(process.pid, 'SIGKILL'));`,
  });
  expect(states).toEqual(['failed']);
  expect(tries('safety')).toBe(1);
});

test('records no pass in a process with an unhandled rejection', { timeout }, async () => {
  const { states, failed } = await runFixtures('unit', {
    innocent: passing,
    stray: `test('fine', async () => {
      Promise.reject(new Error('not awaited'));
      await new Promise((resolve) => setTimeout(resolve, 20));
    });`,
  });
  expect(states).toEqual(['not run', 'not run']);
  expect(failed).toEqual(['error outside of a test: not awaited']);
});

test('fails a file if vitest is killed', { timeout }, async () => {
  const killer = `test('kills', () => { for (const pid of [process.ppid, process.pid]) process.kill(pid, 'SIGKILL'); });`;
  const { states, failed } = await runFixtures('unit', { killer });
  expect(states).toEqual(['failed']);
  expect(failed).toEqual([expect.stringContaining('before the end of the run')]);
});

test('shows the output of a file only if it fails', { timeout }, async () => {
  const { output } = await runFixtures('integration', {
    safetyQuiet: `test('passes', () => console.log('all is well'));`,
    safetyLoud: `test('fails', () => expect('wrong').toBe('right'));`,
  });
  expect(output).toContain("expected 'wrong' to be 'right'");
  expect(output).not.toContain('all is well');
  expect(output).not.toContain(' RUN ');
});

test('does not start an optional file after the time limit', async () => {
  const limits = { startByMs: 0, cancelAtMs: Date.now() + timeout };
  const { omitted } = await runFixtures('integration', { late: passing }, { limits });
  expect(omitted).toHaveLength(1);
  expect(existsSync(join(root, 'late.test.ts.tries'))).toBe(false);
});

test('cancels a file at the time limit and reports it as omitted', { timeout }, async () => {
  const endless = `test('waits', () => new Promise(() => {}));`;
  const outcome = await runFixtures(
    'integration',
    { endless },
    { limits: { startByMs: Date.now() + timeout, cancelAtMs: Date.now() + 4000 } },
  );
  expect(outcome).toMatchObject({ results: [], omitted: [{ file: 'endless.test.ts' }], states: ['not run'] });
});

test('runs the cleanup hooks of a file when the runner gets SIGTERM', { timeout }, async () => {
  const terminated = `import { afterAll } from 'vitest';
    afterAll(() => appendFileSync(counter, 'x'));
    test('waits', () => new Promise(() => process.kill(${process.pid}, 'SIGTERM')));`;
  const { states } = await runFixtures('integration', { terminated });
  expect(states).toEqual(['not run']);
  expect(tries('terminated')).toBe(2);
});

test('keeps the signals of the terminal away from vitest', { timeout }, async () => {
  const grouped = `const groupOf = (pid) => readFileSync('/proc/' + pid + '/stat', 'utf8').split(') ').at(-1).split(' ')[2];
    test('has another process group', () => expect(groupOf('self')).not.toBe(groupOf(${process.pid})));`;
  expect((await runFixtures('unit', { grouped })).states).toEqual(['passed']);
});

test('terminates the programs that an interrupted file leaves behind', { timeout }, async () => {
  const script = `trap 'printf x >>"$0"' TERM; sleep 60 & kill -TERM ${process.pid}; wait`;
  const abandoned = `import { spawn } from 'node:child_process';
    test('waits', () => new Promise(() => spawn('sh', ['-c', ${JSON.stringify(script)}, counter.pathname], { stdio: 'ignore' })));`;
  await runFixtures('integration', { abandoned });
  await expect.poll(() => tries('abandoned'), { timeout: 10_000 }).toBe(2);
});

test('kills a detached lab that an interrupted file leaves behind', { timeout }, async () => {
  const script = `trap '' TERM; kill -TERM ${process.pid}; for i in $(seq 600); do printf x >>"$0"; sleep 0.1; done`;
  const detached = `import { spawn } from 'node:child_process';
    test('waits', () => new Promise(() => spawn('setsid', ['-f', 'sh', '-c', ${JSON.stringify(script)}, counter.pathname], { stdio: 'ignore' })));`;
  await runFixtures('integration', { detached });
  const writesAfter = (delayMs: number) => sleep(delayMs).then(() => tries('detached'));
  const writes = await writesAfter(200);
  expect(writes).toBeGreaterThan(1);
  expect(await writesAfter(600)).toBe(writes);
});

test('names the skipped suite if no reason is given', { timeout }, async () => {
  const conditional = `import { describe } from 'vitest'; describe.skipIf(true)('under KVM', () => { ${passing} });`;
  const { results } = await runFixtures('unit', { conditional });
  expect(results[0]?.skipped).toMatchObject([{ reason: "'under KVM' did not run" }]);
});
