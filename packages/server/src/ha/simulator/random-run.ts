/**
 * Simulates a random cluster with random rules, faults and operator steps, on the real manager, agent and
 * fencing code. No guest may ever run twice, no strict rule may be violated, and a guard may kill a guest
 * only after a fence or a change of its owner. Once all faults are cleared, every service must run again and must survive the failure of its
 * node. Runs are deterministic for a given seed.
 */

import { effectiveRules } from '../placement/effective-rules.ts';
import { parseRules } from '../rules.ts';
import type { ServiceConfig } from '../status.ts';
import { execute } from './commands.ts';
import { FencingTrial } from './fencing-trial.ts';
import { formatLogLine } from './play.ts';
import { serviceOf } from './scenario.ts';
import { Simulation } from './simulation.ts';
import { timings } from './timing.ts';
import type { Documents, World } from './world.ts';

/** Duration of the fault phase, and maximum duration of the recovery phase that follows. */
const faultPhaseSeconds = 240;
const maxRecoverySeconds = 250;
/**
 * Time without any change after which the cluster counts as stable. It exceeds every delay in the manager and
 * the agents.
 */
const stableSeconds = 66;

/**
 * Most runs use three-second rounds, so that 10,000 of them finish in reasonable time. A slow store needs the
 * real interval between heartbeats.
 */
const roundLengths = [3, 3, 3, 3, 1];
/** Every third seed runs the real fencing code, which takes several times as long. */
const realFencingInterval = 3;
/** Longest heartbeat latency that must not cost a guest. A slow leader is replaced within a few seconds. */
const maxLatencySeconds = 4;

