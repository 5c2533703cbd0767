/**
 * Expected durations of test files. Shards and CI are planned with the committed durations.json, so that their
 * selection is the same on every machine.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { printLine } from '@ryokan/admin/terminal.ts';
import { inProject } from '../checkout.ts';
import type { Job } from './jobs.ts';
import type { ResultRecord } from './result-store.ts';
import { durationsFile } from './source-tree.ts';
import { slowUnitSeconds } from './tiers.ts';

export const durationName = ({ file, form }: Pick<Job, 'file' | 'form'>): string =>
  form === 'long' ? `${file} (long)` : file;

export const readDurations = (): Record<string, number> =>
  JSON.parse(readFileSync(inProject(durationsFile), 'utf8'));

/** Uses the fastest of a job's last three complete runs, because other work on the machine only adds time. */
export function recordedSeconds(history: readonly ResultRecord[]): (job: Job) => number | undefined {
  const latest = new Map<string, number[]>();
  for (const record of history) {
    if (record.outcome === 'failed' || record.outcome === 'partial' || record.passed === 0) continue;
    const name = durationName(record);
    latest.set(name, [...(latest.get(name) ?? []), record.seconds].slice(-3));
  }
  return (job) => {
    const runs = latest.get(durationName(job));
    return runs && Math.min(...runs);
  };
}

/** Implements `./ryokan test durations`. */
export function writeDurations(jobs: readonly Job[], history: readonly ResultRecord[]): number {
  const committed = readDurations();
  const recorded = recordedSeconds(history);
  const durations: Record<string, number> = {};
  for (const job of jobs) {
    const seconds = recorded(job) ?? committed[durationName(job)];
    if (seconds === undefined || (job.suite.name === 'unit' && seconds < slowUnitSeconds)) continue;
    durations[durationName(job)] = Math.ceil(seconds);
  }
  writeFileSync(inProject(durationsFile), `${JSON.stringify(durations, null, 2)}\n`);
  printLine(`${durationsFile} lists ${Object.keys(durations).length} durations`);
  return 0;
}
