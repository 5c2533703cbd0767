/** Runs the managers and agents of all nodes in a simulated cluster, in a fixed order and on a fake clock. */
import type { TimeSlices } from '../../util/time-slices.ts';
import { Agent } from '../agent.ts';
import type { Ending } from '../env.ts';
import { Manager } from '../manager/manager.ts';
import { GuardedEnv } from './guarded-env.ts';
import { NodeEnv } from './node-env.ts';
import { SimulatedEtcd } from './simulated-etcd.ts';
import type { Timing } from './timing.ts';
import type { Documents, Faults, Log, World, WorldOptions } from './world.ts';
import { World as SimulatedWorld } from './world.ts';

interface Actor {
  readonly env: NodeEnv;
  manager: Manager;
  agent: Agent;
  /** Number of rounds to skip. */
  skipManager: number;
  skipAgent: number;
  /** True if the manager on this node is stopped. */
  managerStopped: boolean;
  /** Time at which the node finishes booting. */
  readyAt: number;
  /** Time at which a rebooting node is powered on again. */
  restartsAt?: number | undefined;
}

export interface SimulationOptions
  extends Pick<WorldOptions, 'isQuorum' | 'voters' | 'blockingReason' | 'replicaAge'> {
  readonly documents: Documents;
  readonly nodes: readonly string[];
  readonly timing: Timing;
  readonly log: Log;
  readonly faults?: Partial<Faults>;
  /** Runs the real fencing code, which has Ryokan's timing. See guarded-env.ts. */
  readonly realFencing?: boolean;
}

const noFaults: Faults = { fails: () => false, losesAnswer: () => false };

export class Simulation {
  readonly world: World;
  /** Undefined unless the real fencing code runs. */
  readonly etcd: SimulatedEtcd | undefined;
  private readonly actors: ReadonlyMap<string, Actor>;
  private nextRound = 0;

  constructor({
    documents,
    nodes,
    timing,
    log,
    faults,
    isQuorum,
    voters,
    blockingReason,
    replicaAge,
    realFencing,
  }: SimulationOptions) {
    const options = {
      timing,
      onLog: log,
      faults: { ...noFaults, ...faults },
      isQuorum,
      voters,
      blockingReason,
      replicaAge,
    };
    this.world = new SimulatedWorld(documents, nodes, options);
    this.etcd = realFencing ? new SimulatedEtcd(this.world) : undefined;
    this.actors = new Map(nodes.map((name) => [name, this.boot(name)]));
  }

  /** Runs all rounds that start before `time`. */
  async runUntil(time: number, slices?: TimeSlices): Promise<void> {
    const { timing, nodes } = this.world;
    const step = Math.min(timing.step, timing.round / (2 * nodes.size + 1));
    while (this.nextRound < time) {
      let at = this.nextRound;
      this.world.advance(at);
      for (const actor of this.actors.values()) if (this.isUp(actor)) await actor.env.runGuard();
      for (const actor of this.actors.values()) {
        if (slices?.isOver) await slices.next();
        this.world.advance(at);
        await this.managerRound(actor);
        at += step;
        this.world.advance(at);
        await this.agentRound(actor);
        at += step;
      }
      this.nextRound += timing.round;
    }
    this.world.advance(Math.max(time, this.world.time));
  }

  power(name: string, on: boolean): void {
    const node = this.world.node(name);
    const actor = this.actor(name);
    actor.restartsAt = undefined;
    node.network = on;
    if (node.power === on) return;
    this.world.setPower(name, on);
    if (!on) return;
    Object.assign(node, { writable: true, updated: true, diskFailedAt: undefined });
    Object.assign(actor, this.boot(name));
  }

  /**
   * Requests a clean shutdown of a node or a restart of its daemon, which happens as soon as HA allows it.
   * Pass undefined to cancel the request.
   */
  end(name: string, ending: Ending | undefined): void {
    this.actor(name).env.pendingEnding = ending;
  }

  skip(name: string, part: 'manager' | 'agent', rounds: number): void {
    const actor = this.actor(name);
    if (part === 'manager') actor.skipManager += rounds;
    else actor.skipAgent += rounds;
  }

  stopManager(name: string, stopped: boolean): void {
    const actor = this.actor(name);
    if (actor.managerStopped && !stopped) actor.manager = new Manager(actor.env, this.world.timing.manager);
    actor.managerStopped = stopped;
  }

  private boot(name: string): Actor {
    const { timing, time } = this.world;
    const env = this.etcd ? new GuardedEnv(name, this.world, this.etcd) : new NodeEnv(name, this.world);
    return {
      env,
      manager: new Manager(env, timing.manager),
      agent: new Agent(env, timing.agent),
      skipManager: 0,
      skipAgent: 0,
      managerStopped: false,
      readyAt: time === 0 ? 0 : time + timing.boot,
    };
  }

  private actor(name: string): Actor {
    const actor = this.actors.get(name);
    if (!actor) throw new Error(`there is no node '${name}'`);
    return actor;
  }

  private isUp({ env, readyAt }: Actor): boolean {
    return this.world.node(env.node).power && this.world.time >= readyAt;
  }

  private async managerRound(actor: Actor): Promise<void> {
    if (actor.restartsAt !== undefined && this.world.time >= actor.restartsAt)
      this.power(actor.env.node, true);
    if (!this.isUp(actor)) return;
    if (actor.skipManager > 0) actor.skipManager--;
    else if (!actor.managerStopped) {
      actor.env.source = 'crm';
      await actor.manager.round();
    }
  }

  private async agentRound(actor: Actor): Promise<void> {
    if (!this.isUp(actor)) return;
    if (actor.skipAgent > 0) {
      actor.skipAgent--;
      return;
    }
    actor.env.source = 'lrm';
    await actor.env.reconcileProtection();
    actor.env.stopStrayGuests();
    await actor.agent.round();
    if (actor.agent.isDone()) await this.finish(actor);
  }

  private async finish(actor: Actor): Promise<void> {
    const { env, manager } = actor;
    const { world } = this;
    if (env.pendingEnding === 'daemon') {
      env.pendingEnding = undefined;
      actor.agent = new Agent(env, world.timing.agent);
      env.log('info', 'restarted');
      return;
    }
    env.source = 'crm';
    await manager.release();
    const isReboot = env.pendingEnding === 'reboot';
    world.log('info', 'hardware', `node '${env.node}' ${isReboot ? 'reboots' : 'is off'}`);
    this.power(env.node, false);
    if (isReboot) actor.restartsAt = world.time + world.timing.round;
  }
}
