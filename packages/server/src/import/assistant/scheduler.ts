/** Starts the tasks of the queue in the daemon, one at a time for each source, and continues interrupted ones. */
import { importRun } from '@ryokan/api/methods/migration/import-assistant.ts';
import { withTexts } from '@ryokan/api/text.ts';
import type { BackupServices } from '../../backup/core/services.ts';
import { isInDryRun } from '../../config-store/dry-run.ts';
import { every } from '../../host/every.ts';
import { interrupted } from '../../tasks/run-task.ts';
import type { TaskRow } from '../../tasks/tasks.ts';
import { type Entry, isPending, listEntries, withQueueLock, writeEntry } from './queue.ts';
import { pauseFollowers } from './run.ts';

const intervalMs = 5000;
const maxPauseSeconds = 300;
/** With the growing pauses, this bridges an outage of about four hours. */
export const maxAttempts = 50;

const lastTask = ({ tasks }: BackupServices, { upid }: Entry): TaskRow | undefined =>
  upid === undefined ? undefined : tasks.get(upid);

export function hasActiveTask(services: BackupServices, entry: Entry): boolean {
  const task = lastTask(services, entry);
  return task !== undefined && task.endtime === undefined;
}

/** A revert never waits for other entries. An entry that has begun goes first, because its source may be off. */
function dueEntries(services: BackupServices): Entry[] {
  const entries = listEntries(services.paths);
  const active = entries.filter((entry) => hasActiveTask(services, entry));
  const waiting = entries.filter((entry) => isPending(entry) && !active.includes(entry));
  const order = [...active, ...waiting.filter(({ step }) => step !== 'check'), ...waiting];
  return waiting.filter((entry) => {
    if (entry.action !== 'revert' && order.find(({ source }) => source === entry.source) !== entry)
      return false;
    if (entry.state === 'queued' && entry.attempts === 0) return true;
    const elapsed = Math.abs(Date.now() / 1000 - (lastTask(services, entry)?.endtime ?? 0));
    return elapsed >= Math.min(3 * 2 ** entry.attempts, maxPauseSeconds);
  });
}

/** A task that was aborted by a shutdown of the node has ended before this daemon started. */
const wasStoppedByUser = ({ status, endtime = 0 }: TaskRow): boolean =>
  status === interrupted.text && endtime * 1000 >= performance.timeOrigin;

export async function startDueImports(services: BackupServices): Promise<void> {
  const { paths, tasks, settings } = services;
  if (isInDryRun() || dueEntries(services).length === 0) return;
  await withQueueLock(services, async () => {
    for (const entry of dueEntries(services)) {
      const last = lastTask(services, entry);
      if ((entry.state === 'running' || entry.attempts > 0) && last && wasStoppedByUser(last))
        await writeEntry(paths, { ...entry, state: 'paused' });
      else if (entry.attempts >= maxAttempts) {
        await writeEntry(paths, { ...withTexts({ problem: last?.status }), ...entry, state: 'failed' });
        await pauseFollowers(paths, entry);
      } else {
        const upid = await tasks.start(importRun, { node: settings.node, id: entry.id }, entry.user);
        await writeEntry(paths, { ...entry, upid, attempts: entry.attempts + 1 });
      }
    }
  });
}

/** Returns a function that stops the scheduler. */
export function scheduleImports(
  services: BackupServices,
  isShuttingDown: () => boolean,
): () => Promise<void> {
  const round = () => (isShuttingDown() ? undefined : startDueImports(services));
  return every('the import queue', intervalMs, round, { log: services.log }).stop;
}
