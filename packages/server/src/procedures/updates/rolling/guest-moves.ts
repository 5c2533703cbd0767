/** Takes the running guests off a node and brings them back. Both can be repeated after an interruption. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { haStatus, nodeMaintenance } from '@ryokan/api/methods/ha/ha-status.ts';
import { lxcShutdown, lxcStart } from '@ryokan/api/methods/lxc/lxc.ts';
import { lxcMigrate } from '@ryokan/api/methods/migration/lxc-migration.ts';
import { qemuMigrate } from '@ryokan/api/methods/migration/qemu-migration.ts';
import { taskList } from '@ryokan/api/methods/node/tasks.ts';
import { qemuShutdown, qemuStart } from '@ryokan/api/methods/qemu/qemu.ts';
import { parseUpid } from '@ryokan/api/schema/upid.ts';
import { type AnyText, joinTexts, msg, textIn } from '@ryokan/api/text.ts';
import { pollSeconds } from '../../../cluster/rpc/cluster-client.ts';
import { guestOwner } from '../../../guests/core/guest-store.ts';
import { configuredHaGuests } from '../../../guests/core/ha-start.ts';
import { vmidWithName } from '../../../guests/guest-name.ts';
import { waitForReportedServices } from '../../../guests/service-check/start-order.ts';
import { shutdownTimeoutOf, startupGroups } from '../../../guests/startup-order.ts';
import { vmidOf } from '../../../ha/configuration.ts';
import { waitForHaRequest } from '../../../ha/request-outcome.ts';
import type { ServiceStatus } from '../../../ha/status.ts';
import { isEndlessTask } from '../../../tasks/endless-tasks.ts';
import { forGuest, onGuest, type RunContext, waitInRun } from './context.ts';
import { isInMaintenance, managerStatus, type Placement, planDrain, runningGuests } from './placement.ts';
import type { GuestMove, NodeProgress, RecordedMove } from './record.ts';
import { isReplaced, withIdentity } from './recorded-guests.ts';

/** A backup of large guests takes hours. */
const tasksTimeoutSeconds = 12 * 3600;
/** How long HA may be idle although guests are still to be moved. */
const haIdleTimeoutSeconds = 180;
const settleSeconds = 60;
const shutdownTimeoutSeconds = 600;
/** Guests may start on the node while others leave. */
const maxDrainRounds = 3;

/** Waits for the tasks of a node, or only for those of one guest. A backup of several guests names none of them. */
export const waitForTasks = (context: RunContext, node: string, vmid?: number): Promise<void> =>
  waitInRun(context, tasksTimeoutSeconds, async () => {
    const tasks = await context.client.getOnce(node, taskList, { node, source: 'active', limit: 1000 });
    const busy = tasks.find(
      ({ type, id }) =>
        !isEndlessTask(type) && (vmid === undefined || id === String(vmid) || (type === 'vzdump' && !id)),
    );
    return (
      busy &&
      msg`[updates.taskRunning] the task ${`${busy.type} ${busy.id}`.trim()} is running on node '${node}'`
    );
  });

/** Resolves once no guest and no task runs on the node. */
export async function drain(context: RunContext, progress: NodeProgress): Promise<void> {
  const { node } = progress;
  for (let round = 0; ; round++) {
    await waitForTasks(context, node);
    const { moves: planned, blockers } = await settledPlacement(context, node);
    const moves = planned.map((move) => withIdentity(context.store, move));
    if (blockers.length > 0) throw new RyokanError('state', joinTexts(blockers, '; '));
    if (round === maxDrainRounds && moves.length > 0)
      throw new RyokanError('state', stillRunning(moves.map(({ vmid }) => vmid)));
    progress.guests = [
      ...progress.guests.filter(({ vmid }) => !moves.some((move) => move.vmid === vmid)),
      ...moves,
    ];
    await context.save();
    await enterMaintenance(context, progress);
    if (moves.length === 0) return;
    const leaving = moves.filter(({ action }) => action !== 'shutdown');
    for (const move of leaving.filter(({ ha }) => !ha))
      await forGuest(move.vmid, migrate(context, move, move.target));
    await waitForHa(context, leaving, node, 'leave');
    // These go last, so that they stay up if a migration fails.
    for (const { move } of shutdownsInStartupOrder(context, moves).reverse())
      await forGuest(move.vmid, changePower(context, move, node, 'stop'));
  }
}

