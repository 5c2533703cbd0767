/** Resolves the selection of a run to the guests that exist. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readUserConfig } from '../../access/access-documents.ts';
import { poolOf } from '../../access/pools.ts';
import { sectionValue } from '../../config-store/documents/section-document.ts';
import { withPreloadedGuests } from '../../config-store/preloaded.ts';
import { isImportClaim } from '../../guests/core/config/import-claim.ts';
import { hasStandbyMark } from '../../guests/core/config/standby-mark.ts';
import { guestOwner, guestPath, guestProperties, usedVmids } from '../../guests/core/guest-store.ts';
import { vmidWithName } from '../../guests/guest-name.ts';
import { jobs } from '../../tasks/jobs/jobs.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { isDefaultJob } from '../core/default-job.ts';
import {
  type BackupGuest,
  conflictIn,
  firstSelftestVmid,
  isEmptySelection,
  selectionOf,
  vmidsIn,
} from '../core/job-selection.ts';
import type { RunOptions } from '../core/node-defaults.ts';
import type { BackupServices } from '../core/services.ts';

export type BackupRunRequest = Omit<RunOptions, 'fallbackRetention'>;

export interface SelectedGuest extends BackupGuest {
  readonly node: string;
}

/** Returns the selected guests on this node. Throws if the request has no selection at all. */
export function guestsToBackUp(services: BackupServices, options: BackupRunRequest): SelectedGuest[] {
  return selectedGuests(services, options, services.settings.node);
}

export function assertHasSelection(options: BackupRunRequest): void {
  if (!isEmptySelection(options)) return;
  throw new RyokanError(
    'parameter',
    msg`[backup.noGuests] no guests are selected. Specify their IDs, a pool, tags, or all`,
  );
}

/** Returns the selected guests on `node`, or in the whole cluster if it is undefined. */
export function selectedGuests(
  services: BackupServices,
  options: BackupRunRequest,
  node?: string,
): SelectedGuest[] {
  const { vmid, pool, tags, all, exclude } = options;
  assertHasSelection(options);
  const store = withPreloadedGuests(services.store);
  const isSelected = selectionOf({ vmid, pool, tags, all, exclude });
  const config = readUserConfig(store);
  const guests: SelectedGuest[] = [];
  const candidates = vmid && pool === undefined ? vmidsIn(vmid) : usedVmids(store);
  for (const id of [...candidates].sort((a, b) => a - b)) {
    const owner = guestOwner(store, id);
    if (!owner || (node !== undefined && owner.node !== node)) continue;
    // The other site would take a new backup of outdated disks for the present state of the guest.
    if (hasStandbyMark(store, id) && (!vmid || options['job-id'] !== undefined)) continue;
    // A VMID can be claimed before its config exists.
    const text = () => store.get(guestPath(owner.type, owner.node, id))?.text;
    const properties = () => (text() === undefined ? {} : guestProperties(store, owner.type, owner.node, id));
    const guestTags = tags || id >= firstSelftestVmid ? properties().tags : undefined;
    if (!isSelected({ vmid: id, node: owner.node, pool: poolOf(config, id), tags: guestTags })) continue;
    // The first copy of an import stays locked for days, and would fail every run until the cutover.
    const isClaim = !vmid && /^lock:/m.test(text() ?? '') && isImportClaim(properties());
    if (!isClaim) guests.push({ type: owner.type, vmid: id, node: owner.node });
  }
  return guests;
}

/**
 * Returns the selected VMIDs that do not exist on any node. The run fails for them so that the administrator
 * notices.
 */
export function missingGuests({ store }: BackupServices, { vmid, pool }: BackupRunRequest): number[] {
  return pool === undefined ? [...vmidsIn(vmid)].filter((id) => !guestOwner(store, id)) : [];
}

/**
 * Returns true if no node has a selected guest that `user` may back up. A node without selected guests is normal in
 * a cluster, unless the job is restricted to that node.
 */
