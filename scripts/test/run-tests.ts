/**
 * Implements `./ryokan test` and `./ryokan bench`. Installs the prerequisites, runs the suites and prints a
 * combined summary.
 */
import { spawn } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { ensurePackages, missingPackages, readPackageList } from '@ryokan/admin/debian.ts';
import { inProject, note, Problem, printLine, projectRoot } from '@ryokan/admin/terminal.ts';
import { readTextIfPresent } from '@ryokan/server/host/files.ts';
import { build, bundle, filesBelow } from '../build/build.ts';
import { type FileResult, resultFileVariable } from './test-reporter.ts';
import { mergeRetryResults, type SuiteResult } from './test-results.ts';

interface Suite {
  readonly name: string;
  readonly config: string;
  /** Directories that contain the suite's test files. */
  readonly folders: readonly string[];
  /** The suite runs real components as root, so it needs Debian packages and a build. */
  readonly integration: boolean;
  /** The suite is too slow to run for every change. It runs only if it is selected by name or by path. */
  readonly onRequest?: boolean;
  /** The suite is a longer variant of another suite with the same files. A path selects the shorter one. */
  readonly long?: boolean;
}

const suites: readonly Suite[] = [
  { name: 'unit', config: 'vitest.config.ts', folders: ['packages', 'scripts'], integration: false },
  {
    name: 'integration',
    config: 'vitest.integration.config.ts',
    folders: [
      'test/integration',
      'test/browser',
      'test/stress/fuzz',
      'test/stress/soak',
      'test/cluster',
      'packages/web/test',
    ],
    integration: true,
  },
  { name: 'lab', config: 'vitest.lab.config.ts', folders: ['test/lab'], integration: true, onRequest: true },
  {
    name: 'fuzz',
    config: 'vitest.fuzz.config.ts',
    folders: ['test/stress/fuzz'],
    integration: true,
    onRequest: true,
    long: true,
  },
  {
    name: 'soak',
    config: 'vitest.soak.config.ts',
    folders: ['test/stress/soak'],
    integration: true,
    onRequest: true,
    long: true,
  },
  {
    name: 'cluster',
    config: 'vitest.cluster.config.ts',
    folders: ['test/cluster'],
    integration: true,
    onRequest: true,
    long: true,
  },
  {
    name: 'ha',
    config: 'vitest.ha.config.ts',
    folders: ['packages/server/src/ha/simulator'],
    integration: false,
    onRequest: true,
    long: true,
  },
];

export async function runTests(args: string[]): Promise<number> {
  const chosen = suites.filter((suite) => suite.name === args[0]);
  // An argument that is not a suite name is a path filter, which applies to all suites.
  const filters = chosen.length > 0 ? args.slice(1) : args;
  const running = (
    chosen.length > 0
      ? chosen
      : suites.filter((suite) => !suite.onRequest || (filters.length > 0 && !suite.long))
  ).filter((suite) => hasFiles(suite, filters));
  await preparePackages(running.some((suite) => suite.integration));
  const results: SuiteResult[] = [];
  for (const suite of running) results.push(await runSuite(suite, filters));
  return printTestSummary(results);
}

const isRoot = () => process.getuid?.() === 0;

/**
 * Returns true if the filters match a test file of the suite. Avoids setting up a suite that has nothing to
 * run.
 */
function hasFiles(suite: Suite, filters: readonly string[]): boolean {
  if (filters.length === 0) return true;
  return suite.folders
    .flatMap((folder) => filesBelow(inProject(folder), { tests: true }))
    .map((path) => relative(projectRoot, path))
    .some((path) => /\.test\.tsx?$/.test(path) && filters.some((filter) => path.includes(filter)));
}

async function runSuite(suite: Suite, filters: readonly string[]): Promise<SuiteResult> {
  if (suite.integration) {
    if (!isRoot()) return skippedSuite(suite, 'it needs root');
    await build();
  }
  printLine(`--- ${suite.name} tests`);
  const first = await runVitest(suite, filters);
  const broken = first.filter(({ failed }) => suite.integration && failed.length > 0);
  const retryFiles = broken.flatMap(({ file }) => file ?? []);
  if (retryFiles.length === 0) return mergeRetryResults(first, []);
  // Test files compete for the machine with their emulated guests. A serial rerun distinguishes a timeout
  // under load from a real failure.
  printLine(`--- once more, one at a time: ${retryFiles.join(' ')}`);
  return mergeRetryResults(
    first,
    await runVitest(suite, [...retryFiles, ...optionsOf(filters), '--maxWorkers=1']),
  );
}

