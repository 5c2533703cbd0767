/** The differences between power jobs and update jobs, apart from the work of a run. */
import { execPrivileges } from '@ryokan/api/methods/guests/guest-exec.ts';
import * as power from '@ryokan/api/methods/guests/power-jobs.ts';
import * as update from '@ryokan/api/methods/guests/update-jobs.ts';
import { type Section, sectionValue } from '../config-store/documents/section-document.ts';

export const flagOf = (job: Section, key: string): 0 | 1 => (sectionValue(job, key) === '1' ? 1 : 0);

export function secondsOf(job: Section): { wait?: number; timeout?: number } {
  const [wait, timeout] = ['wait', 'timeout'].map((key) => Number(sectionValue(job, key)));
  return { ...(wait && { wait }), ...(timeout && { timeout }) };
}

export const powerKind = {
  type: 'power',
  feature: 'power-jobs',
  privileges: ['VM.PowerMgmt'],
  flags: (job: Section) => ({ 'force-stop': flagOf(job, 'force-stop') }),
  list: power.powerJobs,
  get: power.powerJob,
  create: power.powerJobCreate,
  update: power.powerJobUpdate,
  remove: power.powerJobDelete,
  run: power.powerJobRun,
} as const;

export const updateKind = {
  type: 'update',
  feature: 'guest-updates',
  privileges: [...new Set([...execPrivileges.lxc, ...execPrivileges.qemu])],
  flags: (job: Section) => ({ 'check-only': flagOf(job, 'check-only'), reboot: flagOf(job, 'reboot') }),
  list: update.updateJobs,
  get: update.updateJob,
  create: update.updateJobCreate,
  update: update.updateJobUpdate,
  remove: update.updateJobDelete,
  run: update.updateJobRun,
} as const;

export const jobKinds = [powerKind, updateKind] as const;
export type JobKind = (typeof jobKinds)[number];
