/** Runs the requested benchmarks one after the other, and prints and saves their figures. */
import { writeFile } from 'node:fs/promises';
import { note, printLine } from '@ryokan/admin/terminal.ts';
import { messageOf } from '@ryokan/api/errors.ts';
import { installedVersion } from '@ryokan/server/host/version.ts';
import { inProject } from '../../scripts/checkout.ts';
import { type Machine, machineText } from '../lib/machine.ts';
import { tableOf } from '../lib/report.ts';
import { dataPath, readRun } from '../page/files.ts';
import { gapsOf, renderPage } from '../page/render.ts';
import { type Job, openPlatform, type Platform, runJob } from './platform.ts';
import {
  committedVersion,
  pendingBenches,
  publish,
  requirePublishable,
  resumed,
  withResult,
} from './publish.ts';
import type { Request } from './request.ts';
import { failure, type Outcome, type Result, type Run, secondsOf } from './run.ts';
import { limitSeconds, selection } from './selection.ts';

export const describeFlag = '--describe';
export const measureFlag = '--measure';
const savedPath = 'test-output/bench.json';

/** Returns the exit code, which is 1 if a benchmark has failed, but not if it has missed a target. */
export async function runAll(request: Request): Promise<number> {
  const { names, against, isSelection } = request;
  const productTree = request.publishes ? await requirePublishable() : undefined;
  const platform = await openPlatform(request.needsDebian13, names);
  const interruption = new AbortController();
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'])
    process.on(name, () => interruption.abort(new Error('interrupted')));
  const { signal } = interruption;
  const machine = await runJob<Machine>(platform, { name: 'machine', args: [describeFlag], signal });
  const time = new Date().toISOString();
  const version = request.publishes ? committedVersion(installedVersion()) : installedVersion();
  let run: Run = { version, productTree, time, machine, against, results: [] };
  if (request.resumes) run = resumed(readRun(dataPath), run, readRun(savedPath));
  printLine(`${machineText(machine)}\nmedian (lowest–highest)`);
  const startedAt = performance.now();
  for (const name of pendingBenches(run, names)) {
    const plan = selection[name];
    const job = { name, args: [measureFlag, name, against ?? ''], peers: plan?.peers, signal };
    const limit =
      isSelection && plan ? limitSeconds(plan, (performance.now() - startedAt) / 1000) : undefined;
    const result = await runBench(platform, job, limit);
    if (signal.aborted) return 130;
    printResult(result, against);
    run = withResult(run, result);
    // An interrupted run keeps the benchmarks that it has finished.
    await writeFile(inProject(savedPath), `${JSON.stringify(run, null, 2)}\n`);
    if (against === undefined) await writeFile(inProject('test-output', 'performance.md'), renderPage(run));
  }
  printSummary(run, isSelection);
  if (request.publishes) publish(run);
  return run.results.some(({ problem }) => problem?.isFailure) ? 1 : 0;
}

/** Never rejects. A benchmark that fails or exceeds `maxSeconds` has a result without figures. */
export async function runBench(platform: Platform, job: Job, maxSeconds?: number): Promise<Result> {
  const bench = job.name;
  if (maxSeconds !== undefined && maxSeconds <= 0)
    return { bench, seconds: 0, ...failure('the run had no time left') };
  note(`bench: ${bench}`);
  const startedAt = performance.now();
  const limit = new AbortController();
  const stop = () => limit.abort(new Error(`it did not finish within ${maxSeconds?.toFixed(0)} s`));
  const timer = maxSeconds === undefined ? undefined : setTimeout(stop, maxSeconds * 1000);
  const signal = AbortSignal.any([job.signal, limit.signal]);
  const outcome = await runJob<Outcome>(platform, { ...job, signal }).catch((error: unknown) =>
    failure(messageOf(error)),
  );
  clearTimeout(timer);
  return { bench, seconds: Math.round((performance.now() - startedAt) / 1000), ...outcome };
}

function printResult({ bench, seconds, figures, problem }: Result, against: string | undefined): void {
  printLine('');
  if (problem) printLine(`${bench}: ${problem.isFailure ? 'failed' : 'not measured'}: ${problem.reason}`);
  else printLine(tableOf(figures, against).join('\n'));
  printLine(`${bench} took ${seconds} s`);
}

function printSummary(run: Run, isSelection: boolean): void {
  if (run.results.length < 2) return;
  printLine('');
  for (const { bench, seconds, problem } of run.results) {
    const planned = isSelection ? `, planned ${selection[bench]?.seconds} s` : '';
    printLine(
      `${bench.padEnd(22)}${String(seconds).padStart(5)} s${planned}${problem ? ', no figures' : ''}`,
    );
  }
  printLine(`${(secondsOf(run) / 60).toFixed(1)} minutes in all`);
  if (isSelection) for (const { bench, what } of gapsOf(run)) printLine(`not measured by ${bench}: ${what}`);
}
