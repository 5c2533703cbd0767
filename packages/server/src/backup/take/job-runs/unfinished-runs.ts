/**
 * Records the scheduled runs that are in progress in the data folder. A run sends its own notification, but cannot
 * if the node loses power or is fenced. The next daemon then reports it from its record. A scheduled run that
 * fails as a whole also counts as a failed backup of each guest that it has not reached.
 */

import { randomUUID } from 'node:crypto';
import { existsSync, readdirSync } from 'node:fs';
import { mkdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { type AnyText, msg, withTexts } from '@ryokan/api/text.ts';
import { guestOwner } from '../../../guests/core/guest-store.ts';
import { writeFileAtomic } from '../../../host/files.ts';
import { workerEnded } from '../../../tasks/run-task.ts';
import type { TaskRow } from '../../../tasks/tasks.ts';
import { backupState, updateBackupState } from '../../core/guest-state.ts';
import type { RunOptions } from '../../core/node-defaults.ts';
import { readableDefaults } from '../../core/node-defaults.ts';
import { defaultStorage, planRun } from '../../core/run-plan.ts';
import type { BackupServices } from '../../core/services.ts';
import { reportRun } from '../report.ts';

export interface DueBackups {
  readonly vmids: readonly number[];
  /** Start of the run, in seconds since the epoch. */
  readonly since: number;
  /** Undefined if the run writes to a folder. */
  readonly storage?: string | undefined;
}

/** Returns the backups that a run which starts now must add to the backup status of its guests. */
export function dueBackups(options: RunOptions, guests: readonly { readonly vmid: number }[]): DueBackups {
  const { storage } = planRun(options, readableDefaults());
  const counts = !options['test-only'] && storage !== undefined;
  const vmids = counts ? guests.map(({ vmid }) => vmid) : [];
  return { vmids, since: Math.floor(Date.now() / 1000), storage };
}

/** Records a failed backup for each guest that has no result since the run started. Never rejects. */
export async function recordFailedRun(
  { store, log }: BackupServices,
  { vmids, since, storage }: DueBackups,
  problem: AnyText,
): Promise<void> {
  const backup = { time: Math.floor(Date.now() / 1000), ...withTexts({ problem }) };
  try {
    for (const vmid of vmids.filter((id) => guestOwner(store, id))) {
      const state = backupState(store, vmid);
      const change =
        storage === undefined
          ? {}
          : { destinations: { [storage]: { failure: backup } }, defaultStorage: defaultStorage() };
      if ((state.backup?.time ?? 0) < since) await updateBackupState(store, vmid, { backup, ...change });
      // Another job has backed up the guest while this one waited for its turn.
      else if (storage !== undefined && state.backup?.volume?.startsWith(`${storage}:`) === false)
        await updateBackupState(store, vmid, change);
    }
  } catch (error) {
    log.warn({ err: error }, 'a failed backup run could not be recorded for its guests');
  }
}

interface RunRecord {
  readonly upid: string;
  /** The job's ID and recipients. */
  readonly options: Parameters<typeof reportRun>[1];
  readonly due: DueBackups;
}

export const runRecordFolder = ({ paths }: Pick<BackupServices, 'paths'>): string =>
  join(paths.root, 'backup-runs');

/** Waits for a run that has just started. Returns its finished task. */
export async function waitForRun(services: BackupServices, run: RunRecord): Promise<TaskRow> {
  const path = join(runRecordFolder(services), `${randomUUID()}.json`);
  try {
    await mkdir(runRecordFolder(services), { recursive: true, mode: 0o700 });
    await writeFileAtomic(path, JSON.stringify(run), { mode: 0o600 });
  } catch (error) {
    services.log.warn({ err: error, upid: run.upid }, 'a backup run could not be recorded');
  }
  const task = await services.tasks.wait(run.upid);
  await rm(path, { force: true }).catch(() => {});
  return task;
}

/** Waits for the runs that an earlier daemon started, and reports those whose worker died. */
export async function reportInterruptedRuns(services: BackupServices): Promise<void> {
  const folder = runRecordFolder(services);
  // Listed synchronously, so that the runs which this daemon starts next are not included.
  const names = existsSync(folder) ? readdirSync(folder) : [];
  const report = async (path: string) => {
    const { upid, options, due } = JSON.parse(await readFile(path, 'utf8')) as RunRecord;
    if (services.tasks.get(upid) && (await services.tasks.wait(upid)).status === String(workerEnded)) {
      const problem = msg`[notice.runInterrupted] it was interrupted, for example by a power failure or a reset of the node (${upid})`;
      await recordFailedRun(services, due, problem);
      await reportRun(services, options, { results: [], warnings: [], problem });
    }
    await rm(path, { force: true });
  };
  await Promise.all(names.filter((name) => name.endsWith('.json')).map((name) => report(join(folder, name))));
}
