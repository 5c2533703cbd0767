import { digestMismatch } from '@ryokan/api/errors.ts';
import { backupJobs, backupJobUpdate } from '@ryokan/api/methods/backup/backup-jobs.ts';
import { requestOf, sendRequests } from '../../../api/request.ts';
import type { Guest } from '../../../api/rows.ts';
import { api } from '../../../api/session.ts';
import type { BackupJob } from './guest-selection.ts';
import { changeToInclude } from './guest-selection.ts';

export function requestToAdd(job: BackupJob | undefined, guests: readonly Guest[]) {
  const change = job && changeToInclude(job, ...guests);
  return change && requestOf(backupJobUpdate, { id: job.id, ...change });
}

/** Reads the job again, because the update replaces its list of guests, which another user may have changed. */
export async function addToJob(id: string, guests: readonly Guest[]): Promise<void> {
  const current = (await api.call(backupJobs, {})).find((job) => job.id === id);
  const request = requestToAdd(current, guests);
  if (!request) throw digestMismatch();
  await sendRequests(request);
}
