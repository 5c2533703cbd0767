/** API methods for scheduled realm sync jobs and for evaluating a schedule. */
import { defineMethod } from '../../method.ts';
// Registers the calendar event format used by schedules.
import '../../schema/calendar-event.ts';
import { RealmId, realmSyncPermission, syncFields } from '../../schema/realm-options.ts';
import { Bit, Enum, Format, Null, Subdirs, Type } from '../../schema/types.ts';

const Optional = Type.Optional;
const audits = { perm: '/', privs: ['Sys.Audit'] } as const;

const jobId = () => Format('pve-configid', { maxLength: 64, description: 'Job ID.' });
const schedule = () =>
  Format('pve-calendar-event', {
    maxLength: 128,
    description: 'Schedule as a calendar event, for example daily, mon..fri 22:00 or */15.',
  });
const settings = {
  enabled: Optional(Type.Boolean({ default: true, description: 'Whether the job runs on its schedule.' })),
  comment: Optional(Type.String({ maxLength: 512, description: 'Comment.' })),
  ...syncFields,
};

const Job = {
  id: Type.String(),
  type: Optional(Type.String()),
  enabled: Bit(),
  schedule: Type.String(),
  realm: Type.String(),
  scope: Optional(Enum(['users', 'groups', 'both'])),
  'enable-new': Optional(Bit()),
  'remove-vanished': Optional(Type.String()),
  comment: Optional(Type.String()),
  'last-run': Optional(Type.Integer({ description: 'Seconds since the epoch.' })),
  'next-run': Optional(Type.Integer({ description: 'Seconds since the epoch.' })),
};

export const jobsIndex = defineMethod({
  id: 'jobs.index',
  verb: 'GET',
  path: '/cluster/jobs',
  description: 'Lists the types of jobs.',
  params: Type.Object({}),
  returns: Subdirs(),
  permission: { user: 'all' },
});

export const realmSyncJobs = defineMethod({
  id: 'jobs.realmSyncList',
  verb: 'GET',
  path: '/cluster/jobs/realm-sync',
  description: 'Realm sync jobs with their last and next run.',
  params: Type.Object({}),
  returns: Type.Array(Type.Object(Job)),
  permission: audits,
});

export const realmSyncJob = defineMethod({
  id: 'jobs.realmSyncRead',
  verb: 'GET',
  path: '/cluster/jobs/realm-sync/{id}',
  description: 'Configuration of a realm sync job.',
  params: Type.Object({ id: jobId() }),
  returns: Type.Object(Job),
  permission: audits,
});

export const realmSyncJobCreate = defineMethod({
  id: 'jobs.realmSyncCreate',
  verb: 'POST',
  dryRun: 'documents',
  path: '/cluster/jobs/realm-sync/{id}',
  description: 'Creates a realm sync job. Options without a value use the sync options of the realm.',
  params: Type.Object({
    id: jobId(),
    schedule: schedule(),
    realm: RealmId(),
    ...settings,
  }),
  returns: Null(),
  permission: realmSyncPermission,
});

export const realmSyncJobUpdate = defineMethod({
  id: 'jobs.realmSyncUpdate',
  verb: 'PUT',
  dryRun: 'documents',
  path: '/cluster/jobs/realm-sync/{id}',
  description: 'Changes a realm sync job. Requires the same privileges as syncing its realm.',
  params: Type.Object({
    id: jobId(),
    schedule: schedule(),
    ...settings,
    delete: Optional(
      Format('pve-configid-list', {
        maxLength: 4096,
        description: 'Comma-separated options to reset to their defaults.',
      }),
    ),
  }),
  returns: Null(),
  permission: { user: 'all' },
});

export const realmSyncJobDelete = defineMethod({
  id: 'jobs.realmSyncDelete',
  verb: 'DELETE',
  dryRun: 'documents',
  path: '/cluster/jobs/realm-sync/{id}',
  description: 'Removes a realm sync job.',
  params: Type.Object({ id: jobId() }),
  returns: Null(),
  permission: { perm: '/', privs: ['Sys.Modify'] },
});

export const scheduleAnalyze = defineMethod({
  id: 'jobs.scheduleAnalyze',
  verb: 'GET',
  path: '/cluster/jobs/schedule-analyze',
  description: 'Returns the next run times of a schedule.',
  params: Type.Object({
    schedule: schedule(),
    starttime: Optional(
      Type.Integer({ description: 'Start of the calculation in seconds since the epoch. Default: now.' }),
    ),
    iterations: Optional(
      Type.Integer({ minimum: 1, maximum: 100, default: 10, description: 'Number of run times to return.' }),
    ),
  }),
  returns: Type.Array(
    Type.Object({
      timestamp: Type.Integer({ description: 'Seconds since the epoch.' }),
      utc: Type.String({ description: 'The same time as text, in UTC.' }),
      timezone: Optional(
        Type.String({ description: 'Time zone of the node, in which schedules apply (extension).' }),
      ),
    }),
  ),
  permission: { user: 'all' },
});
