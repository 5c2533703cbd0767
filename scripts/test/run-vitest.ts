/** Runs jobs in one vitest process and collects their results. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { stripVTControlCharacters } from 'node:util';
import { printLine } from '@ryokan/admin/terminal.ts';
import { linesOf } from '@ryokan/server/util/lines.ts';
import { onlyCgroup2 } from '../../test/support/containers/only-cgroup2.ts';
import { inProject, projectRoot } from '../checkout.ts';
import type { Job } from './jobs.ts';
import { endLeftovers, killTree } from './leftover-processes.ts';
import { cancelDescriptor, type FileResult, resultDescriptor } from './test-results.ts';

/** Jobs that share a process. They have the same suite, system and variables. */
export type Batch = readonly [Job, ...Job[]];

interface Launch {
  readonly command: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  readonly logFolder: string;
  /** Debian packages to add to a throwaway system. The command also runs without them. */
  readonly optionalPackages?: readonly string[] | undefined;
}

/** Calls `execute` with the command line that runs a command on a system, and returns its exit code. */
export type Launcher = (
  launch: Launch,
  execute: (program: string, args: readonly string[]) => Promise<number>,
) => Promise<number>;

export const launchOnHost: Launcher = ({ command: [program = '', ...args] }, execute) =>
  execute(program, args);

export interface VitestContext {
  /** Folder with the vitest configuration. */
  readonly root: string;
  readonly resultsFolder: string;
  readonly launchers: Readonly<Record<Job['system'], Launcher>>;
  /** Options for vitest. */
  readonly options: readonly string[];
  /** Shows all of vitest's output. Otherwise, only the failures are shown. */
  readonly isVerbose: boolean;
}

const failureLineCount = 80;
const progressIntervalMs = 30_000;
/** Time that a cancelled file gets to stop its nodes. */
const cleanupMs = 45_000;

/** After `cancelAtMs` or an interruption, returns only the results that were reported before. */
export async function runVitest(
  batch: Batch,
  context: VitestContext,
  interruption: AbortSignal,
  cancelAtMs?: number,
): Promise<FileResult[]> {
  const launch = launchOf(batch, context);
  const log = join(launch.logFolder, 'test.log');
  const withLogs = (result: FileResult) =>
    result.failed.length > 0 ? { ...result, logFolder: launch.logFolder } : result;
  const isStopped = () => interruption.aborted || Date.now() >= (cancelAtMs ?? Number.POSITIVE_INFINITY);
  const reported = new Map<string | undefined, FileResult>();
  const onResult = (result: FileResult) => void (isStopped() || reported.set(result.file, result));
  const onOutput = (text: string) => {
    if (context.isVerbose) process.stdout.write(text);
    appendFileSync(log, stripVTControlCharacters(text));
  };
  onOutput('');
  const progress = setInterval(
    () =>
      batch.length > 1 &&
      printLine(`        ${Math.min(reported.size, batch.length)} of ${batch.length} files`),
    progressIntervalMs,
  );
  const code = await context.launchers[batch[0].system](launch, (program, args) =>
    execute(program, args, { ...launch, onResult, onOutput, interruption, cancelAtMs }),
  ).finally(() => clearInterval(progress));
  if (isStopped()) return [...reported.values()].map(withLogs);

  const errors = errorsOfRun(batch, reported, code);
  const results =
    batch.length === 1
      ? [soleResult(batch[0], reported, errors)]
      : [
          ...batch.flatMap(({ file }) => reported.get(file) ?? []),
          { passed: [], failed: errors, skipped: [] },
        ];
  if (results.every(({ failed }) => failed.length === 0))
    rmSync(launch.logFolder, { recursive: true, force: true });
  else if (!context.isVerbose) printLine(failureExcerpt(readFileSync(log, 'utf8')));
  return results.map(withLogs);
}

/** Returns the start of vitest's list of failures, because later ones often follow from the first. A crash leaves no list. */
function failureExcerpt(output: string): string {
  const lines = output.split('\n');
  const first = lines.findIndex((line) => /^⎯+ (Failed|Unhandled)/.test(line));
  return lines
    .slice(first < 0 ? -failureLineCount : first)
    .slice(0, failureLineCount)
    .join('\n');
}

