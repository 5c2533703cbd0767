import { existsSync } from 'node:fs';
import { basename } from 'node:path';
import { describe, expect, test } from 'vitest';
import { inProject } from '../checkout.ts';
import { affectedFiles, git } from './changed.ts';
import {
  controllerFiles,
  downloadingCode,
  gateCgroup2Paths,
  hasPrerequisites,
  jobOf,
  longJobsOf,
} from './jobs.ts';
import { dueLabs, provenPaths, recordAfter } from './labs.ts';
import { parseRequest } from './request.ts';
import { allTestFiles, selectJobs } from './select-tests.ts';
import { isTestFile, readSource, sourceFiles } from './source-tree.ts';
import { areas, foundationPaths, labGuestFolder, longForms } from './suites.ts';
import { packagesOf } from './system-packages.ts';
import { explorationFiles, gateLabs, quickFiles, safetyFiles, slowUnitPaths, tierOf } from './tiers.ts';

const files = allTestFiles();
const select = async (...args: string[]) =>
  (await selectJobs(parseRequest(args).words)).map(({ file }) => file);
const isCheckout = existsSync(inProject('.git'));

describe('the tables of tests', () => {
  test('put every test file of the repository in a tier', async ({ skip }) => {
    skip(!isCheckout, 'this is not a git checkout');
    // Ask git, so that test files outside the folders known to the runner are found too.
    const known = await git(
      'ls-files',
      '-z',
      '--cached',
      '--others',
      '--exclude-standard',
      '*.test.*',
      '*.spec.*',
    );
    const inTiers = [
      ...(await select('gate')),
      ...(await select('exploration')),
      ...(await dueLabs(files, [])).filter((file) => tierOf(file) === 'labs'),
    ];
    expect(new Set(inTiers)).toEqual(
      new Set(known.filter((file) => existsSync(inProject(file)) && !file.startsWith(labGuestFolder))),
    );
  });

  test.each([
    ['test/journeys/new.test.ts', 'gate'],
    ['test/cluster/new.test.ts', 'gate'],
    ['packages/server/src/new.test.ts', 'gate'],
    ['test/lab/new.test.ts', 'labs'],
  ])('put the new file %s in the tier %s', (file, tier) => expect(tierOf(file)).toBe(tier));

  test('have a host-side test that launches each test file meant for a lab guest', () => {
    const sources = files
      .filter((file) => file.startsWith('test/'))
      .map(readSource)
      .join('\n');
    for (const file of sourceFiles().filter((path) => isTestFile(path) && path.startsWith(labGuestFolder)))
      expect(new RegExp(`'${basename(file, '.test.ts')}(\\.test)?'`).test(sources), file).toBe(true);
  });

  test('declare paths for every lab', () => {
    expect(new Set(provenPaths.flatMap(([labs]) => labs))).toEqual(
      new Set(files.filter((file) => tierOf(file) === 'labs')),
    );
  });

  test('name only paths that exist', () => {
    const paths = [
      ...[quickFiles, safetyFiles, slowUnitPaths, gateLabs, explorationFiles, foundationPaths],
      ...[controllerFiles, downloadingCode, gateCgroup2Paths, Object.keys(longForms)],
      ...Object.values(areas),
      ...provenPaths.flat(),
    ].flat();
    expect(paths.filter((path) => !existsSync(inProject(path)))).toEqual([]);
  });
});

describe('the quick tier', () => {
  test("runs on this machine's programs", async () => {
    const jobs = (await selectJobs([])).filter(({ suite }) => suite.needsRoot);
    expect(jobs.map(({ file, system }) => [file, system])).toEqual(
      quickFiles.toSorted().map((file) => [file, 'host']),
    );
  });

  test('installs no server that only other tests need', () => {
    const servers = (set: 'quick' | 'all') =>
      packagesOf(set).filter((name) => /^(slapd|tgt|ceph-mon)$/.test(name));
    expect(servers('all')).toHaveLength(3);
    expect(servers('quick')).toEqual([]);
    expect(packagesOf('quick')).toContain('chromium');
  });
});

test('CI always runs the unit tests and the safety files, and nothing that has prerequisites', async () => {
  const jobs = await selectJobs(['ci']);
  const always = jobs.filter(({ isOptional }) => !isOptional).map(({ file }) => file);
  expect(new Set(always)).toEqual(new Set([...(await select('unit')), ...quickFiles, ...safetyFiles]));
  expect(jobs.filter(({ suite, file }) => suite.needsRoot && hasPrerequisites(file))).toEqual([]);
  expect(jobs.filter(({ file }) => tierOf(file) !== 'gate')).toEqual([]);
});