/** Runs one simulation. If a check fails, throws an error that contains the seed and the log. */
export async function randomRun(seed: number): Promise<void> {
  const random = new Random(seed);
  const log: string[] = [];
  const nodes = ['n1', 'n2', 'n3', 'n4', 'n5'].slice(0, random.pick([3, 3, 4, 5]));
  const documents = randomDocuments(random, nodes);
  const realFencing = seed % realFencingInterval === 0;
  const round = realFencing ? random.pick(roundLengths) : 3;
  let injectFaults = true;
  const simulation = new Simulation({
    documents,
    nodes,
    timing: { ...timings.ryokan, round },
    realFencing,
    log: (line) => log.push(formatLogLine(line)),
    faults: {
      fails: () => injectFaults && random.chance(0.04),
      losesAnswer: () => injectFaults && random.chance(0.01),
    },
  });
  const { world } = simulation;
  world.onRun = (sid, node) => assertValidPlacement(world, nodes, sid, node);
  world.fencesStorage = true;
  const trial = new FencingTrial(simulation);
  const act = (command: string) => {
    trial.noteOutages();
    log.push(`        ${world.time}: ${command}`);
    execute(simulation, command);
  };
  const pass = (seconds: number) => simulation.runUntil(world.time + seconds);
  const step = (name: string, run: () => void) => {
    log.push(`        ${world.time}: ${name}`);
    run();
  };
  /** Faults that hit all nodes at once. */
  const outages = {
    async switchReboot() {
      for (const node of nodes) act(`network ${node} off`);
      await pass(15 + random.number(110));
      for (const node of random.shuffle(nodes)) {
        act(`network ${node} on`);
        await pass(random.number(25));
      }
    },
    async flapping() {
      for (const state of ['off', 'on', 'off', 'on', 'off', 'on']) {
        for (const node of nodes) act(`network ${node} ${state}`);
        await pass(1 + random.number(14));
      }
    },
    async slowDisks() {
      world.isStalled = true;
      step('etcd stalls', () => trial.noteOutages());
      await pass(random.number(60));
      if (!injectFaults) trial.assertNoneFrozen();
      step('etcd continues', () => trial.noteOutages());
      world.isStalled = false;
    },
  };
  /** What an administrator may try while `node` is in trouble. Its network returns at some point in between. */
  const intervene = async (node: string) => {
    const by = random.pick(nodes);
    const sid = random.pick([...documents.configuration.services.keys()]);
    const actions = [
      () => act(`network ${node} on`),
      () => act(`crm ${by} recover-now`),
      () => act(`service ${sid} stop 0`),
      () => act(randomCommand(random, nodes, documents)),
      () => {
        log.push(`        ${world.time}: fence ${node} on ${by}`);
        return trial.fence(node, by);
      },
    ];
    for (const action of random.shuffle(actions).slice(random.number(3))) {
      await action();
      await pass(random.number(12));
    }
  };
  /** Sequences that single random commands would rarely form. */
  const procedures: readonly ((node: string, sid: string) => Promise<void>)[] = [
    async function repairWhileDisarmed(node, sid) {
      act(`power ${node} off`);
      await pass(random.number(30));
      act(`crm ${node} disarm-ha ignore`);
      await pass(15);
      act(`power ${node} on`);
      await pass(24);
      step(`migrate ${sid} to ${node} past HA`, () => trial.migrateUnmanaged(sid, node));
      await pass(random.number(7));
      act(`crm ${node} arm-ha`);
    },
    async function changeNetwork(node) {
      act(`crm ${node} disarm-ha freeze`);
      await pass(random.number(15));
      act(`network ${node} off`);
      await pass(random.number(25));
      act(`network ${node} on`);
      act(`crm ${node} arm-ha`);
    },
    async function restoreConfig() {
      step('back up the config', () => trial.backUp());
      act(randomCommand(random, nodes, documents));
      await pass(random.number(25));
      step('restore the config', () => trial.restore());
    },
    async function moveConfigInOutage(node, sid) {
      const owner = world.ownerOf(sid) ?? '';
      const { configuration, managerStatus } = world.documents;
      const { disarm, service_status } = managerStatus?.value ?? {};
      const status = service_status?.[sid];
      const isSettled = status?.state === 'started' && status.running && status.node === owner && !status.cmd;
      const isGuarded =
        world.node(owner).beat !== undefined && !disarm && world.documents.commands.length === 0;
      // The user would have to obey the rules. Without a guard, only the user can know that a node is off.
      if (!isSettled || !isGuarded || node === owner || configuration.rules.length > 0) return;
      const cut = random.pick([[], [owner], nodes]);
      for (const name of cut) act(`network ${name} off`);
      await pass(cut.length === 0 ? 0 : random.number(15));
      for (const name of cut) if (name !== owner) act(`network ${name} on`);
      for (const target of random.pick([[node], [node, owner]])) {
        trial.forfeitProof(sid);
        act(`service ${sid} move-config ${target}`);
        await pass(random.number(10));
      }
      act(`network ${owner} on`);
    },
    async function loseDisk(node) {
      step(`the disk of ${node} dies`, () => trial.killDisk(node));
      for (const sid of documents.configuration.services.keys()) {
        if (world.isRunning(sid, node) && random.chance(0.5))
          step(`${sid} crashes`, () => world.stop(sid, node));
        await pass(random.number(8));
      }
      await intervene(node);
      step(`replace the disk of ${node}`, () => trial.replace(node));
    },
    async function interruptDisks(node) {
      const affected = random.pick([[node], [node], nodes]);
      for (const name of affected) step(`the disk of ${name} fails`, () => trial.killDisk(name));
      await pass(random.number(25));
      for (const sid of documents.configuration.services.keys())
        if (world.isRunning(sid, node) && random.chance(0.5))
          step(`${sid} crashes`, () => world.stop(sid, node));
      await pass(random.number(25));
      for (const name of affected) step(`the disk of ${name} works again`, () => trial.reviveDisk(name));
    },
    async function interveneInOutage(node) {
      const cut = random.pick([[], [node], nodes]);
      for (const name of cut) act(`network ${name} off`);
      await pass(random.number(25));
      for (const name of cut) if (name !== node) act(`network ${name} on`);
      await intervene(node);
      step(`reboot ${node}`, () => trial.replace(node));
    },
    async function staggeredBoot() {
      for (const node of nodes) act(`power ${node} off`);
      for (const node of random.shuffle(nodes)) {
        act(`power ${node} on`);
        await pass(random.number(25));
      }
    },
    ...Object.values(outages),
    async function slowStore() {
      const latency = round === 1 ? 1 + random.number(maxLatencySeconds) : 0;
      // A lost response on top of this latency exceeds the guard's deadline.
      injectFaults = false;
      await pass(latency);
      step(`heartbeats take ${latency} s`, () => trial.slowStore(latency));
      await pass(5 * latency);
      trial.slowStore(0);
      await pass(latency);
      injectFaults = true;
    },
  ];
  try {
    for (const node of nodes) act(`power ${node} on`);
    while (world.time < faultPhaseSeconds) {
      if (realFencing && random.chance(0.15))
        await random.pick(procedures)(
          random.pick(nodes),
          random.pick([...documents.configuration.services.keys()]),
        );
      else act(randomCommand(random, nodes, documents));
      await pass(random.number(25));
    }
    injectFaults = false;
    // Cancel pending shutdowns. With the `migrate` policy, a shutdown waits forever if a strict rule pins a
    // service to the node.
    for (const node of nodes) simulation.end(node, undefined);
    for (const command of repairs(nodes)) act(command);
    await settle(simulation);
    // A service in the error state needs user intervention, so disable it before starting it again.
    for (const [sid, { state }] of Object.entries(world.documents.managerStatus?.value.service_status ?? {}))
      if (state === 'error') act(`service ${sid} disabled`);
    await simulation.runUntil(world.time + 30);
    for (const sid of documents.configuration.services.keys()) act(`service ${sid} started`);
    await settle(simulation);
    assertAllRunning(world);
    if (!realFencing) return;
    await trial.assertRidesOut(random.pick(Object.values(outages)));
    act('crm n1 recover-now');
    await pass(15);
    const [failing = '', other = ''] = random.shuffle(nodes);
    const failure = random.pick(['power', 'power', 'disk', 'fence'] as const);
    log.push(`        ${world.time}: ${failing} fails: ${failure}`);
    await trial.assertFailover(failing, failure, other);
  } catch (error) {
    log.push(describe(documents));
    const reason = error instanceof Error ? error.message : String(error);
    throw new Error(`seed ${seed}: ${reason}\n${log.slice(-150).join('\n')}`, { cause: error });
  }
}

