/**
 * Implements `./ryokan test` and `./ryokan bench`. Installs the prerequisites, runs the suites and prints a
 * combined summary.
 */
import { existsSync } from 'node:fs';
import { note, Problem, printLine } from '@ryokan/admin/terminal.ts';
import { build, buildLibraryOnly, bundle } from '../build/build.ts';
import { ensurePackages, missingPackages } from '../build/debian.ts';
import { inProject, projectRoot } from '../checkout.ts';
import { runInForeground } from '../foreground.ts';
import { changedSince, isAffectedBy, recentlyChanged } from './changed.ts';
import { type Additions, debian13Launcher, parseDebian13Request, runCommandOnDebian13 } from './debian13.ts';
import { recordedSeconds, writeDurations } from './durations.ts';
import { allJobs, type Job, labelOf, obstacleTo, onSystem } from './jobs.ts';
import {
  ciLimits,
  longestFirst,
  type Plan,
  planChanged,
  planCi,
  printOmitted,
  printPlan,
  shardOf,
  withinBudget,
} from './plan.ts';
import { parseRequest, type Request } from './request.ts';
import { openResultStore, type ResultStore, savedResultsFile } from './result-store.ts';
import { type Limits, runJobs } from './run-jobs.ts';
import { launchOnHost } from './run-vitest.ts';
import { selectJobs } from './select-tests.ts';
import { SourceTree } from './source-tree.ts';
import { isSettled, printStatus } from './status.ts';
import { integrationPackages, nodePackages } from './system-packages.ts';
import { type FinalResult, failIfSkipped, printTestSummary } from './test-results.ts';
import { safetyFiles } from './tiers.ts';

export async function runTests(args: string[]): Promise<number> {
  const debian13 = args[0] === 'debian13' ? parseDebian13Request(args.slice(1)) : undefined;
  if (debian13 && !isRoot()) throw new Problem("'test debian13' needs root: sudo ./ryokan test debian13");
  if (debian13?.command) {
    await preparePackages(true);
    await build();
    return runCommandOnDebian13(debian13, debian13.command);
  }
  const request = parseRequest(debian13?.tests ?? args);
  const tree = new SourceTree();
  const system = debian13 ? 'debian13' : request.isOnHost ? 'host' : undefined;
  const jobs = allJobs(tree).map((job) => (system ? onSystem(job, system) : job));
  const [command, ...rest] = request.words;
  const store = openResultStore(tree);
  if (command === 'durations') return writeDurations(jobs, store.history());
  if (command === 'save') {
    printLine(`${savedResultsFile} has ${await store.save()} results of this build`);
    return 0;
  }
  if (command === 'status') {
    const selected = selectJobs(rest, jobs, 'release');
    const mine = request.shard ? shardOf(selected, request.shard) : selected;
    return printStatus(mine, store, request.acceptsSkips);
  }
  const plan = await planRun(request, jobs, tree, store);
  if (request.isPlanOnly) return printPlan(plan);
  if (plan.required.length + plan.optional.length === 0) {
    printOmitted(plan.omitted);
    const lacksTime = request.budgetSeconds !== undefined && plan.omitted.length > 0;
    printLine(lacksTime ? 'No file fits in the budget.' : 'There is nothing to run.');
    return lacksTime ? 1 : 0;
  }
  // .ci/run has run the quick tier before this command, and its closing line covers both.
  const earlier = store.countsSince(request.startedAtMs, command === 'ci' ? selectJobs(['quick'], jobs) : []);
  const results = await runPlan(plan, request, store, debian13);
  return printTestSummary(command === 'ci' ? failIfSkipped(results, safetyFiles) : results, earlier);
}

/** Like `./ryokan test status` for all suites, but ignores variables that select a seed. */
export async function printReleaseStatus(acceptsSkips: boolean): Promise<number> {
  const tree = new SourceTree();
  return printStatus(selectJobs(['release'], allJobs(tree, {})), openResultStore(tree), acceptsSkips);
}

