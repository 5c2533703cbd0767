/** The tasks that create and leave a cluster. See join-task.ts for joining. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { abandonFrozenGuests, guardStatus } from '../../cluster/fencing/guard.ts';
import { ownAuthority } from '../../cluster/former-member.ts';
import { backUpNewMembership } from '../../config-store/backups.ts';
import { guestOwner } from '../../guests/core/guest-store.ts';
import { haGuests } from '../../guests/core/ha-start.ts';
import { isGuestRunning } from '../../guests/drivers.ts';
import { haPaths, readConfiguration, vmidOf } from '../../ha/configuration.ts';
import { endMaintenance, purgeResource } from '../../ha/documents.ts';
import type { Services } from '../../node/services.ts';
import { keptReplicaNotices, replicatedGuests } from '../../replication/target/after-leave.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { assertChecksPassed, checkClusterCreation, checkNodeRemoval } from './change-checks.ts';
import { type Links, selfOf } from './links.ts';
import { guestsOnSharedStorage, keptGuestNotices } from './lost-node-guests.ts';
import type { Check } from './preflight.ts';
import { onbootResets } from './removed-node-guests.ts';
import { separationWrites } from './separated-volumes.ts';

export async function createCluster(
  services: Services,
  name: string,
  links: Links,
  task: TaskContext,
): Promise<void> {
  const { membership, settings } = services;
  const self = await selfOf(services, links);
  await runChecksInTask(task, (report) => checkClusterCreation(services, self, report));
  task.log(
    msg`[cluster.creating] Creating cluster '${name}' with node '${settings.node}' at ${self.address}`,
  );
  await membership.createCluster(name, self);
  task.log(msg`[cluster.created] The configuration of this node is now the configuration of the cluster`);
  await backUpNewMembership(services.paths, task);
}

/** Arguments: `{ authority, force }`. See interrupted-leave.ts. */
export const settleLeaveUndo = 'cluster.settle-leave';

export type LeaveLog = Pick<TaskContext, 'user' | 'log' | 'warn'>;

export async function leaveCluster(
  services: Services,
  { force = false, override }: { readonly force?: boolean; readonly override?: boolean },
  task: TaskContext,
): Promise<void> {
  const { membership, settings } = services;
  // Skip the checks for a forced leave, where the other nodes may be unreachable, and for a node that
  // they have already removed.
  if (!force && membership.removed === undefined)
    await runChecksInTask(task, (report) =>
      checkNodeRemoval(services, { name: settings.node, how: 'left', override }, report),
    );
  task.log(msg`[cluster.leaving] '${settings.node}' leaves the cluster; its guests keep running`);
  await becomeStandalone(services, force, task, () =>
    task.undo(settleLeaveUndo, { authority: ownAuthority(services.paths) ?? '', force: force ? 1 : 0 }),
  );
}

export async function becomeStandalone(
  services: Services,
  force: boolean,
  task: LeaveLog,
  beforeMark = () => {},
): Promise<void> {
  const { membership } = services;
  // If the other nodes are lost, the replicas on this node are the last copies of their guests. Keep the
  // configs of those guests, because recovery needs them.
  const recoverable = force ? replicatedGuests(services) : new Set<number>();
  const onSharedStorage = force ? guestsOnSharedStorage(services) : [];
  const backup = await membership.leave({
    force,
    recoverable,
    recoverableIfLost: onSharedStorage,
    beforeMark,
    assertRecoveryIsSafe: () => assertGuardedGuestsStopped(services),
    writesAfterRemoval: () => onbootResets(services, task),
    writesForDropped: (isDropped) => separationWrites(services, ({ path }) => isDropped(path)),
  });
  await cleanUpHa(services, task.user);
  task.log(
    msg`[cluster.left] This node runs alone now. The configuration of the cluster is kept in ${backup}`,
  );
  for (const notice of keptReplicaNotices(services)) task.log(notice);
  for (const notice of keptGuestNotices(services, onSharedStorage)) task.log(notice);
  await backUpNewMembership(services.paths, task);
}

/**
 * Removes the guests of other nodes from HA. A new guest with the same VMID would inherit the resource, and a
 * recoverable guest could never start, because a standalone node cannot fence the lost node.
 */
export async function cleanUpHa({ store, settings }: Services, user: string): Promise<void> {
  const { services } = readConfiguration({ resources: store.get(haPaths.resources)?.text }, () => undefined);
  for (const vmid of [...services.keys()].map(vmidOf))
    if (guestOwner(store, vmid)?.node !== settings.node) await purgeResource(store, vmid, user);
  await endMaintenance(store, settings.node, user);
}

/** A leave ends the guard, but the other nodes rely on it to stop the guests before they start them. */
async function assertGuardedGuestsStopped({ store, paths }: Services): Promise<void> {
  const running = [...haGuests(store).keys()].filter((vmid) => isGuestRunning(paths, vmid));
  if (running.length === 0 || ((await guardStatus(paths))?.phase ?? 'waiting') === 'waiting') return;
  await abandonFrozenGuests(paths);
  throw new RyokanError(
    'state',
    msg`[cluster.leaveWhileGuarded] the other nodes may be about to start these highly available guests, which still run here: ${running.join(', ')}. Without a quorum, this node stops them within seconds. Try again when they have stopped`,
  );
}

/** Returns a node to standalone mode after its cluster has removed it, so that it can join a cluster again. */
export async function leaveFormerCluster(services: Services, task: TaskContext): Promise<void> {
  const { membership } = services;
  if (membership.removed === undefined) return;
  const backup = await membership.leave({
    force: false,
    assertRecoveryIsSafe: () => assertGuardedGuestsStopped(services),
    writesAfterRemoval: () => onbootResets(services, task),
    writesForDropped: (isDropped) => separationWrites(services, ({ path }) => isDropped(path)),
  });
  task.log(
    msg`[cluster.leftFormer] This node has left its former cluster; its configuration there is kept in ${backup}`,
  );
}

/**
 * Runs preflight checks and logs each result to the task as it arrives. Rejects if any check fails, before
 * anything is changed.
 */
async function runChecksInTask(
  task: TaskContext,
  runChecks: (report: (result: Check) => void) => Promise<void>,
): Promise<void> {
  const checks: Check[] = [];
  await runChecks((result) => {
    checks.push(result);
    if (result.state === 'ok') task.log(result.text);
    else if (result.state === 'warning') task.warn(result.text);
  });
  assertChecksPassed(checks);
}
