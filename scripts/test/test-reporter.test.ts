/**
 * Runs the real vitest with the reporter on small fixture files, because the reporter depends on how vitest
 * describes a run.
 */
import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type FileResult, resultFileVariable } from './test-reporter.ts';
import { mergeRetryResults, type SuiteResult } from './test-results.ts';

const root = fileURLToPath(new URL('../..', import.meta.url));
const files: Readonly<Record<string, string>> = {
  good: `
    import { describe, test } from 'vitest';
    test('one', () => {});
    describe('inner', () => { test('two', () => {}); });
    test('away', (context) => context.skip('no such hardware'));
    test.skip('silent', () => {});
  `,
  bad: `
    import { expect, test } from 'vitest';
    test('wrong', () => expect(1).toBe(2));
  `,
  broken: `import './missing.ts';`,
  hook: `
    import { beforeAll, test } from 'vitest';
    beforeAll(() => { throw new Error('no set-up'); });
    test('never', () => {});
  `,
  stray: `
    import { test } from 'vitest';
    test('fine', async () => {
      Promise.reject(new Error('nobody waits for this'));
      await new Promise((resolve) => setTimeout(resolve, 20));
    });
  `,
};
let folder = '';
let result: SuiteResult;

beforeAll(async () => {
  mkdirSync(join(root, 'test-output'), { recursive: true });
  // The fixtures import vitest, so they must be inside the checkout.
  folder = mkdtempSync(join(root, 'test-output', 'reporter-'));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, `${name}.test.ts`), text);
  // Without its own config file, vitest would use the checkout's.
  writeFileSync(join(folder, 'vitest.config.ts'), 'export default {};');
  const reporter = join(root, 'scripts/test/test-reporter.ts');
  const args = ['run', `--root=${folder}`, `--reporter=${reporter}`, '--maxWorkers=1'];
  const resultFile = join(folder, 'result.json');
  const env = { ...process.env, [resultFileVariable]: resultFile };
  await new Promise<void>((resolve) => {
    execFile(join(root, 'node_modules/.bin/vitest'), args, { env }, () => resolve());
  });
  result = mergeRetryResults(JSON.parse(readFileSync(resultFile, 'utf8')) as FileResult[], []);
}, 60_000);
afterAll(() => rmSync(folder, { recursive: true, force: true }));

test('counts passed tests', () => {
  expect(result.passed).toBe(3);
});

test('reports skipped tests with their reason', () => {
  expect(result.skipped).toContainEqual({ name: 'good.test.ts > away', reason: 'no such hardware' });
  expect(result.skipped).toContainEqual({ name: 'good.test.ts > silent', reason: 'no reason given' });
});

test('counts failed tests, failed hooks, broken imports and unhandled rejections as failures', () => {
  expect(result.failed).toContain('bad.test.ts > wrong');
  expect(result.failed.find((failure) => failure.startsWith('broken.test.ts: '))).toContain('missing.ts');
  expect(result.failed.find((failure) => failure.startsWith('hook.test.ts: '))).toContain('no set-up');
  expect(result.failed).toContain('error outside of a test: nobody waits for this');
  expect(result.failed).toHaveLength(4);
});
