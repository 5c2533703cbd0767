/** Handlers for pruning the backups of a storage, and for the preview. */
import type { ParamsOf } from '@ryokan/api/method.ts';
import { pruneBackups as pruneMethod, prunePreview } from '@ryokan/api/methods/backup/backup.ts';
import { jobSectionType } from '../../../backup/core/job-selection.ts';
import { retentionOf } from '../../../backup/core/options.ts';
import { pruneRecords } from '../../../backup/core/ownership.ts';
import { planRun } from '../../../backup/core/run-plan.ts';
import { knownDamage } from '../../../backup/keep/known-damage.ts';
import { markedBackups, type PruneFilter, pruneBackups } from '../../../backup/keep/prune.ts';
import { sectionValue } from '../../../config-store/documents/section-document.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import { guestOwner } from '../../../guests/core/guest-store.ts';
import { currentIdentity } from '../../../guests/core/identity.ts';
import type { Services } from '../../../node/services.ts';
import { mayReadVolume } from '../../../storage/core/volume-access.ts';
import { collectStorageGarbage } from '../../../storage/datastore/free-space.ts';
import { jobs } from '../../../tasks/jobs/jobs.ts';
import type { HandlerTable } from '../../handler-table.ts';
import { authorizePrune, filterOwnBackups } from '../../policy/backup-access.ts';

export function pruneHandlers(table: HandlerTable, services: Services): void {
  const { storage, store } = services;
  table.on(prunePreview, async (params, call) => {
    const { retention, filter } = planPrune(services, params);
    const marked = await markedBackups(storage, params.storage, retention, filter, call.signal);
    const visible = marked.filter(({ vmid: owner }) =>
      mayReadVolume(call, {
        storage: params.storage,
        content: 'backup',
        ...(owner === undefined ? {} : { vmid: owner }),
      }),
    );
    return (await filterOwnBackups({ storage, store }, call, visible)).map(
      ({ volid, ctime, mark, type: kind = 'unknown', vmid: owner }) => ({
        volid,
        ctime,
        mark,
        type: kind,
        ...(owner === undefined ? {} : { vmid: owner }),
      }),
    );
  });
  table.onTask(pruneMethod, {
    check(params, call) {
      authorizePrune(call, params.storage, params.vmid);
      planPrune(services, params);
    },
    async plan(params) {
      const { retention, filter } = planPrune(services, params);
      for (const { volid, mark } of await markedBackups(storage, params.storage, retention, filter))
        if (mark === 'remove') skipInDryRun(`removes '${volid}'`);
    },
    async run(params, task) {
      const { retention, filter } = planPrune(services, params);
      const withLog = { ...filter, knownDamage: knownDamage(services, task) };
      await pruneBackups(storage, params.storage, retention, withLog, task);
      await collectStorageGarbage(storage, params.storage, task, { isForced: true });
    },
  });
}

/** Throws if the retention is invalid. */
function planPrune(services: Services, params: ParamsOf<typeof prunePreview>) {
  const { store } = services;
  const { storage, type, vmid, job, 'prune-backups': requested, 'after-backup': isAfterBackup } = params;
  const section = jobs(store, jobSectionType).find(({ id }) => id === job);
  const ofJob = section && sectionValue(section, 'prune-backups');
  // Such a job never prunes. Only a request with its own retention can remove its backups.
  const isKept =
    section && sectionValue(section, 'remove') === '0' && (isAfterBackup || requested === undefined);
  const fallback = isAfterBackup ? planRun({}).options.fallbackRetention : undefined;
  const upcoming = (id: number) => {
    const [owner, identity] = [guestOwner(store, id), currentIdentity(store, id)];
    return owner && identity && { type: owner.type, identity };
  };
  const filter: PruneFilter = {
    type,
    vmid,
    // A VMID refers to the guest that has it now. If it is free, it covers each of its earlier guests separately.
    guest: vmid === undefined ? undefined : currentIdentity(store, vmid),
    ...(isAfterBackup
      ? { cause: { kind: 'backup', job }, upcoming }
      : { cause: { kind: 'request', job, hasOwnRetention: requested !== undefined } }),
    ...pruneRecords(services),
    knownDamage: knownDamage(services),
  };
  const retention = retentionOf(services.storage, storage, requested ?? ofJob, fallback);
  return { retention: isKept ? {} : retention, filter };
}
