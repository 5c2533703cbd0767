import { existsSync } from 'node:fs';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { newConfigFile } from './config-file.ts';
import { failed, problemsOf, staysPending } from './hotplug-result.ts';
import { readPendingReasons, recordPendingReasons } from './pending-reasons.ts';

let folder: string;
let path: string;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-waiting-'));
  path = join(folder, '100.waiting');
});
afterEach(() => rm(folder, { recursive: true }));

const configWithPending = (properties: Record<string, string>, removed: readonly string[] = []) => ({
  ...newConfigFile({ net0: 'a' }),
  pending: { properties, delete: Object.fromEntries(removed.map((key) => [key, { force: false }])) },
});

it('reports why a change is pending until the change is retried or reverted', async () => {
  const file = configWithPending({ net0: 'b', memory: '64' }, ['mp0']);
  const outcomes = {
    net0: failed(new Error('no bridge')),
    mp0: failed(new Error('busy')),
    memory: staysPending(''),
  };
  await recordPendingReasons(path, file, ['net0', 'mp0', 'memory'], outcomes);
  expect(problemsOf(outcomes)).toEqual({ net0: 'no bridge', mp0: 'busy' });
  expect(readPendingReasons(path, file)).toEqual({ net0: 'no bridge', mp0: 'busy' });
  // No reason applies here: `net0` has a different pending value, and `mp0` is no longer pending.
  expect(readPendingReasons(path, configWithPending({ net0: 'c' }))).toEqual({});
  await recordPendingReasons(path, configWithPending({ net0: 'b' }), ['mp0'], {});
  expect(readPendingReasons(path, file)).toEqual({ net0: 'no bridge' });
  await recordPendingReasons(path, configWithPending({}), ['net0'], {});
  expect(existsSync(path)).toBe(false);
});

it('returns no reasons if the file is corrupt', async () => {
  await writeFile(path, '{"net0":');
  expect(readPendingReasons(path, configWithPending({ net0: 'b' }))).toEqual({});
});