test('the gate gives containers only cgroup v2, unless a test needs their limits', () => {
  const sees = (name: string) => jobOf(`test/integration/${name}.test.ts`, true).seesOnlyCgroup2;
  expect(['containers/lifecycle', 'backup/containers', 'containers/limits'].map(sees)).toEqual([
    true,
    true,
    false,
  ]);
});

test('exploration uses new seeds, unless the user names one', () => {
  const seeds = (env: NodeJS.ProcessEnv) =>
    longJobsOf('test/stress/backup-model/backup-model.test.ts', env).map((job) => job.env.RYOKAN_SEED);
  expect(seeds({})).toHaveLength(6);
  expect(seeds({})).not.toEqual(seeds({}));
  expect(seeds({ RYOKAN_SEED: '7' })).toEqual(['7']);
});

describe('dueLabs', () => {
  const san = 'test/lab/san.test.ts';

  test.each([[[]], [[`${san} 12 HEAD`]], [[`${san} 13 0123456789ab`]]])(
    'finds a lab due with the record %j',
    async (record) => expect(await dueLabs([san], record)).toEqual([san]),
  );

  test.each([
    { passed: ['a'], failed: [], expected: [`${san} 13 new`] },
    { passed: ['a'], failed: ['b'], expected: [] },
    { passed: [], failed: [], expected: [`${san} 13 old`] },
  ])(
    'gets the record $expected after the passes $passed and the failures $failed',
    ({ expected, ...result }) =>
      expect(recordAfter([`${san} 13 old`], san, 'new', { ...result, skipped: [] })).toEqual(expected),
  );

  test('finds a lab due only if a path that it proves has changed', async () => {
    const dueAfter = (path: string) => dueLabs([san], [`${san} 13 abc`], async () => [path]);
    expect(await dueAfter('packages/server/src/storage/hardware/san/a.ts')).toEqual([san]);
    expect(await dueAfter(san)).toEqual([san]);
    expect(await dueAfter('test/lab/inside/san.test.ts')).toEqual([san]);
    expect(await dueAfter('packages/server/src/storage/hardware/san/a.test.ts')).toEqual([]);
    expect(await dueAfter('packages/server/src/backup/a.ts')).toEqual([]);
  });
});

describe('affectedFiles', () => {
  const network = 'test/integration/network/tap.test.ts';
  const vm = 'test/integration/vm/clone.test.ts';

  test.each([
    [['docs/guide/index.md'], []],
    [['packages/server/src/network/a.ts'], [network]],
    [['packages/server/src/host/a.ts'], [network, vm]],
    [['packages/server/src/unmapped/a.ts'], [network, vm]],
    [[vm], [vm]],
    [
      ['package-lock.json', vm],
      [vm, network],
    ],
  ])('selects the tests that depend on %j, the changed ones first', (changed, expected) =>
    expect(affectedFiles([network, vm], changed)).toEqual(expected),
  );
});

test('puts a changed journey before the other changed tests', () => {
  const changed = ['test/integration/vm/clone.test.ts', 'test/journeys/move.test.ts'];
  expect(affectedFiles(changed, changed)).toEqual(changed.toReversed());
});

describe('parseRequest', () => {
  test("separates its own options from the paths and from vitest's", () => {
    expect(
      parseRequest(['--resume', 'lab', '-t', 'lvm', 'san', '--bail=1', '--since=main'], {}),
    ).toMatchObject({
      words: ['lab', 'san'],
      vitestOptions: ['-t', 'lvm', '--bail=1'],
      resumes: true,
      since: 'main',
      isRestricted: true,
    });
  });

  test('treats a variable that changes a test as a restriction', () => {
    expect(parseRequest([], { RYOKAN_SOAK_SECONDS: '5' }).isRestricted).toBe(true);
    expect(parseRequest([], { RYOKAN_TEST_CACHE: '/c' }).isRestricted).toBe(false);
  });
});

describe('selectJobs', () => {
  test.each(['test/cluster/moves.test.ts', 'test/lab/ansible.test.ts', 'scripts/test/select-tests.test.ts'])(
    'selects the file %s by any form of its path',
    async (file) => {
      for (const path of [file, `./${file}`, inProject(file)]) expect(await select(path)).toEqual([file]);
    },
  );

  test('rejects a word that matches nothing and lists the valid names', async () => {
    await expect(select('storag3')).rejects.toThrow(/'storag3'.*gate.*storage.*lab/s);
    await expect(select('test/lab/ansible', 'constructor')).rejects.toThrow("'constructor'");
    await expect(select('unit', 'test/lab')).rejects.toThrow("no test file of 'unit'");
  });
});
