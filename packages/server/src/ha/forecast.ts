/**
 * Predicts what would happen if a node failed now, by running the real manager and agent code on a simulated
 * copy of the current state. The real cluster is not affected.
 */
import { msg, type Text } from '@ryokan/api/text.ts';
import type { Configuration } from './configuration.ts';
import type { Revised } from './env.ts';
import { effectiveRules } from './placement/effective-rules.ts';
import type { Load } from './placement/load.ts';
import { Placement } from './placement/placement.ts';
import { Usage } from './placement/usage.ts';
import { Simulation } from './simulator/simulation.ts';
import { timings } from './simulator/timing.ts';
import type { AgentStatus, ManagerStatus } from './status.ts';

export interface HaClusterState {
  readonly configuration: Configuration;
  readonly load: Load;
  readonly nodes: readonly { readonly name: string; readonly online: boolean }[];
  readonly managerStatus: Revised<ManagerStatus> | undefined;
  readonly agents: Readonly<Record<string, AgentStatus>>;
  isQuorum(present: readonly string[]): boolean;
  blockingReason(sid: string, node: string): string | undefined;
}

export interface GuestForecast {
  readonly sid: string;
  readonly outcome: 'recovered' | 'waiting' | 'moved' | 'lost';
  readonly target?: string;
  /** Time from the failure until the guest is running again. */
  readonly seconds?: number;
  readonly reason?: Text;
}

export interface Forecast {
  readonly quorate: boolean;
  readonly guests: readonly GuestForecast[];
  /** For each node, the memory allocated to its guests after recovery, as a fraction of the node's memory. */
  readonly memory: ReadonlyMap<string, number>;
}

/** Simulated time for ongoing operations to settle, and for the other nodes to react to the failure. */
const settleSeconds = 3;
const reactionSeconds = 90;

export async function forecast(present: HaClusterState, failing: string): Promise<Forecast> {
  const { configuration, load, managerStatus, agents } = present;
  const names = present.nodes.map(({ name }) => name);
  const simulation = new Simulation({
    documents: {
      configuration,
      load,
      agents,
      commands: [],
      epochs: {},
      ...(managerStatus ? { managerStatus } : {}),
    },
    nodes: names,
    timing: timings.ryokan,
    log: () => {},
    isQuorum: present.isQuorum,
    blockingReason: present.blockingReason,
  });
  const { world } = simulation;
  for (const { name, online } of present.nodes) if (online) simulation.power(name, true);
  for (const [sid, guest] of load.guests)
    if (guest.running && configuration.services.has(sid)) world.running.set(sid, new Set([guest.node]));
  await simulation.runUntil(settleSeconds);
  const starts = new Map<string, { readonly target: string; readonly seconds: number }>();
  const failure = world.time;
  world.onRun = (sid, target) =>
    starts.set(sid, { target, seconds: Math.ceil(world.time - failure + world.timing.start) });
  simulation.power(failing, false);
  await simulation.runUntil(settleSeconds + reactionSeconds);
  const rest = present.nodes.filter(({ name, online }) => online && name !== failing).map(({ name }) => name);
  const quorate = present.isQuorum(rest);
  const reasonOf = reasons(present, world.documents.managerStatus?.value, rest, quorate);
  const guests = [...load.guests].flatMap(([sid, guest]): GuestForecast[] => {
    if (!guest.running) return [];
    const start = starts.get(sid);
    if (guest.node !== failing) return start ? [{ sid, outcome: 'moved', ...start }] : [];
    if (start) return [{ sid, outcome: 'recovered', ...start }];
    const isManaged = configuration.services.has(sid) && configuration.services.get(sid)?.state !== 'ignored';
    return [{ sid, outcome: isManaged ? 'waiting' : 'lost', reason: reasonOf(sid) }];
  });
  return { quorate, guests, memory: memoryAfterwards(load, rest, starts) };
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

/** Returns a function that explains why a guest from the failed node would not be started on another node. */
function reasons(
  present: HaClusterState,
  status: ManagerStatus | undefined,
  rest: readonly string[],
  quorate: boolean,
): (sid: string) => Text {
  const { configuration, load } = present;
  const rules = effectiveRules(
    configuration.rules,
    present.nodes.map(({ name }) => name),
  );
  const seats = new Map(
    Object.entries(status?.service_status ?? {})
      .filter(([, { state }]) => state === 'started')
      .map(([sid, { node, target }]) => [sid, { node, target }]),
  );
  const usage = new Usage('basic', load);
  const view = { available: () => rest, rules, seats, usage, blockingReason: present.blockingReason };
  const placement = new Placement(view);
  const describeRefusal = (sid: string, node: string): Text => {
    const refusal = placement.refusal(sid, node);
    if (refusal === 'node-affinity') return msg('ha.refusedByRule')`${node}: a rule forbids it`;
    if (refusal === 'resource-affinity')
      return msg(
        'ha.refusedByOpponent',
      )`${node}: it must not run with ${placement.opponentsOn(sid, node).join(', ')}`;
    return msg('ha.refusedByObstacle')`${node}: ${present.blockingReason(sid, node) ?? 'not available'}`;
  };
  return (sid) => {
    const service = configuration.services.get(sid);
    if (!service) return msg('ha.notManaged')`It is not an HA resource`;
    if (service.state === 'ignored') return msg('ha.isIgnored')`Its requested state is ignored`;
    if (service.state !== 'started') return msg('ha.notRequested')`Its requested state is ${service.state}`;
    if (status?.disarm) return msg('ha.isDisarmed')`High availability is disarmed`;
    if (!quorate) return msg('ha.noQuorumLeft')`The other nodes have no quorum without this node`;
    if (rest.length === 0) return msg('ha.noNodeLeft')`No other node is online`;
    return rest
      .map((node) => describeRefusal(sid, node))
      .reduce((all, reason) => msg('ha.reasonList')`${all}; ${reason}`);
  };
}
