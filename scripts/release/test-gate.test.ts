import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { printReleaseStatus } from '../test/run-tests.ts';

afterEach(() => void vi.restoreAllMocks().unstubAllEnvs());

test('requires the same seeds for a release if the environment selects one', async () => {
  const cache = mkdtempSync(join(tmpdir(), 'ryokan-results-'));
  onTestFinished(() => rmSync(cache, { recursive: true }));
  vi.stubEnv('RYOKAN_TEST_CACHE', cache);
  const stdout = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  const summaryWith = async (seed: string | undefined) => {
    vi.stubEnv('RYOKAN_CLUSTER_SEED', seed);
    await printReleaseStatus(false);
    return stdout.mock.lastCall?.[0];
  };
  expect(await summaryWith('1')).toBe(await summaryWith(undefined));
});
