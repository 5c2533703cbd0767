/** Gives a new installation its backup job. Existing data gets none, so a job that the user has deleted never returns. */
import { firstJob } from '../../backup/core/default-job.ts';
import { claimRun, createJob, jobs } from '../../tasks/jobs/jobs.ts';
import type { UpgradeStep } from '../step.ts';

export const defaultBackupJob: UpgradeStep = {
  name: 'default-backup-job',
  changes: 'documents',
  async run({ store, settings }, { isNewInstallation }) {
    if (!isNewInstallation) return;
    const job = firstJob(Date.now());
    if (!jobs(store).some(({ id }) => id === job.id)) await createJob(store, job, 'installation');
    // A run that the node misses is only made up if an earlier one is on record.
    await claimRun(store, job, Date.now(), settings.node);
  },
};
