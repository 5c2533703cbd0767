/** Handlers for pruning the backups of a storage, for its preview, and for the guests that its backups belong to. */

import { messageOf } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import {
  backupFormerGuests,
  type backupRun,
  pruneBackups as pruneMethod,
  prunePreview,
  storageUpkeep,
} from '@ryokan/api/methods/backup/backup.ts';
import type { Retention } from '@ryokan/api/retention.ts';
import type { BackupOptions } from '@ryokan/api/schema/backup-options.ts';
import { withTexts } from '@ryokan/api/text.ts';
import { withGuestJob } from '../../../backup/core/guest-job.ts';
import { hasSelection, jobSectionType, selectionIn } from '../../../backup/core/job-selection.ts';
import { retentionOf } from '../../../backup/core/options.ts';
import type { BackupOrigin } from '../../../backup/core/origin.ts';
import { pruneRecords } from '../../../backup/core/ownership.ts';
import { defaultStorage, planRun } from '../../../backup/core/run-plan.ts';
import type { OwnedBackup } from '../../../backup/keep/backup-owner.ts';
import { expiredByCopy } from '../../../backup/keep/copy-preview.ts';
import { deletedBackups, formerGuests } from '../../../backup/keep/former-guests.ts';
import type { UpcomingBackup } from '../../../backup/keep/guest-marks.ts';
import { knownDamage } from '../../../backup/keep/known-damage.ts';
import { markedBackups, type PruneFilter, pruneBackups } from '../../../backup/keep/prune.ts';
import type { BackupCopyRequest } from '../../../backup/keep/send-backups.ts';
import { expiredOnFirstStorage } from '../../../backup/take/destination/first-storage.ts';
import { permittedGuests, selectedGuests } from '../../../backup/take/selection.ts';
import { clusterClient } from '../../../cluster/rpc/cluster-client.ts';
import { type Section, sectionValue } from '../../../config-store/documents/section-document.ts';
import { reportConsequences, skipInDryRun } from '../../../config-store/dry-run.ts';
import { withPreloadedGuests } from '../../../config-store/preloaded.ts';
import { guestOwner } from '../../../guests/core/guest-store.ts';
import { currentIdentity } from '../../../guests/core/identity.ts';
import type { Services } from '../../../node/services.ts';
import { mayReadVolume } from '../../../storage/core/volume-access.ts';
import { freeRemovedBackups, runUpkeep } from '../../../storage/datastore/space/upkeep.ts';
import { jobs } from '../../../tasks/jobs/jobs.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { authorizePrune, filterOwnBackups } from '../../policy/backup-access.ts';

