/**
 * Predicts what would happen if a node failed now, by running the real manager and agent code on a simulated
 * copy of the current state. The real cluster is not affected.
 */

import { type AnyText, msg } from '@ryokan/api/text.ts';
import { deadlineOf, limits, silenceLimit } from '../cluster/fencing/keys.ts';
import { offlineAfterMs } from '../cluster/fencing/peer-liveness.ts';
import { TimeSlices } from '../util/time-slices.ts';
import { defaultReplicaWaitSeconds, vmidOf } from './configuration.ts';
import { FailoverOutlook, type HaClusterState } from './failover-outlook.ts';
import type { Load } from './placement/load.ts';
import { Simulation } from './simulator/simulation.ts';
import { timings } from './simulator/timing.ts';

export interface GuestForecast {
  readonly sid: string;
  readonly outcome: 'recovered' | 'waiting' | 'moved' | 'lost';
  readonly target?: string;
  /** Time from the failure until the guest is running again. */
  readonly seconds?: number;
  readonly reason?: AnyText;
}

export interface Forecast {
  readonly quorate: boolean;
  readonly guests: readonly GuestForecast[];
  /** For each node, the memory allocated to its guests after recovery, as a fraction of the node's memory. */
  readonly memory: ReadonlyMap<string, number>;
}

/** Simulated time for ongoing operations to settle, and for the other nodes to react to the fence. */
const settleSeconds = 3;
const reactionSeconds = 75;

export async function forecast(present: HaClusterState, failing: string): Promise<Forecast> {
  const { configuration, load, managerStatus, agents } = present;
  const names = present.nodes.map(({ name }) => name);
  const proof = silenceLimit(present.beatOf?.(failing) ?? limits) / 1000;
  const simulation = new Simulation({
    documents: {
      // The wait is added below, because simulating an hour would take too long.
      configuration: { ...configuration, replicaWait: 0 },
      load,
      agents,
      commands: [],
      epochs: {},
      ...(managerStatus ? { managerStatus } : {}),
    },
    nodes: names,
    timing: { ...timings.ryokan, proof },
    log: () => {},
    isQuorum: present.isQuorum,
    blockingReason: (sid, node) => present.blockingReason(sid, node)?.toString(),
    replicaAge: present.replicaAge,
  });
  const { world } = simulation;
  for (const { name, online } of present.nodes) if (online) simulation.power(name, true);
  for (const [sid, guest] of load.guests)
    if (guest.running && configuration.services.has(sid)) world.running.set(sid, new Set([guest.node]));
  const slices = new TimeSlices();
  await simulation.runUntil(settleSeconds, slices);
  const starts = new Map<string, { readonly target: string; readonly seconds: number }>();
  const failure = world.time;
  const delays = agents[failing]?.readiness?.recoveryDelays ?? {};
  world.startDelay = (sid) => delays[vmidOf(sid)] ?? 0;
  // In the worst case, all delayed starts queue on one node.
  const queueSeconds =
    Object.values(delays).reduce((sum, delay) => sum + delay, 0) / timings.ryokan.agent.maxWorkers;
  const { replicaWait = defaultReplicaWaitSeconds } = configuration;
  const replicaDelay = (sid: string, target: string) =>
    load.guests.get(sid)?.node === failing && present.replicaAge?.(sid, target) !== undefined
      ? Math.max(0, offlineAfterMs / 1000 + replicaWait - proof)
      : 0;
  world.onRun = (sid, target) =>
    starts.set(sid, {
      target,
      seconds: Math.ceil(
        world.time - failure + world.timing.start + world.startDelay(sid) + replicaDelay(sid, target),
      ),
    });
  simulation.power(failing, false);
  await simulation.runUntil(settleSeconds + proof + reactionSeconds + queueSeconds, slices);
  const rest = present.nodes.filter(({ name, online }) => online && name !== failing).map(({ name }) => name);
  const quorate = present.isQuorum(rest);
  const outlook = new FailoverOutlook(present);
  const guests = [...load.guests].flatMap(([sid, guest]): GuestForecast[] => {
    if (!guest.running) return [];
    const start = starts.get(sid);
    if (guest.node !== failing) return start ? [{ sid, outcome: 'moved', ...start }] : [];
    const service = configuration.services.get(sid);
    // Simulated guards always work, so a simulated start alone does not prove a recovery.
    if (start && service && !outlook.reasonApartFromTargets(service))
      return [{ sid, outcome: 'recovered', ...start }];
    const reason =
      outlook.unprotectedReason(sid) ?? msg`[ha.noNodeFree] Other guests take the suitable nodes`;
    return [{ sid, outcome: service && service.state !== 'ignored' ? 'waiting' : 'lost', reason }];
  });
  return { quorate, guests, memory: memoryAfterwards(load, rest, starts) };
}

/** Returns how long the guest's node can be without the others before it ends the guest, or undefined for no limit. */
export function outageLimitSeconds(present: HaClusterState, sid: string): number | undefined {
  const node = present.load.guests.get(sid)?.node ?? '';
  const beat = present.beatOf?.(node);
  const methods = present.agents[node]?.readiness?.unfreezable;
  const isEnded = methods
    ? vmidOf(sid) in methods || Object.values(methods).includes('reset')
    : present.configuration.services.has(sid);
  return beat && isEnded ? deadlineOf(beat) : undefined;
}

function memoryAfterwards(
  { nodes, guests }: Load,
  rest: readonly string[],
  starts: ReadonlyMap<string, { readonly target: string }>,
): ReadonlyMap<string, number> {
  const used = new Map(rest.map((name) => [name, 0]));
  for (const [sid, { node, running, size }] of guests) {
    const finalNode = starts.get(sid)?.target ?? node;
    const before = used.get(finalNode);
    if (running && before !== undefined) used.set(finalNode, before + size.memory);
  }
  return new Map(
    [...used].map(([name, memory]) => [name, memory / Math.max(nodes.get(name)?.size.memory ?? 0, 1)]),
  );
}