/** Does not give up on a migration at once, because a node or storage may be unavailable for a moment. */
async function settledPlacement({ client, store, run }: RunContext, node: string): Promise<Placement> {
  for (let waited = 0; ; waited += pollSeconds) {
    const placement = await planDrain(client, store, node, run.options['shutdown-guests'] === true);
    if (!placement.isTentative || waited >= settleSeconds) return placement;
    await client.pause();
  }
}

const stillRunning = (vmids: readonly number[]) =>
  msg`[updates.stillRunning] these guests still run on the node: ${vmids.join(', ')}`;

/** Maintenance mode moves the HA guests, and keeps HA from placing others on the node. */
async function enterMaintenance(context: RunContext, progress: NodeProgress): Promise<void> {
  if (configuredHaGuests(context.store).size === 0 || isInMaintenance(context.store, progress.node)) return;
  progress.maintenance = true;
  await context.save();
  await setMaintenance(context, progress.node, true);
}

async function setMaintenance(context: RunContext, node: string, isOn: boolean): Promise<void> {
  await context.client.send(node, nodeMaintenance, { node, 'maintenance-mode': isOn ? 'enable' : 'disable' });
  // The manager only runs while there are HA resources.
  await waitInRun(context, haIdleTimeoutSeconds, async () =>
    isInMaintenance(context.store, node) === isOn || configuredHaGuests(context.store).size === 0
      ? undefined
      : msg`[updates.maintenancePending] HA has not changed the maintenance mode yet`,
  );
}

export async function bringBack(context: RunContext, progress: NodeProgress): Promise<void> {
  const { node } = progress;
  const guests = progress.guests.filter((move) => !isReplaced(context.store, move));
  for (const { vmid } of progress.guests.filter((move) => !guests.includes(move)))
    context.task.warn(msg`[task.vmidReused] VMID ${vmid} now belongs to another guest`);
  // HA tries a return only once, so a resumed update must request it again.
  const isAbandoned = ({ vmid }: GuestMove) => {
    const status = activeHaStatus(context, vmid);
    return status && status.maintenance_node !== node && status.target === undefined;
  };
  const abandoned = guests.filter(isAbandoned);
  if (progress.maintenance) {
    await setMaintenance(context, node, false);
    progress.maintenance = false;
    await context.save();
  }
  await context.catchUp();
  const isHeldBack = isInMaintenance(context.store, node);
  const haGuests = configuredHaGuests(context.store);
  // Maintenance mode may have moved an HA guest before the update could shut it down.
  const moved = guests.filter(
    ({ vmid, action }) =>
      action !== 'shutdown' || (haGuests.has(vmid) && guestOwner(context.store, vmid)?.node !== node),
  );
  const stoppedElsewhere = moved.filter(
    ({ vmid, action }) => action === 'shutdown' && !activeHaStatus(context, vmid),
  );
  await startAgain(context, guests);
  abandoned.push(...stoppedElsewhere.filter(isAbandoned));
  if (isHeldBack) {
    if (moved.length > 0)
      context.task.warn(
        msg`[updates.staysInMaintenance] Node '${node}' is in maintenance mode, so its guests do not return`,
      );
    return;
  }
  for (const move of moved.filter((guest) => !haGuests.has(guest.vmid) || abandoned.includes(guest)))
    await forGuest(move.vmid, migrate(context, move, node));
  await waitForHa(context, moved, node, 'return');
  for (const { vmid } of moved) await forGuest(vmid, assertHaReturned(context, vmid, node));
  await warnOfStoppedGuests(
    context,
    node,
    moved.filter(({ vmid }) => !haGuests.has(vmid)),
  );
}

