/** Tests the arguments of `./ryokan bench`, and that a benchmark cannot end or stall the run. */
import { existsSync, readdirSync, rmSync } from 'node:fs';
import { afterAll, expect, test } from 'vitest';
import { parseRequest } from '../bench/run/request.ts';
import { runBench } from '../bench/run/run-all.ts';
import { limitSeconds, maxRunSeconds, selection } from '../bench/run/selection.ts';
import { inProject } from './checkout.ts';
import { launchOnHost } from './test/run-vitest.ts';

const available = { alone: ['idle', 'http'], sideBySide: ['idle'] };

test('runs the selection by default, and on Debian 13 for a publication', () => {
  const request = { names: Object.keys(selection), isSelection: true };
  expect(parseRequest([], available, {})).toMatchObject({ ...request, needsDebian13: false });
  expect(parseRequest(['--publish'], available, {})).toMatchObject({ ...request, needsDebian13: true });
  expect(parseRequest(['http', '--only', 'idle'], available, {}).names).toEqual(['http', 'idle']);
  expect(parseRequest(['--against', 'main'], available, {}).names).toEqual(['idle']);
});

test.each([
  [['idle', 'nothing'], {}, "no benchmark 'nothing'"],
  [['--against', 'main', 'http'], {}, "no benchmark 'http' for --against"],
  [['--publish', 'idle'], {}, 'whole selection'],
  [['--publish', '--against', 'main'], {}, 'whole selection'],
  [['--publish'], { RYOKAN_BENCH_ROUNDS: '1' }, 'whole selection'],
  [['--resume'], {}, 'needs --publish'],
])('rejects the arguments %j with the variables %j', (args, env, message) => {
  expect(() => parseRequest(args, available, env)).toThrow(message);
});

test('plans the selection with a reserve, and lets no benchmark run past the end', () => {
  expect(Object.values(selection).reduce((sum, { seconds }) => sum + seconds, 0)).toBeLessThan(37 * 60);
  expect(limitSeconds({ seconds: 300 }, 0)).toBe(600);
  expect(limitSeconds({ seconds: 300 }, maxRunSeconds - 10)).toBe(10);
});

const name = `sample-${process.pid}`;
const runScript = (script: string, maxSeconds?: number) =>
  runBench(
    { launcher: launchOnHost, command: ['sh', '-c', script] },
    { name, args: [], signal: new AbortController().signal },
    maxSeconds,
  );

afterAll(() => {
  if (!existsSync(inProject('test-output'))) return;
  for (const entry of readdirSync(inProject('test-output')))
    if (entry.startsWith(`bench-${name}-`)) rmSync(inProject('test-output', entry), { recursive: true });
});

test('returns what the process of a benchmark has reported', async () => {
  const result = await runScript(`echo '{"figures":[],"peers":{"restic":"1"}}' >"$0"`);
  expect(result).toEqual({ bench: name, seconds: expect.any(Number), figures: [], peers: { restic: '1' } });
});

test.each([
  ['crashes', 'exit 3', undefined, 'exited with code 3'],
  ['hangs', 'sleep 600', 1, 'did not finish within 1 s'],
  ['has no time left', 'sleep 600', 0, 'no time left'],
])('records a failure for a benchmark that %s', async (_title, script, maxSeconds, reason) => {
  const { problem } = await runScript(script, maxSeconds);
  expect(problem).toEqual({ isFailure: true, reason: expect.stringContaining(reason) });
});