function launchOf(batch: Batch, { root, resultsFolder, options }: VitestContext): Launch {
  const [{ suite, file, env, seesOnlyCgroup2 }] = batch;
  const logFolder = mkdtempSync(
    join(resultsFolder, `${batch.length === 1 ? file.replaceAll('/', '-') : suite.name}-`),
  );
  return {
    command: [
      ...(seesOnlyCgroup2 ? onlyCgroup2 : []),
      inProject('node_modules', '.bin', 'vitest'),
      ...['run', `--root=${root}`, `--project=${suite.name}`],
      ...['--reporter=default', `--reporter=${inProject('scripts', 'test', 'test-reporter.ts')}`],
      ...batch.map((job) => join(root, job.file)),
      ...options,
    ],
    env: { ...env, RYOKAN_TEST_LOGS: logFolder, RYOKAN_LAB_LOGS: logFolder },
    logFolder,
  };
}

type Reported = ReadonlyMap<string | undefined, FileResult>;

/** Returns the failures that belong to no test: unhandled errors and crashes. */
function errorsOfRun(batch: Batch, reported: Reported, code: number): readonly string[] {
  const end = reported.get(undefined);
  if (!end) return [`vitest exited with code ${code} before the end of the run`];
  if ([...reported.values()].some(({ failed }) => failed.length > 0)) return end.failed;
  if (code !== 0) return [`vitest exited with code ${code}`];
  return batch.flatMap(({ file }) => (reported.has(file) ? [] : `vitest reported no result for ${file}`));
}

/** A file that has a process to itself is the cause of all errors of that process. */
function soleResult({ file }: Job, reported: Reported, errors: readonly string[]): FileResult {
  const result = reported.get(file) ?? { file, passed: [], failed: [], skipped: [] };
  return { ...result, failed: [...result.failed, ...errors.map((error) => `${file}: ${error}`)] };
}

interface Execution extends Launch {
  readonly interruption: AbortSignal;
  readonly cancelAtMs: number | undefined;
  onResult(result: FileResult): void;
  onOutput(text: string): void;
}

async function execute(
  program: string,
  args: readonly string[],
  { env, logFolder, onResult, onOutput, interruption, cancelAtMs }: Execution,
): Promise<number> {
  if (interruption.aborted) return 1;
  const child = spawn(program, args, {
    cwd: projectRoot,
    // Ctrl-C and `timeout` signal the whole process group, and vitest would exit without running the cleanup hooks.
    detached: true,
    stdio: ['ignore', 'pipe', 'pipe', 'pipe', 'pipe'],
    // Tests connect only to their own servers. Parsing a CA bundle would add 0.1 s to every Node.js process.
    env: { ...process.env, ...env, NODE_EXTRA_CA_CERTS: undefined },
  });
  const timers: NodeJS.Timeout[] = [];
  let isCancelled = false;
  const cancel = () => {
    isCancelled = true;
    child.stdio[cancelDescriptor]?.destroy();
    timers.push(setTimeout(() => child.pid && killTree(child.pid), cleanupMs));
  };
  if (cancelAtMs) timers.push(setTimeout(cancel, Math.max(0, cancelAtMs - Date.now()) + 100));
  interruption.addEventListener('abort', cancel);
  for (const stream of [child.stdout, child.stderr]) stream?.setEncoding('utf8').on('data', onOutput);
  linesOf(child.stdio[resultDescriptor] as Readable).on('data', (line: string) => {
    const result = parseResult(line);
    if (result) onResult(result);
  });
  // A process that a test has left behind can keep the pipes open after vitest has exited.
  await Promise.race([
    once(child, 'close'),
    once(child, 'exit').then(() => sleep(5000, undefined, { ref: false })),
  ]);
  for (const stream of child.stdio) stream?.destroy();
  for (const timer of timers) clearTimeout(timer);
  interruption.removeEventListener('abort', cancel);
  if (isCancelled && child.pid) await endLeftovers(child.pid, logFolder);
  return child.exitCode ?? 1;
}

/** The last line is incomplete if vitest was killed while it wrote. */
function parseResult(line: string): FileResult | undefined {
  try {
    return JSON.parse(line) as FileResult;
  } catch {
    return undefined;
  }
}