/** Returns the moves that shut a guest down, each with the guest's startup delay in seconds and its step in the order. */
function shutdownsInStartupOrder({ store }: RunContext, moves: readonly RecordedMove[]) {
  const shutdowns = moves.filter(({ action }) => action === 'shutdown');
  const vmids = shutdowns.map(({ vmid }) => vmid);
  return startupGroups(store, vmids).flatMap((group, step) =>
    group.flatMap(({ vmid, up }) =>
      shutdowns.filter((move) => move.vmid === vmid).map((move) => ({ move, up, step })),
    ),
  );
}

async function startAgain(context: RunContext, moves: readonly RecordedMove[]): Promise<void> {
  let delaySeconds = 0;
  const started: { readonly vmid: number; readonly step: number }[] = [];
  for (const { move, up, step } of shutdownsInStartupOrder(context, moves)) {
    const earlier = started.some((guest) => guest.step < step)
      ? started.splice(0).map(({ vmid }) => vmid)
      : [];
    if (earlier.length > 0)
      await waitForReportedServices(context.store, context.client, earlier, context.task);
    for (let waited = 0; waited < delaySeconds; waited += pollSeconds) await context.client.pause();
    const node = guestOwner(context.store, move.vmid)?.node;
    await forGuest(move.vmid, changePower(context, move, node, 'start'));
    started.push({ vmid: move.vmid, step });
    delaySeconds = up;
  }
}

/** The guest may have crashed while it was away, or a user may have stopped it on purpose. */
async function warnOfStoppedGuests(
  { client, store, task }: RunContext,
  node: string,
  moves: readonly GuestMove[],
): Promise<void> {
  if (moves.length === 0) return;
  const running = new Set((await runningGuests(client, node)).map(({ vmid }) => vmid));
  for (const { vmid } of moves)
    if (guestOwner(store, vmid)?.node === node && !running.has(vmid))
      task.warn(
        msg`[updates.returnedStopped] Guest ${vmidWithName(store, vmid)} was running before the update, and is now stopped`,
      );
}

/** Returns undefined if HA does not manage the guest, or keeps it stopped. */
function activeHaStatus({ store }: RunContext, vmid: number): ServiceStatus | undefined {
  const [, status] =
    Object.entries(managerStatus(store).service_status ?? {}).find(([sid]) => vmidOf(sid) === vmid) ?? [];
  return status?.state === 'stopped' || status?.state === 'request_stop' ? undefined : status;
}

/** If the updated node cannot run a guest, HA runs it elsewhere. The other nodes must not be updated then. */
async function assertHaReturned(context: RunContext, vmid: number, node: string): Promise<void> {
  const { store, task } = context;
  if (!activeHaStatus(context, vmid)) return;
  await waitForHaRequest(store, { kind: 'start', vmid }, task.signal);
  if (guestOwner(store, vmid)?.node !== node) throw new RyokanError('failed', notReturned(node));
}

const notReturned = (node: string) =>
  msg`[updates.haNotReturned] HA could not bring it back to node '${node}'. The log of its migration or start task shows why`;

