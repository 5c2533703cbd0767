/** Removes what a self-test has left behind because its task was killed, or a node or storage was unavailable. */

import type { Services } from '../../node/services.ts';
import { type Resumable, resumeIntervalMs } from '../../tasks/resume.ts';
import { SelftestClient } from './client.ts';
import { Journal, journalFile, journalIds } from './journal.ts';
import { isTaskActive } from './report.ts';

export function selftestLeftovers(services: Services): Resumable {
  const { paths } = services;
  const isBusy = (id: string) => {
    try {
      const record = journalFile.read({ paths, id });
      return !record || isTaskActive(services, record.upid);
    } catch {
      // `resume` reports the damaged journal, which must not hold up the others.
      return false;
    }
  };
  return {
    name: 'the cleanup after a self-test',
    // Each failed attempt can add a failed task to the list.
    backoff: { firstMs: resumeIntervalMs / 2, maxMs: 3_600_000 },
    // The last request of the task may still be on its way.
    waitsFirst: true,
    pending: () => journalIds(paths).map((id) => ({ id, isBusy: isBusy(id) })),
    async resume({ id }, signal) {
      const record = journalFile.read({ paths, id });
      if (record)
        await new Journal(services, id, record.upid, record.entries).remove(
          new SelftestClient(services, signal),
        );
    },
  };
}
