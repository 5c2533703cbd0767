/** Starts the tasks of the queue in the daemon, one at a time for each source, and continues interrupted ones. */

import { importRun } from '@ryokan/api/methods/migration/import-assistant.ts';
import { withTexts } from '@ryokan/api/text.ts';
import type { BackupServices } from '../../backup/core/services.ts';
import { isInDryRun } from '../../config-store/dry-run.ts';
import { type PendingWork, type Resumable, Supervisor } from '../../tasks/resume.ts';
import { interrupted } from '../../tasks/run-task.ts';
import type { TaskRow } from '../../tasks/tasks.ts';
import { type Entry, isPending, listEntries, withQueueLock, writeEntry } from './queue.ts';
import { pauseFollowers } from './run.ts';

/** With the growing pauses, this bridges an outage of about four hours. */
export const maxAttempts = 50;

const lastTask = ({ tasks }: BackupServices, { upid }: Entry): TaskRow | undefined =>
  upid === undefined ? undefined : tasks.get(upid);

export function hasActiveTask(services: BackupServices, entry: Entry): boolean {
  const task = lastTask(services, entry);
  return task !== undefined && task.endtime === undefined;
}

type PendingEntry = PendingWork & { readonly entry: Entry };

/** A revert never waits for other entries. An entry that has begun goes first, because its source may be off. */
function nextEntries(services: BackupServices): PendingEntry[] {
  const entries = listEntries(services.paths);
  const active = entries.filter((entry) => hasActiveTask(services, entry));
  const waiting = entries.filter((entry) => isPending(entry) && !active.includes(entry));
  const order = [...active, ...waiting.filter(({ step }) => step !== 'check'), ...waiting];
  const isNext = (entry: Entry) =>
    entry.action === 'revert' || order.find(({ source }) => source === entry.source) === entry;
  return waiting.filter(isNext).map((entry) => {
    const isNew = entry.state === 'queued' && entry.attempts === 0;
    const elapsedMs = isNew
      ? undefined
      : Math.abs(Date.now() - 1000 * (lastTask(services, entry)?.endtime ?? 0));
    return { id: entry.id, entry, attempts: { count: entry.attempts, elapsedMs } };
  });
}

/** A task that was aborted by a shutdown of the node has ended before this daemon started. */
const wasStoppedByUser = ({ status, endtime = 0 }: TaskRow): boolean =>
  status === interrupted.text && endtime * 1000 >= performance.timeOrigin;

export function queuedImports(services: BackupServices): Resumable<PendingEntry> {
  const { paths, tasks, settings } = services;
  const unlessStopped =
    (act: (entry: Entry) => Promise<void>) =>
    ({ entry }: PendingEntry) => {
      const last = lastTask(services, entry);
      const isStopped = (entry.state === 'running' || entry.attempts > 0) && last && wasStoppedByUser(last);
      return isStopped ? writeEntry(paths, { ...entry, state: 'paused' }) : act(entry);
    };
  const resume = unlessStopped(async (entry) => {
    const upid = await tasks.start(importRun, { node: settings.node, id: entry.id }, entry.user);
    await writeEntry(paths, { ...entry, upid, attempts: entry.attempts + 1 });
  });
  const giveUp = unlessStopped(async (entry) => {
    const problem = lastTask(services, entry)?.status;
    await writeEntry(paths, { ...withTexts({ problem }), ...entry, state: 'failed' });
    await pauseFollowers(paths, entry);
  });
  return {
    name: 'the import queue',
    pending: () => nextEntries(services),
    resume,
    limit: { maxAttempts, giveUp },
    backoff: { firstMs: 3000, maxMs: 300_000 },
    withLock: (round) => withQueueLock(services, round),
  };
}

/** Runs a round now, for a request that has changed the queue. */
export async function startDueImports(services: BackupServices): Promise<void> {
  if (!isInDryRun()) await new Supervisor(queuedImports(services)).round();
}