/** Does nothing if the guest is already on the target or no longer exists. */
async function migrate(context: RunContext, move: RecordedMove, target = ''): Promise<void> {
  const { vmid, type } = move;
  const { client, store, task } = context;
  const source = guestOwner(store, vmid)?.node;
  if (source === undefined || source === target) return;
  // An earlier task of this update may have started the migration.
  await waitForTasks(context, source, vmid);
  await context.catchUp();
  if (isReplaced(store, move)) return;
  if (guestOwner(store, vmid)?.node !== source) return migrate(context, move, target);
  task.log(msg`[ha.rebalances] migrating guest ${vmid} to node '${target}'`);
  const isRunning = (await runningGuests(client, source)).some((guest) => guest.vmid === vmid);
  const params = { node: source, vmid, target };
  const upid = await (type === 'qemu'
    ? client.send(source, qemuMigrate, { ...params, online: isRunning, 'with-local-disks': true })
    : client.send(source, lxcMigrate, { ...params, restart: isRunning }));
  await client.waitForTask(upid, (text) => task.warn(onGuest(vmid, text)));
  await context.catchUp();
  if (parseUpid(upid)?.type === 'hamigrate')
    await waitForHaRequest(store, { kind: 'migrate', vmid, target }, task.signal);
}

async function changePower(
  context: RunContext,
  move: RecordedMove,
  node: string | undefined,
  kind: 'start' | 'stop',
): Promise<void> {
  const { client, task } = context;
  const { vmid, type } = move;
  if (node === undefined) return;
  await waitForTasks(context, node, vmid);
  if (isReplaced(context.store, move)) return;
  if ((await runningGuests(client, node)).some((guest) => guest.vmid === vmid) === (kind === 'start')) return;
  task.log(
    kind === 'start'
      ? msg`[updates.startsGuest] Starting guest ${vmid}`
      : msg`[updates.stopsGuest] Shutting down guest ${vmid}`,
  );
  const upid = await (kind === 'start'
    ? client.send(node, type === 'qemu' ? qemuStart : lxcStart, { node, vmid })
    : client.send(node, type === 'qemu' ? qemuShutdown : lxcShutdown, {
        node,
        vmid,
        timeout: shutdownTimeoutOf(context.store, vmid, shutdownTimeoutSeconds),
      }));
  await client.waitForTask(upid, (text) => task.warn(onGuest(vmid, text)));
  if (!parseUpid(upid)?.type.startsWith('ha')) return;
  await context.catchUp();
  await waitForHaRequest(context.store, { kind, vmid }, task.signal);
}

/** Waits until HA has moved its guests among `moves` off the node, or back to it. */
async function waitForHa(
  { client, store, self, task }: RunContext,
  moves: readonly GuestMove[],
  node: string,
  direction: 'leave' | 'return',
): Promise<void> {
  const wanted = new Set(moves.map(({ vmid }) => vmid));
  const tried = new Set<string>();
  let previous = '';
  for (let idleSeconds = 0; ; await client.pause()) {
    const pending = Object.entries(managerStatus(store).service_status ?? {}).filter(([sid, status]) => {
      if (!wanted.has(vmidOf(sid))) return false;
      const hasToMove = direction === 'leave' ? status.node === node : status.maintenance_node === node;
      return status.target !== undefined || (hasToMove && status.state !== 'stopped');
    });
    if (pending.length === 0) return;
    const sids = pending.map(([sid]) => sid).join(', ');
    if (sids !== previous) task.log(msg`[updates.haMoves] Waiting for HA to migrate ${sids}`);
    const isWorking = sids !== previous || pending.some(([, status]) => status.target !== undefined);
    // HA repeats a failed migration indefinitely. A failure from before this wait does not count.
    for (const [sid, { target }] of pending) if (target) tried.add(sid);
    const hasFailed = pending.some(
      ([sid, status]) => tried.has(sid) && status.failed_target && !status.target,
    );
    idleSeconds = isWorking ? 0 : idleSeconds + pollSeconds;
    previous = sids;
    if (!hasFailed && idleSeconds < haIdleTimeoutSeconds) continue;
    const reasons = (await client.get(self, haStatus, {})).flatMap(
      (row): AnyText | [] => textIn(row, 'maintenance-blocker') ?? [],
    );
    const stuck = msg`[updates.haStuck] HA has not migrated ${sids}. Check 'ha-manager status'`;
    throw new RyokanError('failed', joinTexts([stuck, ...reasons], '; '));
  }
}
