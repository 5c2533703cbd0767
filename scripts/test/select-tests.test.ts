import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { describe, expect, test } from 'vitest';
import { inProject, projectRoot } from '../checkout.ts';
import { isAffectedBy } from './changed.ts';
import { allJobs, type Job, labelOf } from './jobs.ts';
import { ciSetupSeconds, ciTargetSeconds, planChanged, planCi, secondsOf, shardOf } from './plan.ts';
import { parseRequest } from './request.ts';
import { selectJobs } from './select-tests.ts';
import { isTestFile, SourceTree } from './source-tree.ts';
import { areas, foundationPaths, labGuestFolder, longForms, suites } from './suites.ts';
import { quickBudgetSeconds, quickFiles, safetyInvariants } from './tiers.ts';

const tree = new SourceTree();
const allFiles = tree.files.filter(isTestFile);
const jobs = allJobs(tree, {});
const filesOf = (selected: readonly Job[]) => selected.map(({ file }) => file);

/** Returns the selected files by suite name. */
function select(...args: string[]): Record<string, readonly string[]> {
  const files: Record<string, string[]> = {};
  for (const { suite, file } of selectJobs(parseRequest(args).words, jobs))
    files[suite.name] = [...(files[suite.name] ?? []), file];
  return files;
}

describe('suite table', () => {
  test('runs every test file of the repository in the release tier', ({ skip }) => {
    skip(!existsSync(inProject('.git')), 'this is not a git checkout');
    // Ask git, so that test files outside the folders known to the runner are found too.
    const args = [
      '-c',
      `safe.directory=${projectRoot}`,
      'ls-files',
      '--cached',
      '--others',
      '--exclude-standard',
    ];
    const inRepository = execFileSync('git', [...args, '*.test.*', '*.spec.*'], {
      cwd: projectRoot,
      encoding: 'utf8',
    })
      .trim()
      .split('\n')
      .filter((file) => existsSync(inProject(file)) && !file.startsWith(labGuestFolder));
    expect(new Set(Object.values(select('release')).flat())).toEqual(new Set(inRepository));
    expect(Object.keys(select('release')).sort()).toEqual(suites.map((suite) => suite.name).sort());
  });

  test('has a host-side test that launches each test file meant for a lab guest', () => {
    const { lab = [], integration = [] } = select('release');
    const sources = [...lab, ...integration].map((file) => readFileSync(inProject(file), 'utf8')).join('\n');
    for (const file of allFiles.filter((path) => path.startsWith(labGuestFolder)))
      expect(new RegExp(`'${basename(file, '.test.ts')}(\\.test)?'`).test(sources), file).toBe(true);
  });

  test('names only paths that exist', () => {
    const paths = [
      ...suites.flatMap((suite) => suite.include),
      ...Object.values(areas).flat(),
      ...foundationPaths,
    ];
    expect(paths.filter((path) => !existsSync(inProject(path)))).toEqual([]);
    expect(new Set(filesOf(jobs.filter(({ form }) => form === 'long')))).toEqual(
      new Set(Object.keys(longForms)),
    );
  });

  test('assigns every file in test/integration to an area', () => {
    const inAreas = Object.keys(areas).flatMap((area) => Object.values(select(area)).flat());
    expect(
      allFiles.filter((file) => file.startsWith('test/integration/') && !inAreas.includes(file)),
    ).toEqual([]);
  });

  test('keeps the quick tier within its time budget and off Debian 13', () => {
    const quick = jobs.filter(({ file }) => quickFiles.includes(file));
    expect(quick.reduce((sum, { seconds }) => sum + seconds, 0)).toBeLessThanOrEqual(quickBudgetSeconds);
    expect(filesOf(quick.filter(({ system }) => system !== 'host'))).toEqual([]);
  });

  test('cuts a long random run into jobs with different seeds, unless the user names one', () => {
    const seeds = (from: readonly Job[]) =>
      selectJobs(['backup-model'], from).flatMap(({ env }) => env.RYOKAN_SEED ?? []);
    expect(new Set(seeds(jobs)).size).toBe(6);
    expect(seeds(allJobs(tree, { RYOKAN_SEED: '7' }))).toEqual(['7']);
  });
});

describe('planCi', () => {
  const quick = selectJobs([], jobs);
  const unchanged = () => false;
  const { required, optional, omitted } = planCi(jobs, unchanged, 'a');

  test('always runs the safety tests of every invariant', () => {
    const always = filesOf([...quick, ...required].filter(({ isSafety }) => isSafety));
    expect(
      Object.values(safetyInvariants)
        .flat()
        .filter((file) => !always.includes(file)),
    ).toEqual([]);
  });

  test('always runs every unit test', () => {
    expect([...optional, ...omitted].filter(({ suite }) => suite.name === 'unit')).toEqual([]);
  });

  test('either runs a job once or lists it as omitted', () => {
    expect([...quick, ...required, ...optional, ...omitted].map(labelOf).sort()).toEqual(
      jobs.map(labelOf).sort(),
    );
  });

  test('stays within the target time', () => {
    expect(Math.round(ciSetupSeconds + secondsOf([...quick, ...required, ...optional]))).toBeLessThanOrEqual(
      ciTargetSeconds,
    );
  });

  test('prefers changed files and rotates the others by the seed', () => {
    const changed = omitted.find(({ seconds }) => seconds < 60);
    expect(planCi(jobs, (job) => job === changed, 'a').optional[0]).toBe(changed);
    expect(planCi(jobs, unchanged, 'a').optional).toEqual(optional);
    expect(planCi(jobs, unchanged, 'b').optional).not.toEqual(optional);
  });
});

