/** Handlers for the jobs that update guests. */
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import type { ResultOf } from '@ryokan/api/method.ts';
import { execPrivileges } from '@ryokan/api/methods/guests/guest-exec.ts';
import {
  updateJob,
  updateJobCreate,
  updateJobDelete,
  updateJobRun,
  updateJobs,
  updateJobUpdate,
} from '@ryokan/api/methods/guests/update-jobs.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import { createGuestJob, updateGuestJob } from '../../../backup/take/job-changes.ts';
import { everyNodeHas } from '../../../cluster/features.ts';
import { type Section, sectionValue } from '../../../config-store/documents/section-document.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import {
  updateJobSection as type,
  updateOptionsOf,
  updateRunAt,
  vmidsOfUpdateJob,
} from '../../../guest-updates/jobs.ts';
import { UpdateRun } from '../../../guest-updates/run.ts';
import type { Services } from '../../../node/services.ts';
import { jobOverview, trackRun } from '../../../tasks/jobs/history.ts';
import { claimRun, removeJob, requireJob } from '../../../tasks/jobs/jobs.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import type { HandlerTable } from '../../handler-table.ts';
import { GuestJobAccess } from '../../policy/guest-jobs.ts';

const accessOf = ({ store }: Services) =>
  new GuestJobAccess(store, type, [...new Set([...execPrivileges.lxc, ...execPrivileges.qemu])]);

export function updateJobTaskHandlers(table: HandlerTable, services: Services): void {
  const { store } = services;
  table.onTask(updateJobRun, {
    check: ({ id }, call) => void accessOf(services).requireAuthorized(call, id),
    plan: ({ id }) => void skipInDryRun(`runs the update job '${id}'`),
    run({ id }, task) {
      const job = requireJob(store, type, id);
      const isListed = sectionValue(job, 'vmid') !== undefined;
      const request = { ...updateOptionsOf(job), vmids: vmidsOfUpdateJob(store, job), isListed, jobId: id };
      const run = new UpdateRun(services, request, task);
      return sectionValue(job, 'check-only') === '1' ? run.check() : run.update();
    },
    async buildResponse(upid, { id }) {
      const job = requireJob(store, type, id);
      await trackRun(services, job, updateRunAt(services, job, Date.now()), upid);
      return upid;
    },
  });
}

export function updateJobHandlers(table: HandlerTable, services: DaemonServices): void {
  const { store, membership } = services;
  const access = accessOf(services);
  table.on(updateJobs, (_params, call) => access.visibleJobs(call).map((job) => formatJob(services, job)));
  table.on(updateJob, ({ id }, call) => formatJob(services, access.requireVisible(call, id)));
  table.on(updateJobCreate, async ({ id, ...settings }, call) => {
    if (membership.members && !everyNodeHas(membership.members, 'guest-updates'))
      throw new RyokanError(
        'state',
        msg`[patch.jobsTooEarly] update jobs are available only after all nodes have been upgraded`,
      );
    await createGuestJob(services, access.change(call, id), settings);
    // One node runs the job for all, so missed runs are detected from a time that all share.
    await claimRun(store, { type, id, lines: [] }, Date.now());
    return null;
  });
  table.on(updateJobUpdate, async ({ id, digest, delete: removed = '', ...settings }, call) => {
    const unknown = splitList(removed).find((key) => !Object.hasOwn(updateJobCreate.params.properties, key));
    if (unknown !== undefined)
      throw new ParameterError({
        delete: msg`[patch.unknownOption] an update job has no option '${unknown}'`,
      });
    await updateGuestJob(store, access.change(call, id, digest), settings, splitList(removed));
    return null;
  });
  table.on(updateJobDelete, async ({ id }, call) => {
    await removeJob(store, type, access.requireAuthorized(call, id).id, call.user);
    return null;
  });
}

const textOptions = ['schedule', 'vmid', 'pool', 'tags', 'exclude', 'node', 'comment'];

function formatJob({ store, settings, peers }: DaemonServices, job: Section): ResultOf<typeof updateJob> {
  const flag = (key: string) => (sectionValue(job, key) === '1' ? 1 : 0);
  return {
    ...Object.fromEntries(job.lines.filter(([key]) => textOptions.includes(key))),
    ...jobOverview(store, job, (node) => node === settings.node || peers.isOnline(node)),
    ...updateOptionsOf(job),
    all: flag('all'),
    'check-only': flag('check-only'),
    reboot: flag('reboot'),
  };
}
