/** Remembers the results of this checkout's current sources, for `--resume` and `./ryokan release`. */
import { createHash } from 'node:crypto';
import { appendFileSync, mkdirSync, readdirSync, rmSync, statSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { readTextIfPresent } from '@ryokan/server/host/files.ts';
import { testCacheDir } from '../../test/support/images/asset-cache.ts';
import { fingerprint } from '../build/build.ts';
import { projectRoot } from '../checkout.ts';
import { type Job, labelOf } from './jobs.ts';
import { sourceFiles } from './source-tree.ts';
import type { FileResult } from './test-results.ts';

const retentionMs = 30 * 86_400_000;

/** Returns the folder for results and the logs of failures, after removing the old ones. */
export function openResultsFolder(): string {
  const mayUseCache = process.getuid?.() === 0 || process.env.RYOKAN_TEST_CACHE !== undefined;
  const folder = join(mayUseCache ? testCacheDir() : join(homedir(), '.cache/ryokan-test'), 'results');
  mkdirSync(folder, { recursive: true });
  for (const path of readdirSync(folder).map((name) => join(folder, name))) {
    const stats = statSync(path, { throwIfNoEntry: false });
    if (stats && Date.now() - stats.mtimeMs > retentionMs) rmSync(path, { recursive: true, force: true });
  }
  return folder;
}

export function openResultStore(folder: string): ResultStore {
  const hash = createHash('sha256').update(projectRoot).update(fingerprint(sourceFiles())).digest('hex');
  return new ResultStore(join(folder, `${hash.slice(0, 16)}.jsonl`));
}

export class ResultStore {
  readonly #records: (FileResult & { label: string })[];

  constructor(private readonly path: string) {
    this.#records = (readTextIfPresent(path) ?? '').split('\n').flatMap((line) => {
      try {
        return JSON.parse(line);
      } catch {
        // The job of an incomplete line counts as not run.
        return [];
      }
    });
  }

  add(job: Job, result: FileResult): void {
    const record = { ...result, label: labelOf(job) };
    // The line break comes first, so that a line that a power loss has cut short does not damage this one.
    appendFileSync(this.path, `\n${JSON.stringify(record)}`);
    this.#records.push(record);
  }

  /** Returns the latest result if it is a pass. A safety file that has failed stays failed until the sources change. */
  passOf(job: Job): FileResult | undefined {
    const label = labelOf(job);
    const records = this.#records.filter((record) => record.label === label);
    const decisive = job.isSafety ? records : records.slice(-1);
    const latest = records.at(-1);
    return decisive.every(({ failed }) => failed.length === 0) && latest?.passed.length ? latest : undefined;
  }

  /** Returns the earlier failure of a safety file whose latest run has not failed. */
  lastingFailureOf(job: Job): FileResult | undefined {
    if (!job.isSafety) return undefined;
    const records = this.#records.filter(({ label }) => label === labelOf(job));
    const failure = records.findLast(({ failed }) => failed.length > 0);
    if (!failure || failure === records.at(-1)) return undefined;
    const failed = failure.failed.map((name) => `${name} (in an earlier run with these sources)`);
    return { ...failure, passed: [], failed, skipped: [] };
  }
}