async function planRun(
  request: Request,
  jobs: readonly Job[],
  tree: SourceTree,
  store: ResultStore,
): Promise<Plan> {
  const selection = await select(request, jobs, tree);
  const selected = [...selection.required, ...selection.optional];
  const mine = request.shard ? shardOf(selected, request.shard) : selected;
  const open = mine.filter((job) => !request.resumes || !isSettled(store.stateOf(job), request.acceptsSkips));
  if (request.resumes) note(`${mine.length - open.length} of ${mine.length} runs have passed on this build`);
  if (request.budgetSeconds === undefined) {
    const keep = (part: readonly Job[]) => part.filter((job) => open.includes(job));
    // Optional files keep their order, so that the changed areas run if time is short.
    return {
      ...selection,
      required: longestFirst(keep(selection.required)),
      optional: keep(selection.optional),
    };
  }
  const recorded = recordedSeconds(store.history());
  // Files without a result come first, so that repeated runs get past the ones that fail or skip tests.
  const hasRun = (job: Job) => Number(store.stateOf(job).name !== 'not run');
  const candidates = open
    .map((job) => ({ ...job, seconds: recorded(job) ?? job.seconds }))
    .sort((a, b) => hasRun(a) - hasRun(b));
  const optional = longestFirst(withinBudget(candidates, request.budgetSeconds));
  return {
    required: [],
    optional,
    omitted: [...selection.omitted, ...candidates.filter((job) => !optional.includes(job))],
  };
}

async function select({ words, since }: Request, jobs: readonly Job[], tree: SourceTree): Promise<Plan> {
  if (words[0] === 'ci') {
    const changed = await (since ? changedSince(since) : recentlyChanged());
    return planCi(jobs, isAffectedBy(changed, tree.importers()), tree.hash);
  }
  if (words[0] === 'changed') {
    const changed = await changedSince(since ?? 'main');
    return planChanged(jobs, isAffectedBy(changed, tree.importers()));
  }
  return { required: selectJobs(words, jobs), optional: [], omitted: [] };
}

function limitsOf({ words, budgetSeconds, startedAtMs }: Request): Limits {
  if (budgetSeconds !== undefined) return { endByMs: startedAtMs + budgetSeconds * 1000 };
  return words[0] === 'ci' ? ciLimits(startedAtMs) : {};
}

async function runPlan(
  plan: Plan,
  request: Request,
  store: ResultStore,
  additions: Additions = { mounts: [], packages: [] },
): Promise<FinalResult[]> {
  const planned = [...plan.required, ...plan.optional];
  const skipped = planned.flatMap((job) => {
    const reason = obstacleTo(job);
    return reason
      ? { file: job.file, passed: [], failed: [], skipped: [{ name: labelOf(job), reason }] }
      : [];
  });
  const jobs = planned.filter((job) => !obstacleTo(job));
  const needsBuild = jobs.some(({ suite }) => suite.needsRoot);
  const packages = preparePackages(needsBuild);
  await Promise.all([packages, needsBuild ? build({ packages }) : buildLibraryOnly(packages)]);
  const files = jobs.flatMap(({ system, file }) => (system === 'debian13' ? file : []));
  const debian13 = files.length > 0 ? await debian13Launcher(additions, files) : launchOnHost;
  const { results, omitted } = await runJobs(jobs, {
    root: projectRoot,
    launchers: { host: launchOnHost, debian13 },
    store,
    options: request.vitestOptions,
    restriction: request.restriction,
    limitsOf: (job) => (plan.optional.includes(job) ? limitsOf(request) : {}),
  });
  printOmitted([...omitted, ...plan.omitted]);
  return [...results, ...skipped];
}

const isRoot = () => process.getuid?.() === 0;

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

/** Published figures must not depend on tuning in the caller's environment. */
const shippedDefaults = {
  RYOKAN_STORAGE_PATIENCE: undefined,
  RYOKAN_HEALTH_ROUNDS: undefined,
  RYOKAN_LOG_LEVEL: undefined,
};

export async function runBench(args: string[]): Promise<number> {
  const source = inProject('bench', 'main.ts');
  if (!existsSync(source)) throw new Problem('there is no bench/main.ts');
  await ensurePackages(integrationPackages());
  await build();
  // The bundled files of test/support/AREA expect the root of the checkout three levels above them.
  await bundle([{ in: source, out: 'main' }], inProject('dist', 'scripts', 'bench'));
  // Parsing a CA bundle would slow down the start of every worker.
  const env = { NODE_EXTRA_CA_CERTS: undefined, ...shippedDefaults };
  return runInForeground(process.execPath, [inProject('dist', 'scripts', 'bench', 'main.js'), ...args], env);
}
