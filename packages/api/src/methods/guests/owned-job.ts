/** The parts that the API methods of power jobs and update jobs share. */
import { Bit, Format, Null, Type } from '../../schema/types.ts';
import { id, jobFields, jobSettings } from './guest-job.ts';

const Optional = Type.Optional;

export const ownedJobSettings = {
  ...jobSettings,
  class: Optional(Format('pve-poolid', { description: 'Select the guests of this class.' })),
};

export const ownedJobFields = {
  ...jobFields,
  class: Optional(Type.String()),
  timeout: Optional(Type.Integer()),
  owner: Optional(Type.String({ description: 'The user or API token that saved the job last.' })),
  editable: Bit('The caller may change, run and remove the job.'),
};

/** `privileges` describes what the caller needs for each guest, and `columns` are the type's own in the list. */
export function ownedJobParts<const Kind extends string>(kind: Kind, privileges: string, columns: string[]) {
  const base = `/cluster/jobs/${kind}` as const;
  const command = `ryokan ${kind}-job`;
  // The required privileges depend on the job's guests.
  const common = { permission: { user: 'all' }, extension: true } as const;
  const one = { ...common, path: `${base}/{id}`, params: Type.Object({ id }) } as const;
  const change = { dryRun: 'documents', returns: Null() } as const;
  return {
    list: {
      ...common,
      id: `${kind}Job.list`,
      verb: 'GET',
      path: base,
      description: `Lists the ${kind} jobs with their last 10 runs. Without Sys.Audit on /, only those of the classes that the caller manages.`,
      params: Type.Object({}),
      cli: {
        command: `${command} list`,
        columns: ['id', 'enabled', ...columns, 'schedule', 'owner', 'status', 'next-run'],
      },
    },
    get: {
      ...one,
      id: `${kind}Job.get`,
      verb: 'GET',
      description: `Configuration and last 10 runs of the ${kind} job.`,
      cli: { command: `${command} show`, args: ['id'] },
    },
    create: {
      ...common,
      ...change,
      id: `${kind}Job.create`,
      verb: 'POST',
      path: base,
      description: `Creates the ${kind} job, which runs with the permissions of the caller. Requires Sys.Modify on / or the management of the class, and ${privileges}.`,
      cli: { command: `${command} add`, args: ['id'] },
    },
    update: {
      ...one,
      ...change,
      id: `${kind}Job.update`,
      verb: 'PUT',
      description: `Changes the ${kind} job, which then runs with the permissions of the caller.`,
      cli: { command: `${command} set`, args: ['id'] },
    },
    remove: {
      ...one,
      ...change,
      id: `${kind}Job.delete`,
      verb: 'DELETE',
      description: `Removes the ${kind} job.`,
      cli: { command: `${command} remove`, args: ['id'] },
    },
    run: {
      ...one,
      id: `${kind}Job.run`,
      verb: 'POST',
      path: `${base}/{id}/run`,
      description: `Runs the ${kind} job now, with the permissions of the caller.`,
      returns: Type.String(),
      task: { type: `${kind}job`, id: 'id' },
      cli: { command: `${command} run`, args: ['id'] },
    },
  } as const;
}
