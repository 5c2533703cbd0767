/**
 * Task that joins this node to a cluster. Until the cluster config replaces the node's own, a task failure or
 * power loss rolls everything back. After that point the node is a member.
 */

import { rm } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { JoinClient, type JoinTarget, type Preview } from '../../cluster/join-client.ts';
import { batchSize } from '../../cluster/member-changes.ts';
import { addressesOf } from '../../cluster/members-document.ts';
import type { Self } from '../../cluster/membership.ts';
import { backUp, backUpNewMembership } from '../../config-store/backups.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { type ConfigStore, ConflictError, type Write } from '../../config-store/store.ts';
import { isGuestRunning } from '../../guests/drivers.ts';
import type { Services } from '../../node/services.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { textArg, type UndoTable } from '../../tasks/undo.ts';
import { checkLink } from './change-checks.ts';
import { describeReview, type JoinReview, reviewJoin, saveReplaced } from './documents/review.ts';
import { addedDocuments, ownDocuments, sharedDocuments } from './documents/rules.ts';
import { type JoinPlan, planJoin, type Renames } from './join-plan.ts';
import { renameStoragesInNodeDefaults } from './joined-backups.ts';
import type { Documents, PlanParts } from './plan-parts.ts';
import { type Check, checkCluster, checkDisk, checkOwnName, checkVotes, joinMessages } from './preflight.ts';
import { renameVolumes } from './rename-volumes.ts';
import { endSeparation } from './separated-volumes.ts';
import { storageSecretWrites } from './storage-secrets.ts';

const withdrawJoin = 'cluster.withdraw-join';

export function joinUndos(undos: UndoTable, { membership }: Pick<Services, 'membership'>): void {
  undos.onLocal(withdrawJoin, (args) =>
    membership.withdraw(textArg(args, 'node'), {
      address: textArg(args, 'address'),
      port: Number(args.port),
      fingerprint: textArg(args, 'fingerprint'),
    }),
  );
}

export interface JoinRequest {
  readonly target: JoinTarget;
  readonly self: Self;
  /** True if the user agrees to resolve conflicts as planned. */
  readonly resolve: boolean;
  readonly force: boolean;
}

/** Runs the preflight checks and plans the join. `report` is called with each result as it arrives. */
export async function prepareJoin(
  services: Pick<Services, 'store' | 'settings' | 'paths'>,
  { target, self }: Pick<JoinRequest, 'target' | 'self'>,
  report: (result: Check) => void,
): Promise<{ client: JoinClient; plan: JoinPlan; preview: Preview; review: JoinReview }> {
  const { store, settings, paths } = services;
  const client = await JoinClient.open(target);
  const place = { name: settings.node, addresses: addressesOf(self), port: self.port };
  const { preview, members } = await checkCluster(client, place, report);
  for (const address of addressesOf(self)) report(await checkLink(address, settings.listen, []));
  report(await checkOwnName(settings.node));
  report(await checkDisk(paths.root));
  report(checkVotes(members, settings.node, false));
  const withoutContent = (preview.paths ?? []).map((path) => ({ path, text: '' }));
  const parts = {
    node: settings.node,
    own: store,
    cluster: documentsOf([...preview.documents, ...withoutContent]),
  };
  const plan = planJoin({ ...parts, isRunning: (vmid) => isGuestRunning(paths, vmid) });
  return { client, plan, preview, review: reviewJoin(parts, plan.renames) };
}

export function documentsOf(documents: readonly { path: string; text: string }[]): Documents {
  const all = documents.map((document) => ({ ...document, revision: 1 }));
  return {
    get: (path) => all.find((document) => document.path === path),
    list: (prefix) => all.filter(({ path }) => path.startsWith(prefix)),
  };
}

export async function joinCluster(
  services: Services,
  request: JoinRequest,
  task: TaskContext,
): Promise<void> {
  const { membership, store, paths, settings } = services;
  task.log(msg`[join.checking] Checking the connection to the cluster of ${request.target.hostname}`);
  const checks: Check[] = [];
  const { client, plan, preview, review } = await prepareJoin(services, request, (result) => {
    checks.push(result);
    if (result.state === 'warning') task.warn(result.text);
    else task.log(result.text);
  });
  const failed = checks.filter(({ state }) => state === 'error').map(({ text }) => text);
  assertResolved([...failed, ...plan.blockers], plan, request.resolve);
  const announced = [...plan.conflicts, ...plan.notes, ...describeReview(review)];
  for (const text of announced) task.log(text);

  const backup = await backUp(paths, 'join');
  task.log(msg`[join.backup] The configuration of this node as it is now is kept in ${backup}`);
  const { address, port, fingerprint } = client.member;
  task.undo(withdrawJoin, { node: preview.node, address, port, fingerprint });
  const admission = await membership.apply(request.self, (applicant) =>
    client.admit(applicant, request.force),
  );
  task.log(
    msg`[join.admitted] The cluster '${admission.cluster}' has admitted this node; waiting until its members accept it`,
  );
  await membership.enter(admission.endpoints, async (cluster) => {
    // Only an admitted node sees all of the cluster's documents.
    const parts = { node: settings.node, own: store, cluster, isRunning: () => false };
    const final = reviewJoin(parts, plan.renames);
    for (const text of [...planJoin(parts).notes, ...describeReview(final)])
      if (!announced.map(String).includes(String(text))) task.log(text);
    const folder = await saveReplaced(paths.root, store, final);
    task.log(msg`[join.saved] The files that are merged or replaced are saved in ${folder}`);
    await importIntoCluster(services, plan.renames, cluster);
  });
  task.keep();
  await renameStoragesInNodeDefaults(plan.renames.storages, task);
  // The node now uses the cluster's users, so its initial password is no longer valid.
  await rm(paths.initialPassword, { force: true });
  task.log(msg`[join.done] '${settings.node}' is a node of the cluster '${admission.cluster}'`);
  for (const vmids of plan.renames.vmids) await renameVolumes({ ...services, store }, vmids, task);
  await endSeparation(services, settings.node);
  await backUpNewMembership(paths, task);
}

