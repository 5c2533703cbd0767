/**
 * Records the scheduled runs that are in progress in the data folder. A run sends its own notification, but cannot
 * if the node loses power or is fenced. The next daemon then reports it from its record.
 */
import { randomUUID } from 'node:crypto';
import { existsSync, readdirSync } from 'node:fs';
import { mkdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { writeFileAtomic } from '../host/files.ts';
import { workerEnded } from '../tasks/run-task.ts';
import { reportRun } from './report.ts';
import type { BackupServices } from './services.ts';

interface RunRecord {
  readonly upid: string;
  /** The job's ID and recipients. */
  readonly options: Parameters<typeof reportRun>[1];
}

const folderOf = ({ paths }: BackupServices): string => join(paths.root, 'backup-runs');

/** Waits for a run that has just started. Returns the exit status of its task. */
export async function waitForRun(services: BackupServices, run: RunRecord): Promise<string | undefined> {
  const path = join(folderOf(services), `${randomUUID()}.json`);
  try {
    await mkdir(folderOf(services), { recursive: true, mode: 0o700 });
    await writeFileAtomic(path, JSON.stringify(run), { mode: 0o600 });
  } catch (error) {
    services.log.warn({ err: error, upid: run.upid }, 'a backup run could not be recorded');
  }
  const { status } = await services.tasks.wait(run.upid);
  await rm(path, { force: true }).catch(() => {});
  return status;
}

/** Waits for the runs that an earlier daemon started, and reports those whose worker died. */
export async function reportInterruptedRuns(services: BackupServices): Promise<void> {
  const folder = folderOf(services);
  // Listed synchronously, so that the runs which this daemon starts next are not included.
  const names = existsSync(folder) ? readdirSync(folder) : [];
  const report = async (path: string) => {
    const { upid, options } = JSON.parse(await readFile(path, 'utf8')) as RunRecord;
    if (services.tasks.get(upid) && (await services.tasks.wait(upid)).status === String(workerEnded)) {
      const problem = `it was interrupted, for example by a power failure or a reset of the node (${upid})`;
      await reportRun(services, options, { results: [], warnings: [], problem });
    }
    await rm(path, { force: true });
  };
  await Promise.all(names.filter((name) => name.endsWith('.json')).map((name) => report(join(folder, name))));
}
