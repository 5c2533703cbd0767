import { utimesSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it, vi } from 'vitest';
import { dataPaths } from '../../host/paths.ts';
import { PlanCache, readLastCheck, type UpgradePlan } from './plan-cache.ts';
import { folderWith } from './testing/folder-testbed.ts';

afterEach(() => vi.useRealTimers());

const planOf = (digest: string): UpgradePlan => ({
  ...{ updates: [], removals: [], held: [], broken: [] },
  digest,
  sources: new Map([['libc6', 'glibc']]),
});

async function machineWithStoredPlan() {
  const root = folderWith({ 'var/lib/dpkg/status': '', 'etc/apt/preferences.d/pin': '' });
  const paths = dataPaths(root);
  await new PlanCache(async () => planOf('stored'), root).refresh(paths);
  const simulate = vi.fn(async () => planOf('new'));
  return { root, paths, simulate, cache: new PlanCache(simulate, root) };
}

it('returns the plan of another process without running apt', async () => {
  const { paths, simulate, cache } = await machineWithStoredPlan();
  expect(await cache.get(paths)).toEqual(planOf('stored'));
  expect(simulate).not.toHaveBeenCalled();
});

it.each(['var/lib/dpkg/status', 'etc/apt/preferences.d/pin'])(
  'runs apt once for all callers after %s has changed',
  async (path) => {
    const { root, paths, simulate, cache } = await machineWithStoredPlan();
    await cache.get(paths);
    utimesSync(join(root, path), 1, 1);
    expect(await Promise.all([cache.get(paths), cache.get(paths)])).toEqual([planOf('new'), planOf('new')]);
    expect(simulate).toHaveBeenCalledTimes(1);
  },
);

it('returns an old plan at once, and refreshes it in the background', async () => {
  const { paths, simulate, cache } = await machineWithStoredPlan();
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 2 * 3600_000 });
  expect(await cache.get(paths)).toEqual(planOf('stored'));
  expect(simulate).toHaveBeenCalledTimes(1);
  await cache.refresh(paths);
  expect(await cache.get(paths)).toEqual(planOf('new'));
});

it('reports the failure of apt instead of an old plan once a refresh has failed', async () => {
  const { paths, simulate, cache } = await machineWithStoredPlan();
  simulate.mockRejectedValue(new Error('broken'));
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 2 * 3600_000 });
  await cache.get(paths);
  await vi.waitFor(() => expect(cache.get(paths)).rejects.toThrow('broken'));
});

it('returns the last check after the packages have changed', async () => {
  const { root, paths } = await machineWithStoredPlan();
  utimesSync(join(root, 'var/lib/dpkg/status'), 1, 1);
  expect(readLastCheck(paths)).toEqual({ time: expect.any(Number), updates: [] });
});

it('returns no list instead of an empty one before the first check', () => {
  expect(readLastCheck(dataPaths(folderWith({})))).toEqual({});
});