/**
 * Returns the options that follow the path filters, so that a retry keeps a test name filter such as `-t`.
 */
export function optionsOf(filters: readonly string[]): string[] {
  const first = filters.findIndex((filter) => filter.startsWith('-'));
  return first < 0 ? [] : filters.slice(first);
}

async function runVitest(suite: Suite, filters: readonly string[]): Promise<FileResult[]> {
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-test-'));
  const resultFile = join(folder, 'result.json');
  try {
    const code = await runInForeground(
      inProject('node_modules', '.bin', 'vitest'),
      [
        'run',
        `--config=${suite.config}`,
        '--reporter=default',
        `--reporter=${inProject('scripts', 'test', 'test-reporter.ts')}`,
        '--passWithNoTests',
        ...filters,
      ],
      { [resultFileVariable]: resultFile },
    );
    return readResult(suite, resultFile, code);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/**
 * Installs the node's packages, which unit tests also use (qemu-img, zstd), plus the test packages if
 * integration tests will run.
 */
async function preparePackages(integration: boolean): Promise<void> {
  if (isRoot()) {
    await ensurePackages(integration ? integrationPackages() : nodePackages());
    return;
  }
  const missing = await missingPackages(nodePackages());
  if (missing.length > 0) note(`not installed, so that some tests fail: ${missing.join(' ')}`);
}

const nodePackages = () => readPackageList(inProject('packaging', 'debian-packages.txt'));

function integrationPackages(): string[] {
  return [...new Set([...nodePackages(), ...readPackageList(inProject('test', 'packages.txt'))])];
}

function skippedSuite(suite: Suite, reason: string): SuiteResult {
  return {
    passed: 0,
    failed: [],
    unsteady: [],
    skipped: [{ name: `all ${suite.name} tests`, reason }],
  };
}

/**
 * Reads the reporter's result file. Adds a failure if vitest failed without writing the file or without a
 * failed test.
 */
function readResult(suite: Suite, file: string, code: number): FileResult[] {
  const text = readTextIfPresent(file);
  const results = text ? (JSON.parse(text) as FileResult[]) : [];
  if (code === 0 || results.some(({ failed }) => failed.length > 0)) return results;
  const end = `the ${suite.name} run ended with code ${code}${text ? '' : ' and no result'}`;
  return [...results, { passed: 0, failed: [end], skipped: [] }];
}

/**
 * Prints skipped and failed tests and the totals, and returns the exit code. A run without any tests counts
 * as a failure.
 */
export function printTestSummary(results: readonly SuiteResult[]): number {
  const passed = results.reduce((sum, result) => sum + result.passed, 0);
  const failed = results.flatMap((result) => result.failed);
  const skipped = results.flatMap((result) => result.skipped);
  list(
    'Skipped',
    skipped.map(({ name, reason }) => `${name}: ${reason}`),
  );
  list(
    'Passed only at the second try, which is a fault to look for',
    results.flatMap((result) => result.unsteady),
  );
  list('Failed', failed);
  if (passed + failed.length === 0) printLine('\nNo test ran.');
  printLine('');
  printLine(`${passed} passed, ${failed.length} failed, ${skipped.length} skipped`);
  return failed.length === 0 && passed > 0 ? 0 : 1;
}

function list(title: string, names: readonly string[]): void {
  if (names.length > 0) printLine(`\n${title}:`);
  for (const name of names) printLine(`  ${name}`);
}

export async function runBench(args: string[]): Promise<number> {
  const source = inProject('bench', 'main.ts');
  if (!existsSync(source)) throw new Problem('there is no bench/main.ts');
  await ensurePackages(integrationPackages());
  await build();
  await bundle([{ in: source, out: 'bench' }], inProject('dist', 'scripts'));
  return runInForeground(process.execPath, [inProject('dist', 'scripts', 'bench.js'), ...args], {});
}

/** Runs a program with inherited stdout and stderr, and resolves to its exit code. */
function runInForeground(program: string, args: readonly string[], env: NodeJS.ProcessEnv): Promise<number> {
  return new Promise((resolve, reject) => {
    const child = spawn(program, args, {
      cwd: projectRoot,
      stdio: ['ignore', 'inherit', 'inherit'],
      env: { ...process.env, ...env },
    });
    child.on('error', reject);
    child.on('close', (code) => resolve(code ?? 1));
  });
}
