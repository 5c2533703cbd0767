/** Handlers for snapshot jobs and the expiry of snapshots. */

import { ParameterError } from '@ryokan/api/errors.ts';
import type { ResultOf } from '@ryokan/api/method.ts';
import { guestProtection } from '@ryokan/api/methods/guests/guest-protection.ts';
import {
  nodeSnapshotExpire,
  nodeSnapshotJobRun,
  snapshotJob,
  snapshotJobCreate,
  snapshotJobDelete,
  snapshotJobStart,
  snapshotJobs,
  snapshotJobUpdate,
  snapshotLimits,
} from '@ryokan/api/methods/guests/snapshot-jobs.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg, withTexts } from '@ryokan/api/text.ts';
import { isEmptySelection, selectionOf } from '../../../backup/core/job-selection.ts';
import { createGuestJob, updateGuestJob } from '../../../backup/take/job-changes.ts';
import { clusterClient } from '../../../cluster/rpc/cluster-client.ts';
import { type Section, sectionValue } from '../../../config-store/documents/section-document.ts';
import { reportConsequences, skipInDryRun } from '../../../config-store/dry-run.ts';
import { requireGuestOwner } from '../../../guests/core/guest-store.ts';
import type { Services } from '../../../node/services.ts';
import { expireSnapshot } from '../../../snapshot-jobs/expiry.ts';
import { protectionOf } from '../../../snapshot-jobs/guest-protection.ts';
import {
  guestsOfJob,
  listSnapshotGuests,
  retentionOf,
  surplusAfterRun,
  snapshotJobSection as type,
} from '../../../snapshot-jobs/jobs.ts';
import { snapshotLimitsOf } from '../../../snapshot-jobs/limits.ts';
import { runSnapshotJob } from '../../../snapshot-jobs/run.ts';
import { runAt, startSnapshotJob } from '../../../snapshot-jobs/schedule.ts';
import { jobOverview, trackRun } from '../../../tasks/jobs/history.ts';
import { removeJob, requireJob } from '../../../tasks/jobs/jobs.ts';
import { jobUser } from '../../../tasks/tasks.ts';
import { randomId } from '../../../util/random-id.ts';
import { deletedSnapshot } from '../../consequences/snapshots.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { GuestJobAccess } from '../../policy/guest-jobs.ts';

const accessOf = ({ store }: Services) => new GuestJobAccess(store, type, ['VM.Snapshot']);

export function snapshotJobTaskHandlers(table: HandlerTable, services: Services): void {
  const { store } = services;
  table.onTask(nodeSnapshotJobRun, {
    check: ({ id }) => void requireJob(store, type, id),
    taskUser: (params) => jobUser(params['started-by']),
    run({ id, vmid }, task) {
      const client = clusterClient(services, { signal: task.signal });
      const follow = async (node: string, moved: number) =>
        client.waitForTask(await client.send(node, nodeSnapshotJobRun, { node, id, vmid: moved }), task.warn);
      return runSnapshotJob(services, { id, vmid, follow }, task);
    },
    async buildResponse(upid, { id, time }) {
      if (time === undefined) return upid;
      const job = requireJob(store, type, id);
      await trackRun(services, job, runAt(services, job, time), upid);
      return upid;
    },
  });
  table.onTask(nodeSnapshotExpire, {
    check: ({ vmid }) => void requireGuestOwner(store, vmid),
    run: ({ vmid, snapname }, task) => expireSnapshot(services, vmid, snapname, task),
  });
}

export function snapshotJobHandlers(table: HandlerTable, services: DaemonServices): void {
  const { store } = services;
  const access = accessOf(services);
  table.on(snapshotJobs, (_params, call) => access.visibleJobs(call).map((job) => formatJob(services, job)));
  table.on(snapshotJob, ({ id }, call) => formatJob(services, access.requireVisible(call, id)));
  const visibleGuests = (call: Call) =>
    listSnapshotGuests(store, (vmid) => call.can(`/vms/${vmid}`, ['VM.Audit']), call.signal);
  table.on(snapshotLimits, async (selection, call) => {
    const guests = (await visibleGuests(call)).filter(
      selectionOf({ ...selection, all: selection.all || isEmptySelection(selection) }),
    );
    return snapshotLimitsOf(services, guests).map(({ text, ...limit }) => ({
      ...limit,
      ...withTexts({ text }),
    }));
  });
  table.on(guestProtection, async (params, call) => {
    return protectionOf(services, await visibleGuests(call), params['all-snapshots'] ?? false);
  });
  changeHandlers(table, services);
}

function changeHandlers(table: HandlerTable, services: Services): void {
  const { store } = services;
  const access = accessOf(services);
  const authorized = (id: string, call: Call) => access.requireAuthorized(call, id);
  const changeOf = (id: string, call: Call, digest?: string) => access.change(call, id, digest, retentionOf);
  table.on(snapshotJobCreate, async ({ id, ...options }, call) => {
    const settings = { ...options, uid: randomId() };
    await createGuestJob(services, changeOf(id, call), settings);
    return null;
  });
  table.on(snapshotJobUpdate, async ({ id, digest, delete: removed = '', ...settings }, call) => {
    const unknown = splitList(removed).find(
      (key) => !Object.hasOwn(snapshotJobCreate.params.properties, key),
    );
    if (unknown !== undefined)
      throw new ParameterError({
        delete: msg`[snapshot.unknownOption] a snapshot job has no option '${unknown}'`,
      });
    await updateGuestJob(store, changeOf(id, call, digest), settings, splitList(removed));
    return null;
  });
  table.on(snapshotJobDelete, async ({ id }, call) => {
    await removeJob(store, type, authorized(id, call).id, call.user);
    return null;
  });
  table.on(snapshotJobStart, ({ id }, call) => startSnapshotJob(services, authorized(id, call), call.user), {
    plan({ id }, call) {
      const job = authorized(id, call);
      skipInDryRun(`runs the snapshot job '${id}'`);
      for (const guest of guestsOfJob(store, job))
        reportConsequences(
          surplusAfterRun(job, guest).map((name) => deletedSnapshot(store, guest.vmid, guest.file, name)),
        );
    },
  });
}

const textOptions = ['schedule', 'retention', 'vmid', 'pool', 'tags', 'exclude', 'node', 'comment'];

function formatJob({ store, settings, peers }: DaemonServices, job: Section): ResultOf<typeof snapshotJob> {
  return {
    ...Object.fromEntries(job.lines.filter(([key]) => textOptions.includes(key))),
    ...jobOverview(store, job, (node) => node === settings.node || peers.isOnline(node)),
    all: sectionValue(job, 'all') === '1' ? 1 : 0,
    'repeat-missed': sectionValue(job, 'repeat-missed') === '0' ? 0 : 1,
  };
}
