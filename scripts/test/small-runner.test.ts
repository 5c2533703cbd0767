/** Tests the replacement for vitest that runs inside lab guests, bundled the same way as for a lab. */
import { spawnSync } from 'node:child_process';
import { globSync } from 'node:fs';
import { buildSync } from 'esbuild';
import { expect, test } from 'vitest';
import { inProject, projectRoot } from '../checkout.ts';

const contents = `
  import { describe, it } from 'vitest';
  describe('disk', () => {
    it('grows', ({ skip }) => skip(false, 'not used'));
    it('shrinks', ({ skip }) => { skip('not supported'); throw new Error('not reached'); });
    it.for([0, 1])('has size %d', (size, { skip }) => skip(size === 0, 'empty'));
  });
`;
const { outputFiles } = buildSync({
  stdin: { contents, resolveDir: projectRoot },
  alias: { vitest: inProject('test/lab/inside/small-runner.ts') },
  bundle: true,
  platform: 'node',
  format: 'esm',
  write: false,
});

const runWith = (selector: string) =>
  spawnSync(process.execPath, ['--input-type=module', '-', selector], {
    input: outputFiles[0]?.text,
    encoding: 'utf8',
  });

test('reports skipped tests with their reason', () => {
  const { status, stdout } = runWith('');
  expect(stdout).toContain('skip disk shrinks: not supported');
  expect(stdout).toMatch(/2 passed, 0 failed, 2 skipped\n$/);
  expect(status).toBe(0);
});

test('fails if one of the selectors matches no test', () => {
  const { status, stdout } = runWith('grows|renamed');
  expect(stdout).toContain('no test title matches /renamed/');
  expect(status).toBe(1);
});

test('fails if all selected tests are skipped', () => {
  expect(runWith('shrinks').status).toBe(1);
});

test('has every function that the tests in lab guests import', { timeout: 120_000 }, () => {
  const { errors } = buildSync({
    entryPoints: globSync(inProject('test/lab/inside/*.test.ts')),
    alias: { vitest: inProject('test/lab/inside/small-runner.ts') },
    bundle: true,
    splitting: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
    outdir: 'unused',
    write: false,
  });
  expect(errors).toEqual([]);
});