test('puts each job in exactly one shard', () => {
  const shards = [1, 2, 3].map((index) => shardOf(jobs, { index, count: 3 }));
  expect(shards.flat().map(labelOf).sort()).toEqual(jobs.map(labelOf).sort());
  for (const shard of shards) expect(secondsOf(shard) / secondsOf(jobs)).toBeCloseTo(1 / 3, 1);
});

test('lists a changed file of a slow suite as omitted', () => {
  const files = ['test/cluster/moves.test.ts'];
  expect(filesOf(planChanged(jobs, isAffectedBy(files, new Map())).omitted)).toEqual(files);
});

describe('isAffectedBy', () => {
  const unit = 'packages/server/src/util/byte-reader.test.ts';
  const network = 'test/integration/network/tap.test.ts';
  const vm = 'test/integration/vm/clone.test.ts';
  const importers = new Map([
    ['packages/server/src/network/a.ts', ['packages/server/src/network/b.ts']],
    ['packages/server/src/network/b.ts', [unit]],
    ['test/support/vm/helper.ts', [vm]],
  ]);

  test.each([
    ['docs/guide/index.md', []],
    ['packages/server/src/network/a.ts', [unit, network]],
    ['packages/server/src/host/a.ts', [network, vm]],
    ['packages/server/src/unmapped/a.ts', [network, vm]],
    ['package-lock.json', [unit, network, vm]],
    ['test/support/vm/helper.ts', [vm]],
    [network, [network]],
  ])('selects the tests that depend on %s', (changed, expected) => {
    const sample = jobs.filter(({ file }) => [unit, network, vm].includes(file));
    expect(filesOf(sample.filter(isAffectedBy([changed], importers)))).toEqual(expected);
  });
});

describe('parseRequest', () => {
  test('separates its own options from the paths', () => {
    expect(parseRequest(['--resume', 'release', '--budget', '40m', '--shard=2/3'], {})).toMatchObject({
      words: ['release'],
      resumes: true,
      budgetSeconds: 2400,
      shard: { index: 2, count: 3 },
      restriction: undefined,
    });
  });

  test('treats vitest options and test variables as restrictions', () => {
    expect(parseRequest(['-t', 'x'], { RYOKAN_SOAK_SECONDS: '5', RYOKAN_TEST_CACHE: '/c' }).restriction).toBe(
      'RYOKAN_SOAK_SECONDS -t x',
    );
  });

  test('rejects an unknown option of a command that does not run vitest', () => {
    expect(() => parseRequest(['status', '--accept-skip', 'unit'])).toThrow("no option '--accept-skip'");
  });

  test.each(['--budget', '--budget=40', '--shard=0/3', '--shard=4/3', '--shard=x'])('rejects %s', (arg) => {
    expect(() => parseRequest([arg])).toThrow(/needs a value|is not a/);
  });
});

describe('selectJobs', () => {
  test('selects the fast unit tests and the quick tier by default', () => {
    const { unit, integration = [], ...others } = select();
    expect([unit, select('remaining').unit].flat().sort()).toEqual(select('unit').unit?.toSorted());
    expect(integration.toSorted()).toEqual(quickFiles.toSorted());
    expect(others).toEqual({});
  });

  test("selects exactly the integration tests outside the quick tier for 'remaining'", () => {
    const { integration = [], unit: _, ...others } = select('remaining');
    expect([...integration, ...quickFiles].sort()).toEqual(select('integration').integration?.toSorted());
    expect(others).toEqual({});
  });

  test("selects both the cluster integration tests and the long cluster suite for 'cluster'", () => {
    const { integration, cluster } = select('cluster');
    expect(integration).toContain('test/integration/cluster/fencing.test.ts');
    expect(cluster).toContain('test/cluster/join.test.ts');
    expect(integration).not.toContain('test/cluster/join.test.ts');
  });

  test.each([
    ['test/cluster/faults.test.ts', 'integration'],
    ['test/cluster/moves.test.ts', 'cluster'],
    ['test/lab/ansible.test.ts', 'lab'],
    ['packages/server/src/ha/simulator/random-run.test.ts', 'unit'],
  ])('runs the path %s only in the suite %s', (file, suite) => {
    for (const path of [file, `./${file}`, inProject(file)])
      expect(select(path)).toEqual({ [suite]: [file] });
  });

  test('filters a named suite by path and passes options on', () => {
    const args = ['lab', '-t', 'lvmthin', 'storage-backends', '--bail=1'];
    expect(select(...args)).toEqual({ lab: ['test/lab/storage-backends.test.ts'] });
    expect(parseRequest(args).vitestOptions).toEqual(['-t', 'lvmthin', '--bail=1']);
  });

  test('rejects a word that matches nothing and lists the valid names', () => {
    expect(() => select('storag3')).toThrow(/'storag3'.*release.*storage.*soak/s);
    expect(() => select('test/lab/ansible', 'constructor')).toThrow("'constructor'");
    expect(() => select('unit', 'test/lab')).toThrow("no test file of 'unit'");
  });
});
