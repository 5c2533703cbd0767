/** The scheduled job that syncs the users and groups of a realm. */
import { accessRealmSync } from '@ryokan/api/methods/access/access-realms.ts';
import type { JobType } from '../../tasks/jobs/job-scheduler.ts';
import type { Tasks } from '../../tasks/tasks.ts';

export const realmSyncType = 'realm-sync';

/** Returns the scheduler job type that starts a realm sync when a job is due. */
export function realmSyncJobType(tasks: Tasks): JobType {
  return {
    type: realmSyncType,
    start(job) {
      const {
        realm = '',
        scope,
        'enable-new': enableNew,
        'remove-vanished': removeVanished,
      } = Object.fromEntries(job.lines);
      const params = {
        realm,
        ...(scope === undefined ? {} : { scope: scope as 'users' | 'groups' | 'both' }),
        ...(enableNew === undefined ? {} : { 'enable-new': enableNew === '1' }),
        ...(removeVanished === undefined ? {} : { 'remove-vanished': removeVanished }),
      };
      return tasks.start(accessRealmSync, params, 'root@pam');
    },
  };
}