export function pruneHandlers(table: HandlerTable, services: Services): void {
  const { storage } = services;
  table.on(prunePreview, async (params, call) => {
    const store = withPreloadedGuests(services.store);
    const { retention, filter } = planPrune({ ...services, store }, params);
    const isVisible = (vmid: number | undefined) =>
      mayReadVolume(call, {
        storage: params.storage,
        content: 'backup',
        ...(vmid === undefined ? {} : { vmid }),
      });
    const visible = await markedBackups(
      storage,
      params.storage,
      retention,
      { ...filter, isVisible },
      call.signal,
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
  table.on(backupFormerGuests, async (params, call) => {
    const { storage: id, vmid } = params;
    const listed = await storage.list(id, { content: 'backup', vmid });
    const readable = listed.filter((volume) => mayReadVolume(call, { ...volume, storage: id }));
    const names = await formerGuests(services, await filterOwnBackups(services, call, readable), call.signal);
    return [...names].map(([volid, guest]) => ({ volid, ...withTexts({ guest }) }));
  });
  table.onTask(pruneMethod, {
    check(params, call) {
      authorizePrune(call, params.storage, params.vmid);
      planPrune(services, params);
    },
    async plan(params, call) {
      const { retention, filter } = planPrune(services, params);
      const expired = (await markedBackups(storage, params.storage, retention, filter)).filter(isExpired);
      for (const { volid } of expired) skipInDryRun(`removes '${volid}'`);
      await reportExpired(services, expired, call);
    },
    async run(params, task) {
      const { retention, filter } = planPrune(services, params);
      const withLog = { ...filter, knownDamage: knownDamage(services, task) };
      await pruneBackups(storage, params.storage, retention, withLog, task);
      await freeRemovedBackups(services, params.storage, task);
    },
  });
  table.onTask(storageUpkeep, {
    check: (params) => void storage.config(params.storage),
    run: (params, task) => runUpkeep(services, params.storage, task),
  });
}

const isExpired = ({ mark }: { readonly mark: string }): boolean => mark === 'remove';

/** Permissions on a reused VMID do not cover the backups of its earlier guests, so those stay unnamed. */
async function reportExpired(services: Services, expired: readonly OwnedBackup[], call: Call): Promise<void> {
  const own = new Set((await filterOwnBackups(services, call, expired)).map(({ volid }) => volid));
  const ofOthers = { visibleWith: { path: '/vms', privileges: ['VM.Backup'] } } as const;
  const deleted = await deletedBackups(services, expired, call.signal);
  reportConsequences(deleted.map((item) => (own.has(item.id) ? item : { ...item, ...ofOthers })));
}

/** Returns the backup that a run would make of the guest with this VMID, if there is one. */
function nextBackup({ store }: Services, vmid: number, origin: BackupOrigin): UpcomingBackup[] {
  const [owner, identity] = [guestOwner(store, vmid), currentIdentity(store, vmid)];
  return owner && identity ? [{ type: owner.type, vmid, identity, origin }] : [];
}

/** Reports the backups that the target of a copy removes. */
export async function reportCopyPrune(services: Services, request: BackupCopyRequest, call: Call) {
  await reportExpired(services, await expiredByCopy(services, request, call.signal), call);
}

/** Reports what a run of local guests removes from the storage of its copies. `expired` is what it removes from its own. */
async function reportCopiesOfRun(
  services: Services,
  {
    to,
    vmids,
    ...origin
  }: { to: string | undefined; vmids: Set<number>; storage: string; job: string | undefined },
  expired: readonly OwnedBackup[],
  call: Call,
): Promise<void> {
  if (to === undefined) return;
  const run = {
    added: [...vmids].flatMap((vmid) => nextBackup(services, vmid, origin)),
    removed: expired.map(({ volid }) => volid),
  };
  // The run makes its backups even if the second storage is unavailable, so the dry run must not fail either.
  const copies = await expiredByCopy(services, { from: origin.storage, to, vmids }, call.signal, run).catch(
    (error: unknown) => void skipInDryRun(`prunes '${to}', which cannot be read now: ${messageOf(error)}`),
  );
  await reportExpired(services, copies ?? [], call);
}

/** Reports what a run of local guests removes from the storage that its job has moved from. */
async function reportFirstStorage(
  services: Services,
  { vmids, ...run }: { vmids: Set<number>; storage: string; job: string | undefined; retention: Retention },
  call: Call,
): Promise<void> {
  for (const vmid of vmids) {
    const type = guestOwner(services.store, vmid)?.type;
    const expired = type && (await expiredOnFirstStorage(services, { ...run, type, vmid }, call.signal));
    if (expired?.length) await reportExpired(services, expired, call);
  }
}

/** A folder has no preview, and a hook script may define or mount the storage. The dry run says so. */
const isPruneUnknown = ({
  dumpdir,
  script,
}: Partial<Record<'dumpdir' | 'script', string | undefined>>): boolean =>
  (dumpdir ?? script) !== undefined &&
  skipInDryRun(`may remove older backups, which cannot be named with '${dumpdir ? 'dumpdir' : 'script'}'`);

/** Reports the backups that a run removes from its storages once it has made the new ones. */
export async function reportRunPrune(services: Services, params: ParamsOf<typeof backupRun>, call: Call) {
  const plan = planRun(withGuestJob(services, params, call.user));
  if (params['test-only'] || isPruneUnknown(plan.options) || plan.storage === undefined) return;
  const { remove, retention, origin, protected: isProtected } = plan.settings(services.storage);
  const { filter } = planPrune(services, { storage: plan.storage, job: origin.job, 'after-backup': true });
  const vmids = new Set(
    permittedGuests(services, selectedGuests(services, params), call.user).map(({ vmid }) => vmid),
  );
  const selected = {
    ...filter,
    vmid: vmids.size === 1 ? [...vmids][0] : undefined,
    isVisible: (vmid: number | undefined) => vmids.has(vmid ?? 0),
    upcoming: (vmid: number) =>
      filter.upcoming?.(vmid).map((next) => ({ ...next, protected: isProtected })) ?? [],
  };
  const marked = remove
    ? await markedBackups(services.storage, plan.storage, retention, selected, call.signal)
    : [];
  const expired = marked.filter(isExpired);
  await reportExpired(services, expired, call);
  const run = { to: plan.options['copy-to'], vmids, storage: plan.storage, job: origin.job };
  if (remove) await reportFirstStorage(services, { ...run, retention }, call);
  await reportCopiesOfRun(services, run, expired, call);
}

/** Like `reportRunPrune`, for a job. Each node previews its own guests, because the storage may be local. */
export async function reportJobPrune(services: Services, job: Section, only: string | undefined, call: Call) {
  if (!hasSelection(job) || sectionValue(job, 'test-only') === '1') return;
  const [named, dumpdir, script] = ['storage', 'dumpdir', 'script'].map((key) => sectionValue(job, key));
  if (isPruneUnknown({ dumpdir, script })) return;
  const storage = named ?? defaultStorage();
  const guests = selectedGuests(services, selectionIn(job) as BackupOptions, sectionValue(job, 'node'));
  const client = clusterClient(services, { signal: call.signal });
  for (const [node, own] of Map.groupBy(guests, ({ vmid }) => guestOwner(services.store, vmid)?.node)) {
    if (node === undefined || node !== (only ?? node)) continue;
    const params = { node, storage, job: job.id, 'after-backup': true };
    const { retention, filter } = planPrune(services, params);
    const marked: readonly (OwnedBackup & { mark: string })[] =
      node === services.settings.node
        ? await markedBackups(services.storage, storage, retention, filter, call.signal)
        : await client.send(node, prunePreview, params);
    const vmids = new Set(own.map(({ vmid }) => vmid));
    const expired = marked.filter((backup) => isExpired(backup) && vmids.has(backup.vmid ?? 0));
    await reportExpired(services, expired, call);
    const run = { to: sectionValue(job, 'copy-to'), vmids, storage, job: job.id };
    if (node !== services.settings.node) continue;
    if (sectionValue(job, 'remove') !== '0') await reportFirstStorage(services, { ...run, retention }, call);
    await reportCopiesOfRun(services, run, expired, call);
  }
}

/** Throws if the retention is invalid. */
function planPrune(services: Services, params: Omit<ParamsOf<typeof prunePreview>, 'node'>) {
  const { store } = services;
  const { storage, type, vmid, job, 'prune-backups': requested, 'after-backup': isAfterBackup } = params;
  const section = jobs(store, jobSectionType).find(({ id }) => id === job);
  const ofJob = section && sectionValue(section, 'prune-backups');
  // Such a job never prunes. Only a request with its own retention can remove its backups.
  const isKept =
    section && sectionValue(section, 'remove') === '0' && (isAfterBackup || requested === undefined);
  const fallback = isAfterBackup ? planRun({}).options.fallbackRetention : undefined;
  const upcoming = (id: number) => nextBackup(services, id, { job });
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
