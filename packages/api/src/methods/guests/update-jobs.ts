/** API methods for jobs that update guests on a schedule. */
import { defineMethod } from '../../method.ts';
import { Bit, Null, Type } from '../../schema/types.ts';
import { id, jobChange, jobFields, jobSettings } from './guest-job.ts';
import { updateOptions } from './guest-updates.ts';

const Optional = Type.Optional;
const base = '/cluster/jobs/update';
const audits = { permission: { perm: '/', privs: ['Sys.Audit'] }, extension: true } as const;
const modifies = { permission: { perm: '/', privs: ['Sys.Modify'] }, extension: true } as const;

const settings = {
  ...jobSettings,
  'check-only': Optional(
    Type.Boolean({ default: false, description: 'Only find the pending updates, and install nothing.' }),
  ),
  ...updateOptions,
};

const Job = Type.Object({
  ...jobFields,
  'check-only': Bit(),
  reboot: Bit(),
  wait: Optional(Type.Integer()),
  timeout: Optional(Type.Integer()),
});

export const updateJobs = defineMethod({
  ...audits,
  id: 'updateJob.list',
  verb: 'GET',
  path: base,
  description:
    'Update jobs with their last 10 runs. Omits jobs that name guests which the caller may not see.',
  params: Type.Object({}),
  returns: Type.Array(Job),
  cli: {
    command: 'ryokan update-job list',
    columns: ['id', 'enabled', 'schedule', 'check-only', 'reboot', 'status', 'next-run'],
  },
});

export const updateJob = defineMethod({
  ...audits,
  id: 'updateJob.get',
  verb: 'GET',
  path: `${base}/{id}`,
  description: 'Configuration and last 10 runs of an update job.',
  params: Type.Object({ id }),
  returns: Job,
  cli: { command: 'ryokan update-job show', args: ['id'] },
});

export const updateJobCreate = defineMethod({
  ...modifies,
  id: 'updateJob.create',
  verb: 'POST',
  dryRun: 'documents',
  path: base,
  description:
    'Creates a job that updates guests. Also requires the permission to run commands in every guest that the job can select.',
  params: Type.Object({ id, ...settings }),
  returns: Null(),
  cli: { command: 'ryokan update-job add', args: ['id'] },
});

export const updateJobUpdate = defineMethod({
  ...modifies,
  id: 'updateJob.update',
  verb: 'PUT',
  dryRun: 'documents',
  path: `${base}/{id}`,
  description: 'Changes an update job.',
  params: Type.Object({ id, ...settings, ...jobChange }),
  returns: Null(),
  cli: { command: 'ryokan update-job set', args: ['id'] },
});

export const updateJobDelete = defineMethod({
  ...modifies,
  id: 'updateJob.delete',
  verb: 'DELETE',
  dryRun: 'documents',
  path: `${base}/{id}`,
  description: 'Removes an update job.',
  params: Type.Object({ id }),
  returns: Null(),
  cli: { command: 'ryokan update-job remove', args: ['id'] },
});

export const updateJobRun = defineMethod({
  ...modifies,
  id: 'updateJob.run',
  verb: 'POST',
  path: `${base}/{id}/run`,
  description: 'Runs an update job now, with the permissions of the caller.',
  params: Type.Object({ id }),
  returns: Type.String(),
  task: { type: 'updatejob', id: 'id' },
  cli: { command: 'ryokan update-job run', args: ['id'] },
});
