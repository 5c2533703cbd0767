/** API methods for jobs that update guests on a schedule. */
import { defineMethod } from '../../method.ts';
import { Bit, Type } from '../../schema/types.ts';
import { id, jobChange } from './guest-job.ts';
import { updateOptions } from './guest-updates.ts';
import { ownedJobFields, ownedJobParts, ownedJobSettings } from './owned-job.ts';

const Optional = Type.Optional;

const settings = {
  ...ownedJobSettings,
  'check-only': Optional(
    Type.Boolean({ default: false, description: 'Only find the pending updates, and install nothing.' }),
  ),
  ...updateOptions,
};

const Job = Type.Object({
  ...ownedJobFields,
  'check-only': Optional(Bit()),
  reboot: Optional(Bit()),
  wait: Optional(Type.Integer()),
});
const parts = ownedJobParts('update', 'the permission to run commands in the guests', [
  'vmid',
  'check-only',
  'reboot',
]);

export const updateJobs = defineMethod({ ...parts.list, returns: Type.Array(Job) });
export const updateJob = defineMethod({ ...parts.get, returns: Job });
export const updateJobCreate = defineMethod({ ...parts.create, params: Type.Object({ id, ...settings }) });
export const updateJobUpdate = defineMethod({
  ...parts.update,
  params: Type.Object({ id, ...settings, ...jobChange }),
});
export const updateJobDelete = defineMethod(parts.remove);
export const updateJobRun = defineMethod(parts.run);
