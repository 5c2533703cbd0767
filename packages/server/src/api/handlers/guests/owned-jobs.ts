/** Handlers for power jobs and update jobs. */
import { msg } from '@ryokan/api/text.ts';
import type { Caller } from '../../../access/caller.ts';
import { type Section, sectionValue } from '../../../config-store/documents/section-document.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { UpdateRun } from '../../../guest-updates/run.ts';
import type { Services } from '../../../node/services.ts';
import { createOwnedJob, updateOwnedJob } from '../../../owned-jobs/changes.ts';
import {
  authorizeJob,
  lostVmids,
  mayChangeJob,
  maySeeJob,
  selectedGuests,
} from '../../../owned-jobs/jobs.ts';
import { flagOf, type JobKind, jobKinds, powerKind, secondsOf } from '../../../owned-jobs/kinds.ts';
import { runPowerJob } from '../../../owned-jobs/power.ts';
import { runAt } from '../../../owned-jobs/schedule.ts';
import { jobOverview, trackRun } from '../../../tasks/jobs/history.ts';
import { jobs, removeJob, requireJob } from '../../../tasks/jobs/jobs.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import type { HandlerTable } from '../../handler-table.ts';
import { actWithHa } from './bulk-action.ts';
import { callOf } from './launch.ts';

/** Only an administrator learns that a job does not exist. */
function authorizedJob(store: ConfigStore, caller: Caller, kind: JobKind, id: string): Section {
  if (!jobs(store, kind.type).some((job) => job.id === id)) caller.authorize('/', ['Sys.Modify']);
  return authorizeJob(caller, kind, requireJob(store, kind.type, id));
}

function runJob(services: Services, kind: JobKind, job: Section, task: TaskContext): Promise<void> {
  for (const vmid of lostVmids(services.store, job))
    task.warn(
      msg`[power.guestLost] Guest ${vmid} was skipped, because the guest that the job was saved with no longer has this VMID. Select the guests of the job again`,
    );
  if (kind === powerKind)
    return runPowerJob(services, job, task, (vmids, action) => actWithHa(services, vmids, action, task));
  const request = {
    ...secondsOf(job),
    reboot: flagOf(job, 'reboot') === 1,
    vmids: selectedGuests(services.store, job).map(({ vmid }) => vmid),
    isListed: sectionValue(job, 'vmid') !== undefined,
    jobId: job.id,
  };
  const run = new UpdateRun(services, request, task);
  return flagOf(job, 'check-only') ? run.check() : run.update();
}

export function ownedJobTaskHandlers(table: HandlerTable, services: Services): void {
  const { store } = services;
  for (const kind of jobKinds)
    table.onTask(kind.run, {
      check: ({ id }, call) => void authorizedJob(store, call, kind, id),
      plan: ({ id }) => void skipInDryRun(`runs the ${kind.type} job '${id}'`),
      // The scheduler skips `check`, and the owner may have lost a permission since she saved the job.
      run: ({ id }, task) =>
        runJob(services, kind, authorizedJob(store, callOf(services, task), kind, id), task),
      async buildResponse(upid, { id }) {
        const job = requireJob(store, kind.type, id);
        await trackRun(services, job, runAt(services, job, Date.now()), upid);
        return upid;
      },
    });
}

const textOptions = 'action schedule class vmid pool tags exclude node owner comment'.split(' ');

export function ownedJobHandlers(table: HandlerTable, { store, settings, peers }: DaemonServices): void {
  for (const kind of jobKinds) {
    const visibleJobs = (caller: Caller) => jobs(store, kind.type).filter((job) => maySeeJob(caller, job));
    const format = (caller: Caller, job: Section) => ({
      ...Object.fromEntries(job.lines.filter(([key]) => textOptions.includes(key))),
      ...jobOverview(store, job, (node) => node === settings.node || peers.isOnline(node)),
      ...secondsOf(job),
      ...kind.flags(job),
      all: flagOf(job, 'all'),
      editable: mayChangeJob(caller, kind, job) ? (1 as const) : (0 as const),
    });
    table.on(kind.list, (_params, call) => visibleJobs(call).map((job) => format(call, job)));
    table.on(kind.get, ({ id }, call) =>
      format(call, visibleJobs(call).find((job) => job.id === id) ?? authorizedJob(store, call, kind, id)),
    );
    table.on(kind.create, async (params, call) => {
      await createOwnedJob(store, call, kind, params);
      return null;
    });
    table.on(kind.update, async (params, call) => {
      authorizedJob(store, call, kind, params.id);
      await updateOwnedJob(store, call, kind, params);
      return null;
    });
    table.on(kind.remove, async ({ id }, call) => {
      await removeJob(store, kind.type, authorizedJob(store, call, kind, id).id, call.user);
      return null;
    });
  }
}
