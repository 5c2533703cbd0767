/** Update jobs: `update` sections in jobs.cfg. One node performs each run for the whole cluster. */
import { updateJobRun } from '@ryokan/api/methods/guests/update-jobs.ts';
import { selectionIn, selectionOf, vmidsIn } from '../backup/core/job-selection.ts';
import type { BackupServices } from '../backup/core/services.ts';
import { type Section, sectionValue } from '../config-store/documents/section-document.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { snapshotGuests } from '../snapshot-jobs/jobs.ts';
import { completeRecords, type Run, recordIfPresent, startTrackedRun } from '../tasks/jobs/history.ts';
import type { JobType } from '../tasks/jobs/job-scheduler.ts';
import { jobs } from '../tasks/jobs/jobs.ts';

export const updateJobSection = 'update';

/** Listed guests keep their order, so that the first one tries each update. */
export function vmidsOfUpdateJob(store: ConfigStore, job: Section): number[] {
  const selection = selectionIn(job);
  const listed = [...vmidsIn(selection.vmid)];
  return snapshotGuests(store)
    .filter(selectionOf(selection))
    .map(({ vmid }) => vmid)
    .sort((a, b) => listed.indexOf(a) - listed.indexOf(b));
}

export function updateOptionsOf(job: Section): { reboot: boolean; wait?: number; timeout?: number } {
  const [wait, timeout] = ['wait', 'timeout'].map((key) => Number(sectionValue(job, key)));
  return { reboot: sectionValue(job, 'reboot') === '1', ...(wait && { wait }), ...(timeout && { timeout }) };
}

export const updateRunAt = ({ store, settings }: BackupServices, job: Section, timeMs: number): Run => ({
  time: Math.floor(timeMs / 1000),
  guests: { [settings.node]: vmidsOfUpdateJob(store, job).length },
});

/** A missed run is not made up, because an update may interrupt a service. */
export const updateJobType = (services: BackupServices): JobType => ({
  type: updateJobSection,
  start: (job, timeMs = Date.now()) =>
    startTrackedRun(services, job, updateRunAt(services, job, timeMs), () =>
      services.tasks.start(updateJobRun, { id: job.id }, 'root@pam'),
    ),
  missed: (job, dueMs) =>
    recordIfPresent(services, job, { ...updateRunAt(services, job, dueMs), status: 'missed' }),
  recover: () => completeRecords(services, jobs(services.store, updateJobSection)),
});