/** Runs until nothing changes anymore or the recovery phase times out. */
async function settle(simulation: Simulation): Promise<void> {
  const { world } = simulation;
  const state = () =>
    JSON.stringify([
      world.documents.managerStatus?.value.service_status,
      [...world.running].map(([sid, nodes]) => [sid, ...nodes]),
    ]);
  let last = '';
  for (const end = world.time + maxRecoverySeconds; world.time < end;) {
    await simulation.runUntil(Math.min(end, world.time + stableSeconds));
    const now = state();
    if (now === last) return;
    last = now;
  }
}

function assertValidPlacement(
  { running, frozen, documents }: World,
  nodes: readonly string[],
  sid: string,
  node: string,
): void {
  const on = [...(running.get(sid) ?? [])].filter((name) => !frozen.has(`${sid}@${name}`));
  if (on.length > 1) throw new Error(`${sid} runs on ${on.join(' and ')}`);
  const rules = effectiveRules(documents.configuration.rules, nodes);
  const rule = rules.nodeRules.get(sid);
  if (rule?.strict && rule.nodes.has(node) !== (rule.affinity === 'positive'))
    throw new Error(`${sid} runs on ${node} against rule ${rule.id}`);
  for (const opponent of rules.opponents.get(sid) ?? [])
    if (running.get(opponent)?.has(node)) throw new Error(`${sid} runs on ${node} together with ${opponent}`);
}

function assertAllRunning({ running, documents }: World): void {
  const { services, rules } = documents.configuration;
  const groups = effectiveRules(rules, [...documents.load.nodes.keys()]).groups;
  for (const { sid, node = '' } of services.values()) {
    const on = [...(running.get(sid) ?? [])];
    if (on.length !== 1 || on[0] !== node)
      throw new Error(`${sid} of ${node} runs on ${on.join(' and ') || 'no node'}`);
    for (const other of groups.get(sid) ?? [])
      if (services.get(other)?.node !== node) throw new Error(`${sid} and ${other} are not together`);
  }
}

/** Returns the initial rules and services as JSON. */
const describe = ({ configuration }: Documents): string =>
  JSON.stringify([configuration.rules, [...configuration.services.values()]], (_key, value: unknown) =>
    value instanceof Map ? Object.fromEntries(value) : value,
  );

function repairs(nodes: readonly string[]): string[] {
  return nodes.flatMap((node) => [
    `power ${node} on`,
    `network ${node} on`,
    `cfs ${node} rw on`,
    `cfs ${node} update on`,
    `crm ${node} start`,
    `crm ${node} disable-node-maintenance`,
    `crm ${node} arm-ha`,
  ]);
}