function assertResolved(blockers: readonly Text[], plan: JoinPlan, resolve: boolean): void {
  if (blockers.length > 0)
    throw new RyokanError(
      'state',
      msg`[join.blocked] this node cannot join yet, and nothing was changed. ${joinMessages(blockers)}`,
    );
  if (plan.conflicts.length > 0 && !resolve)
    throw new RyokanError(
      'conflict',
      msg`[join.conflicts] the configurations of this node and the cluster conflict, and nothing was changed. ${joinMessages(plan.conflicts)}. To join with these changes, add '--resolve 1'`,
    );
}

/**
 * Writes the node's documents to the cluster store. The node's own config is not modified, so this can be
 * retried or rolled back.
 */
export async function importIntoCluster(
  { store, settings }: Pick<Services, 'store' | 'settings'>,
  renames: Renames,
  cluster: ConfigStore,
): Promise<void> {
  const { node } = settings;
  const parts = { node, own: store, cluster };
  assertPlanHolds(parts, renames);
  // The secrets come first, because a conflict between disk keys must stop the join before a guest is imported.
  const secrets = storageSecretWrites(parts, renames);
  const unchanged = secrets.map(({ path }) => ({ path, revision: cluster.get(path)?.revision ?? 0 }));
  for (let at = 0; at < secrets.length; at += batchSize)
    await cluster.commit(unchanged.slice(at, at + batchSize), secrets.slice(at, at + batchSize), {
      author: 'join',
    });
  for (const batch of ownDocuments(parts, renames)) {
    for (let at = 0; at < batch.length; at += batchSize) {
      const writes = batch.slice(at, at + batchSize);
      await cluster.commit(conditionsFor(writes, cluster, node), writes, { author: 'join' });
    }
  }
  // One at a time, because a user's file can be almost as large as a transaction.
  for (const write of addedDocuments(parts, renames))
    await cluster.commit([{ path: write.path, revision: 0 }], [write], { author: 'join' });
  for (let attempt = 1; ; attempt++) {
    const writes = sharedDocuments(parts, renames);
    const conditions = writes.map(({ path }) => ({ path, revision: cluster.get(path)?.revision ?? 0 }));
    try {
      if (writes.length > 0) await cluster.commit(conditions, writes, { author: 'join' });
      return;
    } catch (error) {
      if (!(error instanceof ConflictError) || attempt >= 20) throw error;
    }
  }
}

/** Throws if the guests or storages conflict in other ways than planned, because one side has changed since. */
function assertPlanHolds(parts: Omit<PlanParts, 'isRunning'>, planned: Renames): void {
  const { renames } = planJoin({ ...parts, isRunning: () => false });
  const conflictsOf = ({ vmids, omitted, storages }: Renames) =>
    JSON.stringify([[...vmids.keys()], [...omitted], [...storages.keys()]]);
  const isTaken = (vmid: number) =>
    [parts.own, parts.cluster].some((store) => store.get(catalog.guestClaim.path(vmid)));
  if (conflictsOf(renames) === conflictsOf(planned) && ![...planned.vmids.values()].some(isTaken)) return;
  throw new RyokanError(
    'conflict',
    msg`[join.planOutdated] the guests or storages of this node and the cluster conflict in a way that the checks did not show. Join again`,
  );
}

/**
 * Returns commit conditions that prevent overwriting a VMID claim. Another node may have claimed a VMID since
 * the plan was made.
 */
function conditionsFor(writes: readonly Write[], cluster: ConfigStore, node: string) {
  return writes
    .filter(({ path }) => path.startsWith('vmlist/'))
    .map(({ path }) => {
      const inCluster = cluster.get(path);
      if (inCluster && !inCluster.text.trim().endsWith(` ${node}`)) throw new ConflictError(path);
      return { path, revision: inCluster?.revision ?? 0 };
    });
}
