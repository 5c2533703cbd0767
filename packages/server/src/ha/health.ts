/** Health checks for high availability: this node's protection, failed guests, each guest's failover, and the spare memory. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import type { GuestNameOf } from '../guests/guest-name.ts';
import { type Finding, finding, type HealthCheck } from '../host/health-check.ts';
import { vmidOf } from './configuration.ts';
import type { HaClusterState } from './failover-outlook.ts';
import { errorStateReason, FailoverOutlook } from './failover-outlook.ts';
import { resignationAdvice, resignationText } from './resignation/texts.ts';
import type { HighAvailability } from './service.ts';

export const haProtectionCheck = ({ env }: HighAvailability): HealthCheck => ({
  id: 'ha-protection',
  run() {
    const { blockingReason } = env.protection;
    const remedy = msg`[health.haRemedy] Remove the cause. 'ha-manager status' shows the present state.`;
    const unfenced = [...env.failedFences].map(([vmid, reason]) =>
      finding(`ha-unfenced-${vmid}`, 'danger', reason, { subject: `guest/${vmid}` }),
    );
    if (blockingReason === undefined) return unfenced;
    const text = msg`[node.noHa] HA guests cannot run on this node: ${blockingReason}`;
    return [finding('ha', 'warning', text, { remedy }), ...unfenced];
  },
});

/** Number of guests that are checked without yielding to other work. */
const guestsPerTurn = 25;

/** Returns the HA state of a guest that HA is unable to run. */
function failureOf({ managerStatus }: HaClusterState, sid: string): 'error' | 'recovery' | undefined {
  const state = managerStatus?.value.service_status[sid]?.state;
  return state === 'error' || state === 'recovery' ? state : undefined;
}

const resignationFindings = ({ nodes, beatOf }: HaClusterState): Finding[] =>
  nodes.flatMap(({ name, hasResigned }) => {
    const cause = hasResigned ? beatOf?.(name)?.resigned?.cause : undefined;
    if (!cause) return [];
    const details = { subject: `node/${name}`, remedy: resignationAdvice(name, cause) } as const;
    const severity = cause === 'disk' ? 'danger' : 'warning';
    return finding(`ha-resigned-${name}`, severity, resignationText(name, cause), details);
  });

/** Reports the nodes that have resigned, and the guests in the states error and recovery, also on a single node. */
export const failedGuestsCheck = (state: () => HaClusterState, nameOf: GuestNameOf): HealthCheck => ({
  id: 'ha-guests',
  scope: 'cluster',
  intervalMs: 60_000,
  async run() {
    const present = state();
    const failed = [...present.configuration.services.values()].filter(({ sid }) => failureOf(present, sid));
    const findings = resignationFindings(present);
    if (failed.length === 0) return findings;
    const outlook = new FailoverOutlook(present);
    for (const [index, { sid, node }] of failed.entries()) {
      if (index % guestsPerTurn === guestsPerTurn - 1) await nextTurn();
      findings.push(
        failureOf(present, sid) === 'error'
          ? errorFinding(sid, nameOf)
          : recoveryFinding(sid, nameOf, outlook.noTargetReason(sid, node)),
      );
    }
    return findings;
  },
});

function errorFinding(sid: string, nameOf: GuestNameOf): Finding {
  const vmid = vmidOf(sid);
  const text = msg`[health.haError] ${nameOf(vmid)} has failed, and HA no longer restarts it.`;
  return finding(`ha-error-${vmid}`, 'danger', text, {
    subject: `guest/${vmid}`,
    remedy: errorStateReason(sid),
  });
}

function recoveryFinding(sid: string, nameOf: GuestNameOf, evidence: AnyText | undefined): Finding {
  const vmid = vmidOf(sid);
  const text = msg`[health.haRecovery] ${nameOf(vmid)} is down, and HA waits for a node that can run it.`;
  const remedy = msg`[health.haRecoveryRemedy] Start its node again, or remove what keeps the other nodes from running it. HA then starts the guest.`;
  return finding(`ha-recovery-${vmid}`, 'danger', text, { subject: `guest/${vmid}`, evidence, remedy });
}

/** `stateForFailure` returns the state in which to evaluate the failure of a node. */
export const failoverCheck = (
  stateForFailure: () => Promise<HaClusterState>,
  nameOf: GuestNameOf,
): HealthCheck => ({
  id: 'ha-failover',
  scope: 'cluster',
  intervalMs: 60_000,
  async run() {
    const present = await stateForFailure();
    const started = [...present.configuration.services.values()].filter(({ state }) => state === 'started');
    // On a single node, HA only restarts guests.
    if (started.length === 0 || present.nodes.length < 2) return [];
    const outlook = new FailoverOutlook(present);
    const findings: Finding[] = [];
    for (const [index, { sid }] of started.entries()) {
      if (index % guestsPerTurn === guestsPerTurn - 1) await nextTurn();
      if (failureOf(present, sid)) continue;
      const evidence = outlook.unprotectedReason(sid);
      if (evidence === undefined) continue;
      const vmid = vmidOf(sid);
      findings.push(
        finding(
          `failover-${vmid}`,
          'warning',
          msg`[health.noFailover] ${nameOf(vmid)} cannot fail over to another node.`,
          {
            subject: `guest/${vmid}`,
            evidence,
            remedy: msg`[health.haRemedy] Remove the cause. 'ha-manager status' shows the present state.`,
          },
        ),
      );
    }
    return findings;
  },
});

