/** Runs a queue entry as a task, and records how the run has ended. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg, withTexts } from '@ryokan/api/text.ts';
import type { DataPaths } from '../../host/paths.ts';
import { cutOver } from './cutover.ts';
import { makeFirstCopy } from './first-copy.ts';
import { Job, type JobEnvironment } from './job.ts';
import { makesFirstCopy } from './kept-copy.ts';
import { type Entry, isPending, listEntries, updateEntry, withQueueLock, writeEntry } from './queue.ts';
import { rehearse } from './rehearsal.ts';
import { revert } from './revert.ts';

const actions = { precopy: makeFirstCopy, rehearsal: rehearse, cutover: cutOver, revert };

export function assertPending(entry: Entry): void {
  if (!isPending(entry))
    throw new RyokanError(
      'state',
      msg`[assistant.notPending] the import of '${entry.name}' is neither queued nor running`,
    );
}

export function runEntry(environment: JobEnvironment, id: string): Promise<void> {
  const { services, task } = environment;
  /** A pause or revert that was requested during the run takes precedence. */
  const finish = (outcome: (entry: Entry) => Partial<Entry>) =>
    updateEntry(services, id, (entry) => (entry.state === 'running' ? outcome(entry) : {}));
  return services.locks.with(`import-${id}`, async () => {
    const entry = await updateEntry(services, id, (stored) => {
      assertPending(stored);
      return { state: 'running', upid: task.upid, problem: undefined, texts: undefined };
    });
    try {
      await environment.connect(entry.source, task.signal, async (source) => {
        const job = new Job(environment, source, entry);
        await job.releaseView();
        try {
          await actions[entry.action](job);
          await job.releaseView();
        } catch (error) {
          await job.releaseAfterFailure();
          throw error;
        } finally {
          await job.settled();
        }
      });
    } catch (error) {
      // Only the scheduler can tell whether the user or a shutdown of the node has aborted the task.
      if (task.signal.aborted) throw error;
      const ended = await finish((stored) => ({
        state: isRetried(stored, error) ? 'retrying' : 'failed',
        ...withTexts({ problem: textOf(error) }),
      }));
      if (ended.state === 'failed')
        await withQueueLock(services, () => pauseFollowers(services.paths, ended));
      throw error;
    }
    await finish(({ size }) => ({ state: 'done', copied: size }));
  });
}

/** An action that has not begun is not retried, because it would shut down a guest at an unexpected time. */
const isRetried = ({ step }: Entry, error: unknown): boolean =>
  step !== 'check' && error instanceof RyokanError && error.code === 'unavailable';

/**
 * The same cause would leave one guest after the other shut down, or lock the account after a wrong password. A
 * rehearsal or first copy that has passed its checks holds up only its own guest. The caller must hold the queue lock.
 */
export async function pauseFollowers(paths: DataPaths, failed: Entry): Promise<void> {
  const affectsAll = !makesFirstCopy(failed) || failed.step === 'check';
  const problem = msg`[assistant.pausedAfter] Paused because the import of '${failed.name}' has failed.`;
  for (const entry of listEntries(paths)) {
    const follows = entry.source === failed.source && entry.state === 'queued' && entry.action !== 'revert';
    if (follows && (affectsAll || entry.guest === failed.guest))
      await writeEntry(paths, { ...entry, state: 'paused', ...withTexts({ problem }) });
  }
}
