/**
 * A simulated cluster: documents, nodes, guests, and what happens to them without anybody's order: clocks, watchdogs, work
 * that ends. It knows nothing of managers and agents.
 */
import type { Configuration } from '../configuration.ts';
import type { Revised, Work } from '../env.ts';
import type { Load } from '../placement/load.ts';
import type { AgentStatus, ManagerStatus } from '../status.ts';
import { FakeServices } from './fake-service.ts';
import type { Timing } from './timing.ts';

/** What all nodes share. Replaced as a whole, so that a node without network keeps what it has seen last. */
export interface Documents {
  readonly configuration: Configuration;
  readonly managerStatus?: Revised<ManagerStatus>;
  readonly agents: Readonly<Record<string, AgentStatus>>;
  readonly commands: readonly string[];
  readonly epochs: Readonly<Record<string, number>>;
  readonly load: Load;
}

export interface SimulatedNode {
  readonly name: string;
  power: boolean;
  network: boolean;
  /** It can read and write the documents; off: it has its locks and heartbeats all the same. */
  writable: boolean;
  /** Its copy of the documents is kept up to date. */
  updated: boolean;
  /** What it has seen last. */
  seen: Documents;
  /** Last heartbeat under the guard. Undefined: not protected. */
  beat: number | undefined;
  /** It has ended its protection while guests ran, so that silence proves nothing. */
  unguarded: boolean;
  /** The watchdog has fired since the last heartbeat. */
  expired: boolean;
}

export interface Job {
  readonly work: Work;
  readonly node: string;
  readonly ends: number;
  outcome: 'running' | 'done' | 'failed' | 'stale';
}

export interface LogLine {
  /** Seconds since the beginning. */
  readonly time: number;
  readonly level: 'info' | 'warning' | 'error';
  /** `pve1/crm`, `pve1/lrm`, `watchdog`, `hardware`, `cmdlist`. */
  readonly source: string;
  readonly text: string;
}

export type Log = (line: LogLine) => void;

/** What goes wrong on its own. */
export interface Faults {
  /** Whether this work fails. */
  fails(work: Work, node: string): boolean;
  /** Whether the answer to a transaction that was made gets lost. */
  losesAnswer(): boolean;
}

export interface WorldOptions {
  readonly timing: Timing;
  readonly onLog: Log;
  readonly faults: Faults;
  /** Whether these nodes have a quorum; by default more than half of all. */
  readonly isQuorum?: ((present: readonly string[]) => boolean) | undefined;
  /** What speaks against a guest on a node. */
  readonly obstacle?: ((sid: string, node: string) => string | undefined) | undefined;
}

export class World {
  time = 0;
  readonly timing: Timing;
  readonly faults: Faults;
  readonly nodes: ReadonlyMap<string, SimulatedNode>;
  /** Nodes on which a guest runs; more than one would be the end of its disk. */
  readonly running = new Map<string, Set<string>>();
  /** Work that a scenario lets fail, so many times. */
  readonly failures: { sid: string; kind: Work['kind']; node: string | undefined; left: number }[] = [];
  /** Locks of guests: `backup`. */
  readonly locks = new Map<string, string>();
  readonly jobs = new Map<string, Job>();
  managerLock: { readonly node: string; readonly since: number } | undefined;
  /** Called when a guest begins to run on a node, for checks. */
  onRun: (sid: string, node: string) => void = () => {};
  private readonly fakes = new FakeServices();
  private active: Job[] = [];
  /** Until the next guest starts or ends. */
  private load: { readonly of: Load; readonly now: Load } | undefined;

  constructor(
    public documents: Documents,
    nodes: readonly string[],
    private readonly options: WorldOptions,
  ) {
    this.timing = options.timing;
    this.faults = options.faults;
    this.nodes = new Map(
      nodes.map((name) => [
        name,
        {
          name,
          power: false,
          network: true,
          writable: true,
          updated: true,
          seen: documents,
          beat: undefined,
          unguarded: false,
          expired: false,
        },
      ]),
    );
  }