/**
 * Checks the loss of each node, because the node with the most memory is not always the hardest to replace. As in
 * the forecast of a failure, a guest needs all of its configured memory.
 */
export const capacityCheck = (state: () => HaClusterState): HealthCheck => ({
  id: 'capacity',
  scope: 'cluster',
  intervalMs: 60_000,
  async run() {
    const present = state();
    const isHa = (sid: string) => present.configuration.services.get(sid)?.state === 'started';
    const isAlone = present.nodes.length > 1 && present.nodes.filter(({ online }) => online).length < 2;
    if (isAlone && [...present.configuration.services.keys()].some(isHa))
      throw new RyokanError(
        'state',
        msg`[health.capacityAlone] no other node is online to take over the HA guests`,
      );
    let outlook: FailoverOutlook | undefined;
    const canRunOn = (sid: string, node: string) => {
      outlook ??= new FailoverOutlook(present);
      return outlook.refusal(sid, node) === undefined;
    };
    // The possible targets are expensive to find, and do not matter if memory is short on all nodes together.
    const ofHa = (await worstShortfall(present, isHa)) ?? (await worstShortfall(present, isHa, canRunOn));
    const shortfall = ofHa ?? (await worstShortfall(present, () => true));
    if (!shortfall) return [];
    const { node, needed, free, unplaced } = shortfall;
    const text = ofHa
      ? msg`[health.noHaCapacity] If node '${node}' fails, the other nodes lack the memory for its HA guests.`
      : msg`[health.noCapacity] If node '${node}' fails, the other nodes lack the memory for all of its guests.`;
    return [
      finding('capacity', ofHa ? 'warning' : 'info', text, {
        evidence: msg`[health.capacityEvidence] The guests need ${readableSize(needed)}, and the other nodes have ${readableSize(free)} unallocated. Guests with ${readableSize(unplaced)} fit on no node.`,
        remedy: msg`[health.capacityRemedy] Add memory or a node, or reduce the memory of guests.`,
      }),
    ];
  },
});

interface MovingGuest {
  readonly memory: number;
  readonly targets: readonly string[];
}

const sum = (values: readonly number[]) => values.reduce((total, value) => total + value, 0);

/** Without `canRunOn`, every guest can run on every node. */
async function worstShortfall(
  { load, nodes, managerStatus }: HaClusterState,
  mustMove: (sid: string) => boolean,
  canRunOn?: (sid: string, node: string) => boolean,
) {
  const online = nodes.filter((node) => node.online).map(({ name }) => name);
  if (online.length < 2) return undefined;
  const running = [...load.guests].filter(([, guest]) => guest.running);
  const unallocated = new Map(online.map((name) => [name, load.nodes.get(name)?.size.memory ?? 0]));
  for (const [, { node, size }] of running) unallocated.set(node, (unallocated.get(node) ?? 0) - size.memory);
  const freeOn = (node: string) => Math.max(0, unallocated.get(node) ?? 0);
  const shortfalls = [];
  for (const node of online) {
    const others = online.filter(
      (other) => other !== node && !managerStatus?.value.node_request?.[other]?.maintenance,
    );
    const moving = running.filter(([sid, guest]) => guest.node === node && mustMove(sid));
    const needed = sum(moving.map(([, { size }]) => size.memory));
    if (others.length > 0 && others.every((other) => freeOn(other) >= needed)) continue;
    const guests: MovingGuest[] = [];
    for (const [index, [sid, { size }]] of moving.entries()) {
      if (canRunOn && index % guestsPerTurn === guestsPerTurn - 1) await nextTurn();
      const allowed = canRunOn ? others.filter((other) => canRunOn(sid, other)) : others;
      // The check `ha-failover` reports a guest that has no target at all.
      guests.push({ memory: size.memory, targets: allowed.length > 0 ? allowed : others });
    }
    const free = sum([...new Set(guests.flatMap(({ targets }) => targets))].map(freeOn));
    shortfalls.push({ node, needed, free, unplaced: unplacedBytes(guests, freeOn) });
  }
  return shortfalls.filter(({ unplaced }) => unplaced > 0).sort((a, b) => b.unplaced - a.unplaced)[0];
}

/** Places the guests by best fit: first those with the fewest targets, and among them the largest. */
function unplacedBytes(guests: readonly MovingGuest[], freeOn: (node: string) => number): number {
  const remaining = new Map<string, number>();
  const left = (node: string) => remaining.get(node) ?? freeOn(node);
  const ordered = [...guests].sort((a, b) => a.targets.length - b.targets.length || b.memory - a.memory);
  let unplaced = 0;
  for (const { memory, targets } of ordered) {
    const [target] = targets.filter((node) => left(node) >= memory).sort((a, b) => left(a) - left(b));
    if (target === undefined) unplaced += memory;
    else remaining.set(target, left(target) - memory);
  }
  return unplaced;
}
