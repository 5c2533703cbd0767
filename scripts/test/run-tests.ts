/** Implements `./ryokan test` and `./ryokan bench`. */
import { note, Problem, printLine } from '@ryokan/admin/terminal.ts';
import { build, buildForUnitTests, bundle } from '../build/build.ts';
import { inProject, projectRoot } from '../checkout.ts';
import { runInForeground } from '../foreground.ts';
import { type Additions, debian13Launcher, parseDebian13Request, runCommandOnDebian13 } from './debian13.ts';
import { type Job, labelOf, obstacleTo } from './jobs.ts';
import { recordLab, testedCommit } from './labs.ts';
import { parseRequest, type Request } from './request.ts';
import { openResultStore, openResultsFolder } from './result-store.ts';
import { runJobs } from './run-jobs.ts';
import { launchOnHost } from './run-vitest.ts';
import { selectJobs, tierNames } from './select-tests.ts';
import { installTestPackages } from './system-packages.ts';
import { type FileResult, failIfSkipped, printList, printTestSummary } from './test-results.ts';
import { quickFiles, safetyFiles, tierOf } from './tiers.ts';

/** A cancelled file has time to stop its nodes before minute 40. */
const ciLimits = (startedAtMs: number) => ({
  startByMs: startedAtMs + 37 * 60_000,
  cancelAtMs: startedAtMs + 39 * 60_000,
});

export async function runTests(args: string[]): Promise<number> {
  const debian13 = args[0] === 'debian13' ? parseDebian13Request(args.slice(1)) : undefined;
  if (debian13 && process.getuid?.() !== 0)
    throw new Problem("'test debian13' needs root: sudo ./ryokan test debian13");
  if (debian13?.command) {
    await installTestPackages('all');
    await build();
    return runCommandOnDebian13(debian13, debian13.command);
  }
  const request = parseRequest(debian13?.tests ?? args);
  const system = debian13 ? 'debian13' : request.isOnHost ? 'host' : undefined;
  const jobs = (await selectJobs(request.words, request.since)).map((job) => ({
    ...job,
    system: system ?? job.system,
  }));
  if (request.isPlanOnly || jobs.length === 0) {
    printJobs(
      'Selected',
      jobs.filter(({ isOptional }) => !isOptional),
    );
    printJobs(
      'Selected if time permits',
      jobs.filter(({ isOptional }) => isOptional),
    );
    printLine(jobs.length > 0 ? `\n${jobs.length} selected` : 'There is nothing to run.');
    return 0;
  }
  const results = await runSelection(jobs, request, debian13);
  const [tier] = request.words;
  const required =
    tier === 'ci' ? safetyFiles : tier === 'gate' || tier === 'labs' ? jobs.map(({ file }) => file) : [];
  return printTestSummary(failIfSkipped(results, required));
}

async function runSelection(
  selected: readonly Job[],
  request: Request,
  additions: Additions = { mounts: [], packages: [] },
): Promise<FileResult[]> {
  const [name = 'quick'] = request.words;
  const isTier = tierNames.includes(name);
  const resultsFolder = openResultsFolder();
  const store =
    (isTier || request.resumes) && !request.isRestricted ? openResultStore(resultsFolder) : undefined;
  const settled = new Map<Job, FileResult>();
  for (const job of selected) {
    const reason = obstacleTo(job);
    const result = reason
      ? { file: job.file, passed: [], failed: [], skipped: [{ name: labelOf(job), reason }] }
      : request.resumes && store?.passOf(job);
    if (result) settled.set(job, result);
  }
  const jobs = selected.filter((job) => !settled.has(job));
  if (request.resumes) note(`${jobs.length} of ${selected.length} files have yet to pass with these sources`);
  const isLab = ({ file }: Job) => tierOf(file) === 'labs';
  const commit =
    jobs.some(isLab) && !request.isRestricted ? await testedCommit().catch(() => undefined) : undefined;
  if (name === 'labs' && !commit)
    note('the results will not be recorded; commit your changes and give no options');

  await prepare(jobs);
  const files = jobs.flatMap(({ system, file }) => (system === 'debian13' ? file : []));
  const debian13 = files.length > 0 ? await debian13Launcher(additions, files) : launchOnHost;
  const { results, omitted } = await runJobs(jobs, {
    root: projectRoot,
    resultsFolder,
    launchers: { host: launchOnHost, debian13 },
    options: request.vitestOptions,
    isVerbose: !isTier || request.words.length > 1,
    limits: ciLimits(request.startedAtMs),
    onResult: (job, result) => {
      store?.add(job, result);
      if (commit && isLab(job)) recordLab(job.file, commit, result);
    },
  });
  printJobs('Omitted for lack of time', omitted);
  // The gate must not report a success that `./ryokan release` would reject.
  const earlier = name === 'gate' ? jobs.flatMap((job) => store?.lastingFailureOf(job) ?? []) : [];
  return [...settled.values(), ...results, ...earlier];
}

async function prepare(jobs: readonly Job[]): Promise<void> {
  const files = jobs.flatMap(({ suite, file }) => (suite.needsRoot ? file : []));
  if (files.length === 0) {
    const packages = installTestPackages('node');
    await Promise.all([packages, buildForUnitTests(packages)]);
    return;
  }
  const packages = installTestPackages(files.every((file) => quickFiles.includes(file)) ? 'quick' : 'all');
  // A failed build must not end the process before the new servers are disabled.
  await Promise.all([packages, build({ packages })]).finally(() => packages);
}

/** Prints a line per job, except that a long list of unit files is only counted. */
function printJobs(title: string, jobs: readonly Job[]): void {
  const others = jobs.filter(({ suite }) => suite.needsRoot);
  const unitCount = jobs.length - others.length;
  printList(
    title,
    unitCount > 40 ? [`${unitCount} unit test files`, ...others.map(labelOf)] : jobs.map(labelOf),
  );
}

/** Prints and counts the files of the gate that have not passed with these sources, and the labs that are due. */
export async function printMissingForRelease(): Promise<number> {
  const store = openResultStore(openResultsFolder());
  const gate = (await selectJobs(['gate'])).filter((job) => !store.passOf(job));
  const labs = await selectJobs(['labs']);
  printJobs('Files of the gate that have not passed', gate);
  printJobs('Labs that are due', labs);
  return gate.length + labs.length;
}

/** Published figures must not depend on tuning in the caller's environment. */
const shippedDefaults = {
  RYOKAN_STORAGE_PATIENCE: undefined,
  RYOKAN_HEALTH_ROUNDS: undefined,
  RYOKAN_LOG_LEVEL: undefined,
};

export async function runBench(args: string[]): Promise<number> {
  await installTestPackages('all');
  await build();
  // The bundled files of test/support/AREA expect the root of the checkout three levels above them.
  await bundle([{ in: inProject('bench', 'main.ts'), out: 'main' }], inProject('dist', 'scripts', 'bench'));
  // Parsing a CA bundle would slow down the start of every worker.
  const env = { NODE_EXTRA_CA_CERTS: undefined, ...shippedDefaults };
  return runInForeground(process.execPath, [inProject('dist', 'scripts', 'bench', 'main.js'), ...args], env);
}
