/**
 * Keeps test results and the logs of failures in the test cache, where every clone on this machine finds them.
 * Each build has an append-only file with one JSON record per line, so concurrent runs need no lock.
 */
import { appendFileSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { Problem } from '@ryokan/admin/terminal.ts';
import { readTextIfPresent, writeFileAtomic } from '@ryokan/server/host/files.ts';
import { testCacheDir } from '../../test/support/images/asset-cache.ts';
import { debianRelease } from '../build/debian.ts';
import type { Job, System } from './jobs.ts';
import type { SourceTree } from './source-tree.ts';
import type { FileResult } from './test-results.ts';

export interface ResultRecord extends Pick<Job, 'file' | 'form' | 'seed'> {
  /** Hash of the build inputs and the test code. */
  readonly sources: string;
  /** The major versions of Debian and Node.js. Nodes get updates within these independently of our releases. */
  readonly platform: string;
  /** `skipped`: the whole file ran, but skipped tests. `partial`: the run was restricted or did not end cleanly. */
  readonly outcome: 'passed' | 'skipped' | 'partial' | 'failed';
  readonly reason?: string | undefined;
  /** Tests that failed in this run, or that had failed before and were skipped in this run. */
  readonly failedTests?: readonly string[];
  readonly passed: number;
  readonly skipped: number;
  readonly seconds: number;
  readonly timeMs: number;
  readonly logFolder?: string | undefined;
}

export interface JobState {
  readonly name: ResultRecord['outcome'] | 'flaky' | 'not run';
  /** The record that explains the state. */
  readonly record?: ResultRecord | undefined;
}

/** Results in the checkout, which count in addition to those in the cache. */
export const savedResultsFile = '.ci/results.jsonl';

const retentionMs = 30 * 86_400_000;

export function openResultStore(tree: SourceTree): ResultStore {
  const mayUseCache = process.getuid?.() === 0 || process.env.RYOKAN_TEST_CACHE !== undefined;
  const cache = mayUseCache ? testCacheDir() : join(homedir(), '.cache/ryokan-test');
  const host = `Debian ${debianRelease()}, Node.js ${Number.parseInt(process.versions.node, 10)}`;
  return new ResultStore(join(cache, 'results'), tree, { host, debian13: 'Debian 13, Node.js 20' });
}

export class ResultStore {
  readonly #folder: string;
  readonly #records: ResultRecord[];

  constructor(
    private readonly root: string,
    readonly tree: SourceTree,
    private readonly platforms: Readonly<Record<System, string>>,
  ) {
    this.#folder = join(root, tree.sharedHash);
    mkdirSync(this.#folder, { recursive: true });
    const cached = readRecords(recordsFile(this.#folder));
    const saved = readRecords(join(tree.root, savedResultsFile));
    const unique = new Map([...saved, ...cached].map((record) => [portableLine(record), record]));
    this.#records = [...unique.values()].sort((a, b) => a.timeMs - b.timeMs);
  }

  /** Writes the results of the current sources to the checkout, including failures. Returns their number. */
  async save(): Promise<number> {
    const current = this.#records.filter(
      ({ file, sources, outcome }) => outcome !== 'partial' && sources === this.tree.keyOf(file),
    );
    if (current.length === 0)
      throw new Problem(
        "this build has no results to save; 'git status' shows whether the sources have changed",
      );
    await writeFileAtomic(join(this.tree.root, savedResultsFile), current.map(portableLine).join(''));
    return current.length;
  }

  /** `restriction` says why the run cannot be a full pass. */
  add(job: Job, result: FileResult, restriction?: string): void {
    const { file, form, seed, system } = job;
    const before = this.stateOf(job);
    const failedBefore = (before.name === 'failed' && before.record?.failedTests) || [];
    const skippedFailures = failedBefore.filter((test) => result.skipped.some(({ name }) => name === test));
    const record: ResultRecord = {
      ...{ file, form, seed, sources: this.tree.keyOf(file), platform: this.platforms[system] },
      ...judge(result, skippedFailures.length > 0 ? 'the test that had failed was skipped' : restriction),
      failedTests: [...result.failed, ...skippedFailures],
      passed: result.passed.length,
      skipped: result.skipped.length,
      seconds: Number((result.seconds ?? 0).toFixed(2)),
      timeMs: Date.now(),
      logFolder: result.logFolder,
    };
    // The line break comes first, so that a line that a power loss has cut short does not damage this one.
    appendFileSync(recordsFile(this.#folder), `\n${JSON.stringify(record)}`);
    this.#records.push(record);
  }

  stateOf(job: Job): JobState {
    const ofFile = this.#records.filter(
      ({ file, sources }) => file === job.file && sources === this.tree.keyOf(file),
    );
    const own = ofFile.filter(
      ({ form, seed, platform }) =>
        form === job.form && seed === job.seed && platform === this.platforms[job.system],
    );
    // A violated invariant is a fault of the build, whichever form, seed or system has found it.
    const failure = (job.isSafety ? ofFile : own).findLast(({ outcome }) => outcome === 'failed');
    if (failure && job.isSafety) return { name: 'failed', record: failure };
    const complete = own.filter(({ outcome }) => outcome !== 'partial');
    // A run that skipped every test does not replace an earlier result.
    const record =
      complete.findLast(({ outcome, passed }) => outcome === 'failed' || passed > 0) ??
      complete.at(-1) ??
      own.at(-1);
    if (failure && record?.outcome === 'passed') return { name: 'flaky', record: failure };
    if (failure && record?.outcome === 'skipped')
      return { name: 'skipped', record: { ...record, reason: `${record.reason}; flaky: ${failure.reason}` } };
    return { name: record?.outcome ?? 'not run', record };
  }

  /** Counts the tests in the latest run of each job, if that run ended after `sinceMs`. */
  countsSince(sinceMs: number, jobs: readonly Job[]): { passed: number; skipped: number } {
    const recent = this.#records.filter(({ timeMs }) => timeMs >= sinceMs);
    const latest = jobs.flatMap((job) => recent.findLast(({ file }) => file === job.file) ?? []);
    const total = (kind: 'passed' | 'skipped') => latest.reduce((sum, record) => sum + record[kind], 0);
    return { passed: total('passed'), skipped: total('skipped') };
  }

  /** Returns the records of all builds, oldest first. */
  history(): ResultRecord[] {
    return this.#builds()
      .flatMap((folder) => readRecords(recordsFile(folder)))
      .sort((a, b) => a.timeMs - b.timeMs);
  }

  createLogFolder(name: string): string {
    return mkdtempSync(join(this.#folder, `${name.replaceAll('/', '-')}-`));
  }

  /** Deletes the results and logs of the other builds that have not been tested for a month. */
  prune(): void {
    for (const folder of this.#builds().filter((build) => build !== this.#folder)) {
      const stats = statSync(folder, { throwIfNoEntry: false });
      if (stats && Date.now() - stats.mtimeMs > retentionMs) rmSync(folder, { recursive: true, force: true });
    }
  }

  #builds(): string[] {
    return readdirSync(this.root).flatMap((name) =>
      /^[0-9a-f]{16}$/.test(name) ? join(this.root, name) : [],
    );
  }
}

function judge(
  { passed, failed, skipped }: FileResult,
  restriction?: string,
): Pick<ResultRecord, 'outcome' | 'reason'> {
  if (failed.length > 0) return { outcome: 'failed', reason: failed[0] };
  if (restriction) return { outcome: 'partial', reason: restriction };
  if (skipped.length > 0)
    return { outcome: 'skipped', reason: [...new Set(skipped.map(({ reason }) => reason))].join('; ') };
  return passed.length > 0 ? { outcome: 'passed' } : { outcome: 'partial', reason: 'no test ran' };
}

const recordsFile = (folder: string) => join(folder, 'results.jsonl');

/** Omits the log folder, which exists only on the machine that ran the test. */
const portableLine = (record: ResultRecord) => `${JSON.stringify({ ...record, logFolder: undefined })}\n`;

function readRecords(path: string): ResultRecord[] {
  return (readTextIfPresent(path) ?? '').split('\n').flatMap((line) => {
    try {
      return JSON.parse(line) as ResultRecord;
    } catch {
      // The job of an incomplete line counts as not run.
      return [];
    }
  });
}
