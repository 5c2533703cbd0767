/** One round: a step, a fault or both at once, followed by the checks of the invariants. */

import { join } from 'node:path';
import type { ManagerStatus } from '@ryokan/server/ha/status.ts';
import { sleep, waitFor } from '../../support/node/wait.ts';
import { filesBelow, filesInUse, missingRecords } from './disks.ts';
import type { Fault } from './faults.ts';
import { type GuestPlan, guests, serviceOf } from './guests.ts';
import type { Host } from './host.ts';
import type { Rewind } from './ledger.ts';
import { type HaRow, settle } from './settle.ts';
import type { Site } from './site.ts';
import type { Step } from './steps.ts';

const settleTimeoutMs = 60_000;
/** Generous, because several guests fail over at once. failover.test.ts measures the time. */
const failoverTimeoutSeconds = 45;
/** A longer pause between two writes means that the guest was frozen. */
const maxUnnoticedPauseMs = 4000;

/**
 * HA refuses a move that it would not carry out. A settled cluster guarantees only one target for
 * each guest. Another may still lack its replica after a rejoin or the reuse of a VMID, or its agent may be starting.
 */
const rightfulRefusal =
  /HA cannot carry out the request for '\w+:\d+': (node '\w+' has no copy of its disks|the HA agent of node '\w+' does not respond|node '\w+' is shutting down or restarting|it is already on node)/;

export interface Round {
  readonly step?: Step | undefined;
  readonly strike?: { readonly fault: Fault; readonly victim: Host; readonly delayMs: number } | undefined;
}

/** What the cluster claimed, and what the guests had written, before the round. */
interface Before {
  readonly time: number;
  readonly boots: ReadonlyMap<GuestPlan, number | undefined>;
  readonly protectedGuests: readonly GuestPlan[];
  /** Containers that restart to return after a maintenance. They wait for their replica, which can outlast a round. */
  readonly returning: readonly GuestPlan[];
  /** The reported time of each replica in ms since the epoch, by `VMID/NODE`. */
  readonly replicaTimes: ReadonlyMap<string, number>;
}

const inSeconds = (ms: number): number => Math.round(ms / 1000);

/** Returns whether the step succeeded. Throws if an invariant is violated. */
export async function playRound(site: Site, round: Round, note: (text: string) => void): Promise<boolean> {
  const { step, strike } = round;
  const before = await readBefore(site);
  site.observer.forgetVisits();
  const outcome = (step?.run() ?? Promise.resolve()).then(
    () => undefined,
    (error: unknown) => error,
  );
  if (strike) await injectAndHeal(site, round, before, note);
  // A step that takes a node out must end first, or it would stop the node again.
  if (!strike || step?.takesNodeOut) await outcome;
  await startNodes(site);
  const healedAt = Date.now();
  const error = await outcome;
  if (error && !strike && !rightfulRefusal.test(String(error)))
    throw new Error(`the step failed without a fault: ${error}`, { cause: error });
  if (error) note(`the step failed: ${String(error).trim().split('\n').at(-1)}`);
  await startNodes(site);
  if (step?.finish) await retry(() => step.finish?.(!error), healedAt + settleTimeoutMs);
  // A watchdog that the fault has triggered can reset its node seconds after the fault has healed.
  const rebootVictim = async () => {
    if (strike && !strike.victim.node.isOn) await startNodes(site);
  };
  // The operator's remedy may start new work, which gets its own time.
  await settle(site, (step?.finish ? Date.now() : healedAt) + settleTimeoutMs, rebootVictim);
  const pauses = guests.map((guest) => inSeconds(site.observer.ledgerOf(guest).longestPauseMs(before.time)));
  note(`settled ${inSeconds(Date.now() - healedAt)} s later; the guests paused for ${pauses.join(', ')} s`);
  const violations = guests.flatMap((guest) => judge(site, guest, round, before, note));
  violations.push(...site.observer.violations);
  if (violations.length > 0) throw new Error(violations.slice(0, 10).join('\n'));
  return !error;
}

async function readBefore(site: Site): Promise<Before> {
  const services = await site.host('pve1').get<HaRow[]>('/cluster/ha/status/current');
  const { manager_status: manager } = await site
    .host('pve1')
    .get<{ manager_status: Partial<ManagerStatus> }>('/cluster/ha/status/manager_status');
  const isReturning = (guest: GuestPlan) => {
    const status = manager.service_status?.[serviceOf(guest)];
    return guest.type === 'lxc' && (status?.maintenance_node !== undefined || status?.state === 'relocate');
  };
  const replicaTimes = new Map<string, number>();
  // A time in the future was recorded during a clock jump and says nothing about the observer's clock.
  for (const guest of guests.filter(({ replicas }) => replicas > 0))
    for (const { target, last_sync: time = 0 } of await site.jobsOf(guest, site.hostOf(guest)))
      if (time * 1000 <= Date.now()) replicaTimes.set(`${guest.vmid}/${target}`, time * 1000);
  return {
    time: Date.now(),
    boots: new Map(guests.map((guest) => [guest, site.observer.ledgerOf(guest).last?.boot])),
    protectedGuests: guests.filter((guest) =>
      services.some((row) => row.sid === serviceOf(guest) && row.protected !== 0),
    ),
    returning: guests.filter(isReturning),
    replicaTimes,
  };
}

