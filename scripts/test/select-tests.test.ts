import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { describe, expect, test } from 'vitest';
import { inProject, projectRoot } from '../checkout.ts';
import { findTestFiles, selectTests } from './select-tests.ts';
import { areas, labGuestFolder, quickBudgetSeconds, quickFiles, slowFiles, suites } from './suites.ts';

const allFiles = findTestFiles();

/** Returns the selected files by suite name. */
const select = (...args: string[]): Record<string, readonly string[]> =>
  Object.fromEntries(selectTests(args, allFiles).runs.map(({ suite, files }) => [suite.name, files]));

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
    expect(Object.keys(select('release'))).toEqual(suites.map((suite) => suite.name));
  });

  test('has a host-side test that launches each test file meant for a lab guest', () => {
    const { lab = [], integration = [] } = select('release');
    const sources = [...lab, ...integration].map((file) => readFileSync(inProject(file), 'utf8')).join('\n');
    for (const file of allFiles.filter((path) => path.startsWith(labGuestFolder)))
      expect(new RegExp(`'${basename(file, '.test.ts')}(\\.test)?'`).test(sources), file).toBe(true);
  });

  test('names only paths that exist', () => {
    const paths = [...suites.flatMap((suite) => suite.include), ...Object.values(areas).flat()];
    expect(paths.filter((path) => !existsSync(inProject(path)))).toEqual([]);
    const { integration = [] } = select('integration');
    const timed = Object.keys({ ...quickFiles, ...slowFiles });
    expect(timed.filter((file) => !integration.includes(file))).toEqual([]);
  });

  test('assigns every file in test/integration to an area', () => {
    const inAreas = Object.keys(areas).flatMap((area) => select(area).integration ?? []);
    expect(
      allFiles.filter((file) => file.startsWith('test/integration/') && !inAreas.includes(file)),
    ).toEqual([]);
  });

  test("covers every area in the quick tier without exceeding the tier's time budget", () => {
    for (const area of Object.keys(areas))
      expect(
        select(area).integration?.some((file) => file in quickFiles),
        area,
      ).toBe(true);
    expect(Object.values(quickFiles).reduce((sum, seconds) => sum + seconds)).toBeLessThanOrEqual(
      quickBudgetSeconds,
    );
  });
});

describe('selectTests', () => {
  test('selects the unit tests and the quick tier by default', () => {
    const { unit, integration = [], ...others } = select();
    expect(unit).toEqual(select('unit').unit);
    expect(integration.toSorted()).toEqual(Object.keys(quickFiles).sort());
    expect(others).toEqual({});
  });

  test("selects exactly the integration tests outside the quick tier for 'remaining'", () => {
    const { integration = [], ...others } = select('remaining');
    expect([...integration, ...Object.keys(quickFiles)].sort()).toEqual(
      select('integration').integration?.toSorted(),
    );
    expect(others).toEqual({});
  });

  test("selects both the cluster integration tests and the long cluster suite for 'cluster'", () => {
    const { integration, cluster } = select('cluster');
    expect(integration).toContain('test/integration/cluster/fencing.test.ts');
    expect(cluster).toEqual(allFiles.filter((file) => file.startsWith('test/cluster/')));
  });

  test.each([
    ['test/cluster/faults.test.ts', 'integration'],
    ['test/cluster/join.test.ts', 'cluster'],
    ['test/lab/ansible.test.ts', 'lab'],
    ['packages/server/src/ha/simulator/random-run.test.ts', 'unit'],
  ])('runs the path %s only in the suite %s', (file, suite) => {
    for (const path of [file, `./${file}`, inProject(file)])
      expect(select(path)).toEqual({ [suite]: [file] });
  });

  test('filters a named suite by path and passes options on', () => {
    const args = ['lab', '-t', 'lvmthin', 'storage-backends', '--bail=1'];
    expect(select(...args)).toEqual({ lab: ['test/lab/storage-backends.test.ts'] });
    expect(selectTests(args, allFiles).options).toEqual(['-t', 'lvmthin', '--bail=1']);
  });

  test('rejects a word that matches nothing and lists the valid names', () => {
    expect(() => select('storag3')).toThrow(/'storag3'.*release.*storage.*soak/s);
    expect(() => select('test/lab/ansible', 'constructor')).toThrow("'constructor'");
    expect(() => select('unit', 'test/lab')).toThrow("no test file of 'unit'");
  });
});
