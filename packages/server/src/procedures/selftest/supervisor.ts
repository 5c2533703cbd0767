/** Removes what a self-test has left behind because its task was killed, or a node or storage was unavailable. */
import { every } from '../../host/every.ts';
import type { Services } from '../../node/services.ts';
import { SelftestClient } from './client.ts';
import { Journal, journalFile, journalIds } from './journal.ts';
import { isTaskActive } from './report.ts';

const intervalMs = 5000;
/** Each failed attempt can add a failed task to the list, so the pause between attempts doubles up to this limit. */
const maxPauseMs = 3_600_000;

/** Returns a function that stops the supervision. */
export function superviseSelftests(services: Services): () => Promise<void> {
  const { paths, log } = services;
  const attempts = new Map<string, { readonly at: number; readonly pauseMs: number }>();
  const cleanUp = async (id: string, signal: AbortSignal) => {
    const record = journalFile.read({ paths, id });
    if (!record || isTaskActive(services, record.upid)) return;
    const last = attempts.get(id);
    if (last && performance.now() < last.at + last.pauseMs) return;
    const pauseMs = last ? Math.min(last.pauseMs * 2, maxPauseMs) : intervalMs / 2;
    attempts.set(id, { at: performance.now(), pauseMs });
    // The first round only takes note, because the last request of the task may still be on its way.
    if (!last) return;
    await new Journal(services, id, record.upid, record.entries).remove(new SelftestClient(services, signal));
    attempts.delete(id);
  };
  const round = async (signal: AbortSignal) => {
    for (const result of await Promise.allSettled(journalIds(paths).map((id) => cleanUp(id, signal))))
      if (result.status === 'rejected') throw result.reason;
  };
  return every('the cleanup after a self-test', intervalMs, round, { log, level: 'warn' }).stop;
}
