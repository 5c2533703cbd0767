/** Handlers for the jobs that start and shut down guests. */
import type { ResultOf } from '@ryokan/api/method.ts';
import {
  powerJob,
  powerJobCreate,
  powerJobDelete,
  powerJobRun,
  powerJobs,
  powerJobUpdate,
} from '@ryokan/api/methods/guests/power-jobs.ts';
import type { Caller } from '../../../access/caller.ts';
import { type Section, sectionValue } from '../../../config-store/documents/section-document.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import type { Services } from '../../../node/services.ts';
import { createPowerJob, updatePowerJob } from '../../../power-jobs/changes.ts';
import {
  authorizePowerJob,
  mayChangePowerJob,
  maySeePowerJob,
  powerJobSection as type,
} from '../../../power-jobs/jobs.ts';
import { runPowerJob } from '../../../power-jobs/run.ts';
import { powerRunAt } from '../../../power-jobs/schedule.ts';
import { jobOverview, trackRun } from '../../../tasks/jobs/history.ts';
import { jobs, removeJob, requireJob } from '../../../tasks/jobs/jobs.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import type { HandlerTable } from '../../handler-table.ts';
import { actWithHa } from './bulk-action.ts';
import { callOf } from './launch.ts';

/** Only an administrator learns that a job does not exist. */
function authorizedJob(store: ConfigStore, caller: Caller, id: string): Section {
  if (!jobs(store, type).some((job) => job.id === id)) caller.authorize('/', ['Sys.Modify']);
  return authorizePowerJob(caller, requireJob(store, type, id));
}

export function powerJobTaskHandlers(table: HandlerTable, services: Services): void {
  const { store } = services;
  table.onTask(powerJobRun, {
    check: ({ id }, call) => void authorizedJob(store, call, id),
    // The scheduler skips `check`, and the owner may have lost a permission since she saved the job.
    run: ({ id }, task) =>
      runPowerJob(services, authorizedJob(store, callOf(services, task), id), task, (vmids, action) =>
        actWithHa(services, vmids, action, task),
      ),
    async buildResponse(upid, { id }) {
      const job = requireJob(store, type, id);
      await trackRun(services, job, powerRunAt(services, job, Date.now()), upid);
      return upid;
    },
  });
}

export function powerJobHandlers(table: HandlerTable, services: DaemonServices): void {
  const { store } = services;
  const visibleJobs = (caller: Caller) => jobs(store, type).filter((job) => maySeePowerJob(caller, job));
  table.on(powerJobs, (_params, call) => visibleJobs(call).map((job) => formatJob(services, call, job)));
  table.on(powerJob, ({ id }, call) => {
    const job = visibleJobs(call).find((candidate) => candidate.id === id);
    return formatJob(services, call, job ?? authorizedJob(store, call, id));
  });
  table.on(powerJobCreate, async (params, call) => {
    await createPowerJob(store, call, params);
    return null;
  });
  table.on(powerJobUpdate, async (params, call) => {
    authorizedJob(store, call, params.id);
    await updatePowerJob(store, call, params);
    return null;
  });
  table.on(powerJobDelete, async ({ id }, call) => {
    await removeJob(store, type, authorizedJob(store, call, id).id, call.user);
    return null;
  });
}

const textOptions = 'action schedule class vmid pool tags exclude node owner comment'.split(' ');

function formatJob(
  { store, settings, peers }: DaemonServices,
  caller: Caller,
  job: Section,
): ResultOf<typeof powerJob> {
  const timeout = Number(sectionValue(job, 'timeout'));
  return {
    ...Object.fromEntries(job.lines.filter(([key]) => textOptions.includes(key))),
    ...jobOverview(store, job, (node) => node === settings.node || peers.isOnline(node)),
    ...(Number.isInteger(timeout) ? { timeout } : {}),
    all: sectionValue(job, 'all') === '1' ? 1 : 0,
    'force-stop': sectionValue(job, 'force-stop') === '1' ? 1 : 0,
    editable: mayChangePowerJob(caller, job) ? 1 : 0,
  };
}
