/** Reads power jobs and update jobs: the guests that they select, and who may see and use them. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Caller } from '../access/caller.ts';
import { isEmptySelection, selectionIn, selectionOf, vmidsIn } from '../backup/core/job-selection.ts';
import { guestsOfClass } from '../classes/actions.ts';
import { authorizeClass, managesClass } from '../classes/ceiling.ts';
import { readClass } from '../classes/documents.ts';
import { type Section, sectionValue } from '../config-store/documents/section-document.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { guestOwner } from '../guests/core/guest-store.ts';
import { currentIdentity } from '../guests/core/identity.ts';
import { endOf, readQuotas } from '../guests/core/quota/quotas.ts';
import { UsageView } from '../guests/core/quota/usage.ts';
import { type SnapshotGuest, snapshotGuests } from '../snapshot-jobs/jobs.ts';
import type { JobKind } from './kinds.ts';

/** Throws 'parameter' for a job whose action was mistyped in an editor. */
export function actionOf(job: Section): 'start' | 'shutdown' {
  const action = sectionValue(job, 'action');
  if (action === 'start' || action === 'shutdown') return action;
  throw new RyokanError(
    'parameter',
    msg`[power.noAction] the job '${job.id}' has no valid action. Set it to start or shutdown`,
  );
}

/** Returns the entry of a guest in the option `uids`. A guest without a uid has only its VMID. */
export const identityEntry = (store: ConfigStore, vmid: number): string =>
  currentIdentity(store, vmid)?.uid ?? String(vmid);

/** Returns the listed VMIDs whose guest was removed or replaced. A job that was written with an editor has no `uids`. */
export function lostVmids(store: ConfigStore, job: Section): number[] {
  const uids = sectionValue(job, 'uids');
  const known = new Set(splitList(uids ?? ''));
  const isKnown = (vmid: number) =>
    uids === undefined || known.has(identityEntry(store, vmid)) || known.has(String(vmid));
  return [...vmidsIn(sectionValue(job, 'vmid'))].filter((vmid) => !guestOwner(store, vmid) || !isKnown(vmid));
}

/**
 * Leaves out templates, standbys, guests that are being created, and for a start those whose pool has ended.
 * Listed guests keep their order, so that the first one tries each update.
 */
export function selectedGuests(store: ConfigStore, job: Section): SnapshotGuest[] {
  const isStart = sectionValue(job, 'action') === 'start';
  const selection = selectionIn(job);
  const pool = sectionValue(job, 'class');
  const target = pool === undefined ? undefined : readClass({ store }, pool);
  const lost = new Set(lostVmids(store, job));
  const guests =
    pool === undefined
      ? snapshotGuests(store).filter(selectionOf(selection))
      : snapshotGuests(
          store,
          target ? guestsOfClass(store, target, isStart ? 'start' : 'shutdown') : [],
        ).filter(selectionOf({ node: selection.node, exclude: selection.exclude, all: true }));
  const [quotas, usage] = [readQuotas(store), new UsageView(store, [])];
  const hasEnded = (vmid: number) =>
    quotas.size > 0 && endOf(quotas, usage.poolsOf(vmid)) * 1000 <= Date.now();
  const listed = [...vmidsIn(selection.vmid)];
  return guests
    .filter(({ vmid }) => !lost.has(vmid) && !(isStart && hasEnded(vmid)))
    .sort((a, b) => listed.indexOf(a.vmid) - listed.indexOf(b.vmid));
}

/** Returns the paths whose privileges cover the job's present guests, and those that it may select later. */
function selectionPaths(job: Section): string[] {
  const selection = selectionIn(job);
  const pool = sectionValue(job, 'class');
  if (pool !== undefined) return [`/pool/${pool}/member`];
  if (selection.pool !== undefined) return [`/pool/${selection.pool}`];
  if (selection.vmid) return [...vmidsIn(selection.vmid)].map((vmid) => `/vms/${vmid}`);
  // No guest has VMID 0, so only a permission that propagates to future guests covers this path.
  return isEmptySelection(selection) ? [] : ['/vms/0'];
}

function authorizeManagement(caller: Caller, job: Section): void {
  const pool = sectionValue(job, 'class');
  if (pool === undefined) caller.authorize('/', ['Sys.Modify']);
  else if (!caller.can('/', ['Sys.Modify'])) authorizeClass(caller, pool);
}

/** Throws 'forbidden' unless the caller may save the job. Each guest's own task checks the caller again. */
export function authorizeNewOwner(caller: Caller, { privileges }: JobKind, job: Section): void {
  authorizeManagement(caller, job);
  // The message names no guest, because the caller may not be allowed to know of it.
  if (!selectionPaths(job).every((path) => caller.can(path, privileges)))
    throw new RyokanError(
      'forbidden',
      msg`[snapshot.jobForbidden] Permission check failed (every guest that the job can select, ${privileges.join(', ')})`,
    );
}

/** Throws 'forbidden' unless the caller may run, change and remove the job. Its owner still may after losing a guest. */
export function authorizeJob(caller: Caller, kind: JobKind, job: Section): Section {
  if (sectionValue(job, 'owner') === caller.user) authorizeManagement(caller, job);
  else authorizeNewOwner(caller, kind, job);
  return job;
}

export function mayChangeJob(caller: Caller, kind: JobKind, job: Section): boolean {
  try {
    return Boolean(authorizeJob(caller, kind, job));
  } catch (error) {
    if (error instanceof RyokanError && error.code === 'forbidden') return false;
    throw error;
  }
}

export function maySeeJob(caller: Caller, job: Section): boolean {
  const pool = sectionValue(job, 'class');
  if (pool !== undefined && managesClass(caller, pool)) return true;
  const named = ['vmid', 'exclude'].flatMap((key) => [...vmidsIn(sectionValue(job, key))]);
  return caller.can('/', ['Sys.Audit']) && named.every((vmid) => caller.can(`/vms/${vmid}`, ['VM.Audit']));
}