function randomCommand(random: Random, nodes: readonly string[], { configuration }: Documents): string {
  const node = random.pick(nodes);
  const sid = random.pick([...configuration.services.keys()]);
  const flag = random.pick(['on', 'off']);
  return random.pick([
    ...[`power ${node} ${flag}`, `network ${node} ${flag}`, `power ${node} on`, `network ${node} on`],
    ...[
      `cfs ${node} rw ${flag}`,
      `cfs ${node} update ${flag}`,
      `crm ${node} ${random.pick(['start', 'stop'])}`,
    ],
    ...[
      `reboot ${node}`,
      `shutdown ${node}`,
      `restart-lrm ${node}`,
      `skip-round ${node} lrm ${random.number(9)}`,
    ],
    ...[`crm ${node} enable-node-maintenance`, `crm ${node} disable-node-maintenance`],
    ...[
      `crm ${node} disarm-ha ${random.pick(['freeze', 'ignore'])}`,
      `crm ${node} arm-ha`,
      `crm ${node} arm-ha`,
    ],
    ...[`service ${sid} migrate ${node}`, `service ${sid} relocate ${node}`, `service ${sid} stop 0`],
    ...[
      `service ${sid} stopped`,
      `service ${sid} disabled`,
      `service ${sid} started`,
      `service ${sid} started`,
    ],
  ]);
}

function randomDocuments(random: Random, nodes: readonly string[]): Documents {
  const services = Array.from({ length: 2 + random.number(6) }, (_one, index): ServiceConfig => {
    const sid = `${random.pick(['vm', 'vm', 'ct'])}:${101 + index}`;
    const options = {
      failback: random.number(2),
      max_relocate: random.number(3),
      max_restart: random.number(3),
    };
    return serviceOf(sid, {
      node: random.pick(nodes),
      state: random.pick(['started', 'started', 'stopped']),
      ...options,
    });
  });
  const some = (all: readonly string[], minCount: number) =>
    random
      .shuffle(all)
      .slice(0, minCount + random.number(all.length - minCount + 1))
      .join(',');
  const sids = services.map(({ sid }) => sid);
  const rules = Array.from({ length: random.number(4) }, (_one, index) =>
    random.chance(0.5)
      ? `node-affinity: r${index}\n\tresources ${some(sids, 1)}\n\tnodes ${some(nodes, 1)}\n\tstrict ${random.number(2)}\n`
      : `resource-affinity: r${index}\n\tresources ${some(sids, 2)}\n\taffinity ${random.pick(['positive', 'negative'])}\n`,
  );
  const size = { cpu: 16, memory: 64 * 2 ** 30 };
  const load = () => ({ cpu: 1 + random.number(4), memory: (1 + random.number(8)) * 2 ** 30 });
  return {
    configuration: {
      services: new Map(services.map((service) => [service.sid, service])),
      rules: parseRules(rules.join('\n')),
      scheduling: {
        mode: random.pick(['basic', 'static', 'dynamic']),
        rebalanceOnStart: random.chance(0.3),
        autoRebalance: random.chance(0.3),
        threshold: 0.3,
        holdDuration: 3,
        margin: 0.1,
        method: random.pick(['bruteforce', 'topsis']),
      },
      shutdownPolicy: random.pick(['conditional', 'freeze', 'failover', 'migrate']),
    },
    agents: {},
    commands: [],
    epochs: {},
    load: {
      nodes: new Map(nodes.map((name) => [name, { size }])),
      guests: new Map(
        services.map(({ sid, node = '' }) => [sid, { node, running: false, size: load(), used: load() }]),
      ),
    },
  };
}

/** Seeded pseudo-random number generator (mulberry32). */
class Random {
  constructor(private state: number) {}

  private next(): number {
    this.state = (this.state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(this.state ^ (this.state >>> 15), 1 | this.state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  }

  chance(probability: number): boolean {
    return this.next() < probability;
  }

  /** Returns an integer from 0 to `limit` - 1. */
  number(limit: number): number {
    return Math.floor(this.next() * limit);
  }

  pick<T>(all: readonly T[]): T {
    return all[this.number(all.length)] as T;
  }

  shuffle<T>(all: readonly T[]): T[] {
    return all
      .map((item) => [this.next(), item] as const)
      .sort(([a], [b]) => a - b)
      .map(([, item]) => item);
  }
}
