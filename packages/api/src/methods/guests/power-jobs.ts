/** API methods for jobs that start or shut down guests on a schedule. */
import { defineMethod } from '../../method.ts';
import { Bit, Enum, Format, Null, Type } from '../../schema/types.ts';
import { id, jobChange, jobFields, jobSettings } from './guest-job.ts';

const Optional = Type.Optional;
const base = '/cluster/jobs/power';
/** The required privileges depend on the job's guests. */
const common = { permission: { user: 'all' }, extension: true } as const;

const action = Enum(['start', 'shutdown'], { description: 'What the job does with its guests.' });
const settings = {
  ...jobSettings,
  class: Optional(Format('pve-poolid', { description: 'Select the guests of this class.' })),
  timeout: Optional(
    Type.Integer({
      minimum: 1,
      maximum: 3600,
      default: 180,
      description: "Seconds for the shutdown of each guest without a 'down' value in its option 'startup'.",
    }),
  ),
  'force-stop': Optional(
    Type.Boolean({
      default: false,
      description: 'Power off the guests that do not shut down in time. Required for guests under HA.',
    }),
  ),
};

const Job = Type.Object({
  ...jobFields,
  action: Optional(Type.String()),
  class: Optional(Type.String()),
  timeout: Optional(Type.Integer()),
  'force-stop': Bit(),
  owner: Optional(Type.String({ description: 'The user or API token that saved the job last.' })),
  editable: Bit('The caller may change, run and remove the job.'),
});

export const powerJobs = defineMethod({
  ...common,
  id: 'powerJob.list',
  verb: 'GET',
  path: base,
  description:
    'Jobs that start or shut down guests, with their last 10 runs. Without Sys.Audit on /, only those of the classes that the caller manages.',
  params: Type.Object({}),
  returns: Type.Array(Job),
  cli: {
    command: 'ryokan power-job list',
    columns: ['id', 'enabled', 'action', 'schedule', 'owner', 'status', 'next-run'],
  },
});

export const powerJob = defineMethod({
  ...common,
  id: 'powerJob.get',
  verb: 'GET',
  path: `${base}/{id}`,
  description: 'Configuration and last 10 runs of a power job.',
  params: Type.Object({ id }),
  returns: Job,
  cli: { command: 'ryokan power-job show', args: ['id'] },
});

export const powerJobCreate = defineMethod({
  ...common,
  id: 'powerJob.create',
  verb: 'POST',
  dryRun: 'documents',
  path: base,
  description:
    'Creates a job that starts or shuts down guests with the permissions of the caller. Requires Sys.Modify on / or the management of the class, and VM.PowerMgmt on the guests.',
  params: Type.Object({ id, action, ...settings }),
  returns: Null(),
  cli: { command: 'ryokan power-job add', args: ['id'] },
});

export const powerJobUpdate = defineMethod({
  ...common,
  id: 'powerJob.update',
  verb: 'PUT',
  dryRun: 'documents',
  path: `${base}/{id}`,
  description: 'Changes a power job, which then runs with the permissions of the caller.',
  params: Type.Object({
    id,
    action: Optional(action),
    ...settings,
    ...jobChange,
  }),
  returns: Null(),
  cli: { command: 'ryokan power-job set', args: ['id'] },
});

export const powerJobDelete = defineMethod({
  ...common,
  id: 'powerJob.delete',
  verb: 'DELETE',
  dryRun: 'documents',
  path: `${base}/{id}`,
  description: 'Removes a power job.',
  params: Type.Object({ id }),
  returns: Null(),
  cli: { command: 'ryokan power-job remove', args: ['id'] },
});

export const powerJobRun = defineMethod({
  ...common,
  id: 'powerJob.run',
  verb: 'POST',
  path: `${base}/{id}/run`,
  description: 'Runs a power job now, with the permissions of the caller.',
  params: Type.Object({ id }),
  returns: Type.String(),
  task: { type: 'powerjob', id: 'id' },
  cli: { command: 'ryokan power-job run', args: ['id'] },
});
