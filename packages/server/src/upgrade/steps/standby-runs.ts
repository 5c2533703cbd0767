/** Moves the last run of each standby job from a document of its own into the job history. */
import { catalog } from '../../config-store/catalog/catalog.ts';
import { standbyJobsOf } from '../../standby/job.ts';
import { lastUpdate, recordUpdate, type UpdateRecord } from '../../standby/runs.ts';
import type { UpgradeStep } from '../step.ts';

const lastRuns = catalog.standbyRun.as<Partial<UpdateRecord>>();

export const standbyRuns: UpgradeStep = {
  name: 'standby-runs',
  changes: 'documents',
  async run(services) {
    const { store, settings } = services;
    // The node of another job may not be upgraded yet, and would continue to write the document.
    for (const job of standbyJobsOf(store).filter(({ node }) => node === settings.node)) {
      const document = store.get(lastRuns.path(job.id));
      if (!document) continue;
      const { time, status = 'ok', ...rest } = lastRuns.inspect(document.text).value ?? {};
      if (time !== undefined) {
        const isMissing = () => (lastUpdate(store, job)?.time ?? 0) < time;
        if (isMissing()) await recordUpdate(services, job, { ...rest, time, status });
        if (isMissing()) return 'later';
      }
      await store.commit([], [{ path: document.path, text: null }], { author: 'upgrade' });
    }
  },
};
