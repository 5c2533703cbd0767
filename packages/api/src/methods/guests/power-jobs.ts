/** API methods for jobs that start or shut down guests on a schedule. */
import { defineMethod } from '../../method.ts';
import { Bit, Enum, Type } from '../../schema/types.ts';
import { id, jobChange } from './guest-job.ts';
import { ownedJobFields, ownedJobParts, ownedJobSettings } from './owned-job.ts';

const Optional = Type.Optional;

const action = Enum(['start', 'shutdown'], { description: 'What the job does with its guests.' });
const settings = {
  ...ownedJobSettings,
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
  ...ownedJobFields,
  action: Optional(Type.String()),
  'force-stop': Optional(Bit()),
});
const parts = ownedJobParts('power', 'VM.PowerMgmt on the guests', ['action']);

export const powerJobs = defineMethod({ ...parts.list, returns: Type.Array(Job) });
export const powerJob = defineMethod({ ...parts.get, returns: Job });
export const powerJobCreate = defineMethod({
  ...parts.create,
  params: Type.Object({ id, action, ...settings }),
});
export const powerJobUpdate = defineMethod({
  ...parts.update,
  params: Type.Object({ id, action: Optional(action), ...settings, ...jobChange }),
});
export const powerJobDelete = defineMethod(parts.remove);
export const powerJobRun = defineMethod(parts.run);