async function injectAndHeal(site: Site, round: Round, before: Before, note: (text: string) => void) {
  const { fault, victim, delayMs } = round.strike as NonNullable<Round['strike']>;
  await sleep(delayMs);
  await fault.inject();
  const start = Date.now();
  await sleep(fault.durationSeconds * 1000);
  if (fault.mustFailOver && round.step?.changesProtection) await sleep(25_000);
  else if (fault.mustFailOver) {
    const writesElsewhere = (guest: GuestPlan) => {
      const nodes = site.observer.instancesOf(guest).map(({ node }) => node);
      const lastWrite = site.observer.ledgerOf(guest).last?.time ?? 0;
      return nodes.length === 1 && nodes[0] !== victim.name && lastWrite > start + 15_000;
    };
    const waiting = () => before.protectedGuests.filter((guest) => !writesElsewhere(guest));
    await waitFor(() => waiting().length === 0, {
      timeout: failoverTimeoutSeconds,
      what: () => `invariant 3: failover of the protected guests ${waiting().map(({ vmid }) => vmid)}`,
    });
    note(`all protected guests write ${inSeconds(Date.now() - start)} s after the fault`);
  }
  await fault.heal();
}

/** Boots the nodes that a fault, a step or the watchdog has switched off, and starts daemons as systemd would. */
async function startNodes(site: Site): Promise<void> {
  for (const host of site.hosts) {
    const start = async () => {
      if (!host.node.isOn) await host.node.cutPower().then(() => host.boot());
      else if (host.processes('daemon').length === 0) await host.up();
    };
    await retry(start, Date.now() + 30_000);
  }
}

async function retry(work: () => Promise<unknown> | undefined, deadline: number): Promise<void> {
  for (; ; await sleep(2000))
    try {
      await work();
      return;
    } catch (error) {
      if (Date.now() > deadline) throw new Error(`invariant 4: the operator cannot go on: ${error}`);
    }
}

/** Checks invariants 2 and 5 for one guest. */
function judge(
  site: Site,
  guest: GuestPlan,
  round: Round,
  before: Before,
  note: (text: string) => void,
): string[] {
  const { step, strike } = round;
  const ledger = site.observer.ledgerOf(guest);
  const violations: string[] = [];
  // A fault that spares running guests can still interrupt a migration, which may end with a restart.
  const wasHit = strike !== undefined && site.observer.wasOn(guest, strike.victim.name);
  const mayRestart =
    strike?.fault.restartsAll ||
    step?.restarts?.includes(guest) ||
    before.returning.includes(guest) ||
    (wasHit && (step || !strike.fault.sparesGuests));
  if (ledger.last?.boot !== before.boots.get(guest) && !mayRestart)
    violations.push(`invariant 5: guest ${guest.vmid} was restarted on a healthy node`);
  if (strike?.fault.isUnnoticed && ledger.longestPauseMs(before.time) > maxUnnoticedPauseMs)
    violations.push(`invariant 5: guest ${guest.vmid} was frozen on a healthy node`);
  for (const rewind of ledger.rewinds.splice(0)) {
    const isFailover = wasHit && !strike.fault.sparesGuests && guest.replicas > 0;
    const problem = isFailover
      ? judgeFailover(site, guest, rewind, before)
      : 'without a failover to a replica';
    const text = `guest ${guest.vmid} lost ${rewind.lost.length} records when it booted on ${rewind.node}`;
    if (problem) violations.push(`invariant 2: ${text}, ${problem}`);
    else note(`${text}; they are set aside`);
  }
  const files = site.observer.instancesOf(guest).flatMap(({ pid }) => filesInUse(guest, pid));
  const missing = files.map((file) => missingRecords(guest, file, ledger.entries));
  if (!missing.some(({ length }) => length === 0))
    violations.push(`invariant 2: the disk of guest ${guest.vmid} lacks record ${missing[0]?.[0]?.number}`);
  return violations;
}

/** Returns why the loss of records at a failover is not acceptable, if it is not. */
function judgeFailover(site: Site, guest: GuestPlan, rewind: Rewind, before: Before): string | undefined {
  const [oldest, newest] = [rewind.lost[0], rewind.lost.at(-1)];
  if (!oldest || !newest?.node) return 'on an unknown node';
  if (oldest.time < (before.replicaTimes.get(`${guest.vmid}/${rewind.node}`) ?? 0))
    return 'although the replica was reported to be newer than some of them';
  // A live migration just before the fault can leave the observer unsure which node wrote the last records.
  const folders = site.hosts.map((host) =>
    guest.type === 'lxc' ? host.pool : join(host.node.data, 'storage'),
  );
  const files = folders.flatMap((folder) => filesBelow(guest, folder));
  const isKept = files.some((file) => missingRecords(guest, file, rewind.lost).length === 0);
  return isKept ? undefined : `and the newer disk of ${newest.node} was not set aside`;
}
