import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import * as layers from '../../test/support/debian13/layers.ts';
import * as debian from '../build/debian.ts';
import * as resultStore from '../test/result-store.ts';
import { printReleaseStatus, runTests } from '../test/run-tests.ts';
import { SourceTree } from '../test/source-tree.ts';

afterEach(() => void vi.restoreAllMocks().unstubAllEnvs());

/** Returns the packages that the runner installs as root before it reads the earlier results. */
async function installedBeforePlanning(...args: string[]): Promise<string[]> {
  vi.spyOn(process as Required<typeof process>, 'getuid').mockReturnValue(0);
  const ensurePackages = vi.spyOn(debian, 'ensurePackages').mockResolvedValue([]);
  vi.spyOn(layers, 'debian13Layers').mockResolvedValue([]);
  vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  vi.spyOn(resultStore, 'openResultStore').mockRejectedValue(new Error('planning has started'));
  await expect(runTests(args)).rejects.toThrow('planning has started');
  return ensurePackages.mock.calls.flat(2);
}

test('starts a release run by installing the packages that its tests would install later', async () => {
  const tree = new SourceTree();
  const installedByTests = tree.files
    .filter((file) => /^test\/.*\.ts$/.test(file))
    .flatMap((file) => tree.read(file).match(/(?<=ensurePackages\(\[)[^\]]+/g) ?? [])
    .flatMap((list) => list.match(/[\w.+-]+/g) ?? []);
  expect(await installedBeforePlanning('release', '--resume')).toEqual(
    expect.arrayContaining([...installedByTests, 'debhelper', 'mmdebstrap', 'qemu-utils']),
  );
});

test('builds Debian 13 before it looks for the results of that system', async () => {
  await installedBeforePlanning('debian13', 'release', '--resume');
  expect(layers.debian13Layers).toHaveBeenCalledWith('tests');
});

test('does not build Debian 13 if no selected file runs on it', async () => {
  await installedBeforePlanning('release', 'scripts/', '--resume');
  expect(layers.debian13Layers).not.toHaveBeenCalled();
});

test('installs nothing for the plan of a release run', async () => {
  expect(await installedBeforePlanning('release', '--plan')).toEqual([]);
});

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