export function selectsNoGuest(
  services: BackupServices,
  options: BackupRunRequest,
  selected: readonly SelectedGuest[],
  user = 'root@pam',
): boolean {
  // The default job exists before the first guest.
  if (options.all && isDefaultJob(options['job-id'])) return false;
  const node = nodeOfJob(services, options);
  return !selected.some((guest) => (node ?? guest.node) === guest.node && mayBackUp(services, user, guest));
}

/** Returns the node that the request's job is restricted to, if any. */
function nodeOfJob({ store }: BackupServices, options: BackupRunRequest): string | undefined {
  const job = jobs(store).find(({ id }) => id === options['job-id']);
  return job && sectionValue(job, 'node');
}

const mayBackUp = ({ access }: BackupServices, user: string, { vmid }: BackupGuest): boolean =>
  user === 'root@pam' || access.privileges(user, `/vms/${vmid}`).has('VM.Backup');

/** Returns those of `selected` that are on this node and that `user` may back up. */
export const permittedGuests = (
  services: BackupServices,
  selected: readonly SelectedGuest[],
  user: string,
): BackupGuest[] =>
  selected
    .filter((guest) => guest.node === services.settings.node && mayBackUp(services, user, guest))
    .map(({ type, vmid }) => ({ type, vmid }));

/** Reports the guests that are selected by ID but are on other nodes. No node runs a restricted job for them. */
function reportGuestsElsewhere(
  services: BackupServices,
  options: BackupRunRequest,
  selected: readonly SelectedGuest[],
  task: TaskContext,
): void {
  if (!options.vmid || options.pool !== undefined) return;
  const isRestricted = nodeOfJob(services, options) === services.settings.node;
  for (const { vmid, node } of selected) {
    if (node === services.settings.node) continue;
    if (isRestricted)
      task.warn(
        msg`[backup.guestOutsideJob] guest ${vmidWithName(services.store, vmid)} is skipped, because it is on node '${node}' and the job is restricted to this node. Remove the restriction`,
      );
    else task.log(msg`[backup.guestElsewhere] INFO: skipping guest ${vmid}, which is on node '${node}'`);
  }
}

/** Names the other nodes whose guests match `all`, a pool or tags, unless the same job also runs on those nodes. */
function reportNodesOmitted(
  services: BackupServices,
  options: BackupRunRequest,
  selected: readonly SelectedGuest[],
  task: TaskContext,
): void {
  if (options.vmid && options.pool === undefined) return;
  if (options['job-id'] !== undefined && nodeOfJob(services, options) === undefined) return;
  const owners = selected
    .filter((guest) => mayBackUp(services, task.user, guest))
    .map(({ node }) => node)
    .filter((node) => node !== services.settings.node);
  if (owners.length === 0) return;
  const nodes = [...new Set(owners)].sort().join(', ');
  // A warning would change the result of the task, which scripts check.
  task.log(
    msg`[backup.nodesOmitted] INFO: this run omits the selected guests on other nodes (${owners.length} on ${nodes}). Back them up there, or with a job for all nodes`,
  );
}

/** Reports the parts of the selection that have no effect. */
export function reportSelection(
  services: BackupServices,
  options: BackupRunRequest,
  selected: readonly SelectedGuest[],
  task: TaskContext,
): void {
  reportGuestsElsewhere(services, options, selected, task);
  reportNodesOmitted(services, options, selected, task);
  const conflict = conflictIn(options);
  if (conflict)
    task.warn(
      msg`[backup.selectionIgnored] only the guests of '${conflict.used}' are selected, because it cannot be combined with '${conflict.ignored}'. Back up the others separately`,
    );
  // A guest that was migrated while queued is backed up here, even if the job is restricted to another node.
  if (
    permittedGuests(services, selected, task.user).length === 0 &&
    selectsNoGuest(services, options, selected, task.user)
  )
    task.warn(
      msg`[backup.emptySelection] the selection matches no guest. Check the IDs, pool, tags and node`,
    );
}