  /** Goes on to another moment: watchdogs fire and work ends in their order. */
  advance(time: number): void {
    for (const at of this.momentsUntil(time)) {
      this.time = at;
      for (const node of this.nodes.values()) this.checkWatchdog(node);
      for (const job of this.active) if (job.ends <= at) this.end(job);
      this.active = this.active.filter(({ outcome }) => outcome === 'running');
    }
    this.time = time;
    for (const node of this.nodes.values())
      if (node.power && node.updated && node.writable && this.hasQuorum(node.name))
        node.seen = this.documents;
  }

  log(level: LogLine['level'], source: string, text: string): void {
    this.options.onLog({ time: this.time, level, source, text });
  }

  node(name: string): SimulatedNode {
    const node = this.nodes.get(name);
    if (!node) throw new Error(`there is no node '${name}'`);
    return node;
  }

  /** Nodes that can talk to this one, itself included. */
  partition(name: string): readonly SimulatedNode[] {
    const own = this.node(name);
    if (!own.power) return [];
    if (!own.network) return [own];
    return [...this.nodes.values()].filter(({ power, network }) => power && network);
  }

  hasQuorum(name: string): boolean {
    const present = this.partition(name).map((node) => node.name);
    return this.options.isQuorum?.(present) ?? present.length * 2 > this.nodes.size;
  }

  obstacle(sid: string, node: string): string | undefined {
    return this.options.obstacle?.(sid, node);
  }

  /** A transaction of a node on the shared documents. The answer may get lost after it was made. */
  transact(node: string, change: (documents: Documents) => Documents | undefined): boolean {
    if (!this.hasQuorum(node) || !this.node(node).writable) return false;
    const after = change(this.documents);
    if (!after) return false;
    this.documents = after;
    this.node(node).seen = after;
    return !this.faults.losesAnswer();
  }

  setPower(name: string, power: boolean): void {
    const node = this.node(name);
    if (node.power === power) return;
    node.power = power;
    if (power) return;
    // Its watchdog ends with it.
    node.expired = true;
    // So does what has locked its guests.
    for (const sid of this.locks.keys()) if (this.ownerOf(sid) === name) this.locks.delete(sid);
    this.endGuests(name);
    for (const job of this.active) if (job.node === name) job.outcome = 'failed';
    this.active = this.active.filter(({ outcome }) => outcome === 'running');
  }

  /** With the guests as they run now. */
  loadOf(load: Load): Load {
    if (this.load?.of === load) return this.load.now;
    const guests = new Map(load.guests);
    for (const [sid, nodes] of this.running) {
      const [node] = nodes;
      const before = guests.get(sid) ?? { node: '', size: { cpu: 0, memory: 0 } };
      guests.set(sid, { ...before, node: node ?? before.node, running: node !== undefined });
    }
    const now = { nodes: load.nodes, guests };
    this.load = { of: load, now };
    return now;
  }

  isRunning(sid: string, node: string): boolean {
    return this.running.get(sid)?.has(node) ?? false;
  }

  /** None of the guests of HA runs there, and none can start. */
  isFenced(name: string): boolean {
    const node = this.nodes.get(name);
    if (!node) return true;
    if (node.unguarded) return false;
    if (node.beat === undefined) return true;
    return this.time - node.beat >= this.timing.proof;
  }

  begin(node: string, work: Work): void {
    const job: Job = { work, node, ends: this.time + this.timing[work.kind], outcome: 'running' };
    this.jobs.set(work.id, job);
    if (work.kind === 'start' && !this.claim(node, work)) job.outcome = 'stale';
    else if (work.kind === 'migrate' && this.ownerOf(work.sid) !== node) job.outcome = 'stale';
    else this.active.push(job);
  }

  ownerOf(sid: string): string | undefined {
    return this.documents.configuration.services.get(sid)?.node;
  }

  /** The transaction before a start. The guest counts as running from here on: nobody can tell when its first write comes. */
  private claim(name: string, { sid, epoch }: Work): boolean {
    const node = this.node(name);
    const isMade = this.transact(name, (documents) => {
      const isOwn = documents.configuration.services.get(sid)?.node === name;
      if (!isOwn || (documents.epochs[sid] ?? 0) !== epoch || node.beat === undefined || node.expired)
        return undefined;
      return { ...documents, epochs: { ...documents.epochs, [sid]: epoch + 1 } };
    });
    if (isMade) this.run(sid, name);
    return isMade;
  }

  private end(job: Job): void {
    const { work, node } = job;
    const isLocked = this.locks.has(work.sid) && work.kind !== 'stop';
    if (isLocked) this.log('warning', `${node}/guest`, `${work.sid} is locked (${this.locks.get(work.sid)})`);
    const fails = isLocked || this.isMeantToFail(work, node) || this.faults.fails(work, node);
    if (work.kind === 'start') {
      if (fails) this.runsOn(work.sid).delete(node);
      // A guard may have ended it meanwhile.
      job.outcome = this.isRunning(work.sid, node) ? 'done' : 'failed';
    } else if (work.kind === 'stop') {
      if (!fails) this.runsOn(work.sid).delete(node);
      job.outcome = fails ? 'failed' : 'done';
    } else job.outcome = !fails && this.handOver(node, work) ? 'done' : 'failed';
  }

  private isMeantToFail({ sid, kind }: Work, on: string): boolean {
    if (this.fakes.fails({ sid, kind }, on)) return true;
    const failure = this.failures.find(
      (one) => one.sid === sid && one.kind === kind && one.left > 0 && (one.node ?? on) === on,
    );
    if (failure) failure.left--;
    return failure !== undefined;
  }

  /** The new node takes the guest over by a transaction, and only then lets it run. */
  private handOver(node: string, work: Extract<Work, { kind: 'migrate' }>): boolean {
    const { sid, target, online } = work;
    const isReachable = this.partition(node).some(({ name }) => name === target);
    if (!isReachable || !this.hasQuorum(target) || !this.hasQuorum(node)) return false;
    const { beat, expired } = this.node(target);
    const goesOn = online && this.isRunning(sid, node);
    if (goesOn && (beat === undefined || expired)) return false;
    const before = this.documents;
    this.transact(target, (documents) => moveGuest(documents, sid, node, target));
    if (this.documents === before) return false;
    this.runsOn(sid).delete(node);
    if (goesOn) this.run(sid, target);
    return true;
  }

  run(sid: string, node: string): void {
    this.runsOn(sid).add(node);
    this.onRun(sid, node);
  }

  private endGuests(node: string): void {
    for (const set of this.running.values()) set.delete(node);
    this.load = undefined;
  }

  private runsOn(sid: string): Set<string> {
    const nodes = this.running.get(sid) ?? new Set();
    this.running.set(sid, nodes);
    this.load = undefined;
    return nodes;
  }

  private checkWatchdog(node: SimulatedNode): void {
    if (!node.power || node.beat === undefined || node.expired) return;
    if (this.time - node.beat < this.timing.watchdog) return;
    node.expired = true;
    this.log(
      'error',
      'watchdog',
      `node '${node.name}' has no heartbeats: ending its ${this.timing.watchdogEnds}`,
    );
    if (this.timing.watchdogEnds === 'node') return this.setPower(node.name, false);
    this.endGuests(node.name);
  }

  /** When something happens by itself up to a moment, and that moment. */
  private momentsUntil(time: number): readonly number[] {
    const moments = new Set<number>([time]);
    for (const { ends } of this.active) if (ends > this.time && ends < time) moments.add(ends);
    for (const { power, beat, expired } of this.nodes.values()) {
      const expiry = (beat ?? 0) + this.timing.watchdog;
      if (power && beat !== undefined && !expired && expiry > this.time && expiry < time) moments.add(expiry);
    }
    return [...moments].sort((a, b) => a - b);
  }
}

/** Another owner and epoch for a guest; undefined when it belongs to another node by now. */
export function moveGuest(
  documents: Documents,
  sid: string,
  from: string,
  to: string,
): Documents | undefined {
  const service = documents.configuration.services.get(sid);
  if (service?.node !== from) return undefined;
  return {
    ...documents,
    configuration: withService(documents.configuration, sid, { ...service, node: to }),
    epochs: { ...documents.epochs, [sid]: (documents.epochs[sid] ?? 0) + 1 },
  };
}

export function withService(
  configuration: Configuration,
  sid: string,
  service: Configuration['services'] extends ReadonlyMap<string, infer S> ? S | undefined : never,
): Configuration {
  const services = new Map(configuration.services);
  if (service) services.set(sid, service);
  else services.delete(sid);
  return { ...configuration, services };
}
