/** The steps and checks of a random run that concern fencing and have no scenario command. */
import { Fences } from '../../cluster/fencing/fences.ts';
import { keys } from '../../cluster/fencing/keys.ts';
import { PeerLiveness } from '../../cluster/fencing/peer-liveness.ts';
import { withoutPendingOrders } from '../restored-status.ts';
import type { ManagerStatus } from '../status.ts';
import type { Simulation } from './simulation.ts';
import { moveGuest, type World } from './world.ts';

/** Time after a node's last outage within which its guard may still kill guests. */
const killGraceSeconds = 15;
/** Time for fencing, a manager election and a start, with the long rounds of a random run. */
const failoverSeconds = 39;

export class FencingTrial {
  private readonly world: World;
  private readonly lastOutage = new Map<string, number>();
  /** The instances, as `SID@NODE`, whose owner was changed past HA or whose history a restore has replaced. */
  private readonly unprovable = new Set<string>();
  /** The nodes that an administrator has fenced, and that have not been rebooted by `replace`. */
  private readonly ordered = new Set<string>();
  private backup: ManagerStatus | undefined;

  constructor(private readonly simulation: Simulation) {
    const { world } = simulation;
    this.world = world;
    const { onRun } = world;
    world.onRun = (sid, node) => {
      this.unprovable.delete(`${sid}@${node}`);
      onRun(sid, node);
    };
    world.onKill = (sid, node) => {
      if (this.ordered.has(node)) return;
      this.noteOutages();
      const isFenced = simulation.etcd?.keys.data.has(keys.fence(node)) ?? true;
      if (!isFenced && !this.unprovable.has(`${sid}@${node}`))
        throw new Error(`the guard of ${node} killed ${sid} although the node was not fenced`);
      if (world.time - (this.lastOutage.get(node) ?? 0) > killGraceSeconds)
        throw new Error(`the guard of ${node} killed ${sid} although the node is in the majority`);
    };
  }

  /** Call before every command, because a command may end an outage. */
  noteOutages(): void {
    const { world } = this;
    for (const name of world.nodes.keys()) if (!world.hasQuorum(name)) this.lastOutage.set(name, world.time);
  }

  /** The daemon survives, which is the harder case: it keeps its locks, but can no longer follow the config. */
  killDisk(node: string): void {
    const { world } = this;
    Object.assign(world.node(node), {
      diskFailedAt: world.time,
      diskRecoveredAt: undefined,
      writable: false,
      updated: false,
    });
  }

  /** Lets the disk work again, without a reboot. */
  reviveDisk(node: string): void {
    const { world } = this;
    Object.assign(world.node(node), {
      diskFailedAt: undefined,
      diskRecoveredAt: world.time,
      writable: true,
      updated: true,
    });
  }

  /** Runs `ha-manager fence` on the node `by`, and lets the time pass for which that command waits. */
  async fence(node: string, by: string): Promise<void> {
    const { simulation, world } = this;
    const fences = new Fences(() => simulation.etcd?.client(by), new PeerLiveness());
    this.ordered.add(node);
    for (let attempt = 0; attempt < 3; attempt++) {
      await fences.orderFence(node);
      await simulation.runUntil(world.time + world.timing.round);
    }
    await fences.cancelFenceOrder(node);
  }

  /** Reboots a node that has resigned, with a working disk. */
  replace(node: string): void {
    this.noteOutages();
    for (const isOn of [false, true]) this.simulation.power(node, isOn);
    this.ordered.delete(node);
  }

  /** Delays the responses to all heartbeats. */
  slowStore(seconds: number): void {
    if (this.simulation.etcd) this.simulation.etcd.latency = seconds;
  }

  /** Runs an outage of the healed cluster, and throws if any guest loses its process or stays frozen. */
  async assertRidesOut(outage: () => Promise<void>): Promise<void> {
    const { world, simulation } = this;
    const { onKill } = world;
    world.onKill = (sid, node) => {
      throw new Error(`the guard of ${node} killed ${sid} in an outage of the whole cluster`);
    };
    await outage();
    await simulation.runUntil(world.time + 15);
    this.assertNoneFrozen();
    world.onKill = onKill;
  }

  assertNoneFrozen(): void {
    for (const [sid, nodes] of this.world.running)
      for (const node of nodes)
        if (this.world.frozen.has(`${sid}@${node}`)) throw new Error(`${sid} is frozen on ${node}`);
  }

  backUp(): void {
    this.backup = this.world.documents.managerStatus?.value;
  }

  /**
   * Restores the backup on a complete cluster. The restore replaces etcd and the manager's status, while the
   * guests keep their present owners (procedures/restore/owners.ts).
   */
  restore(): void {
    const { world } = this;
    const present = world.documents.managerStatus;
    const isComplete = [...world.nodes.values()].every((node) => node.power && node.network);
    if (!this.backup || !present || !isComplete) return;
    const managerStatus = { value: withoutPendingOrders(this.backup), revision: present.revision + 1 };
    world.documents = { ...world.documents, managerStatus, commands: [] };
    for (const node of world.nodes.values()) node.seen = world.documents;
    this.simulation.etcd?.replace();
    for (const sid of world.running.keys()) this.forfeitProof(sid);
  }

  /** Allows the guard to kill the present instances of a guest without a fence. */
  forfeitProof(sid: string): void {
    for (const node of this.world.running.get(sid) ?? []) this.unprovable.add(`${sid}@${node}`);
  }

  /** Migrates a running guest past HA, as a user can while HA is disarmed with `ignore`. */
  migrateUnmanaged(sid: string, target: string): void {
    const { world } = this;
    const { managerStatus, configuration } = world.documents;
    const { mode, state } = managerStatus?.value.disarm ?? {};
    const source = world.ownerOf(sid) ?? '';
    const isReady = (name: string) => world.hasQuorum(name) && world.node(name).seen === world.documents;
    // The user would have to obey the rules, which the run checks at every start.
    if (mode !== 'ignore' || state !== 'disarmed' || configuration.rules.length > 0) return;
    if (!world.isRunning(sid, source) || !isReady(source) || !isReady(target)) return;
    if (
      !world.transact(target, (documents) => moveGuest(documents, sid, source, target)) &&
      world.ownerOf(sid) !== target
    )
      return;
    world.stop(sid, source);
    world.run(sid, target);
  }

  /**
   * Fails a node of the healed cluster, and throws unless HA recovers its guests. A dead disk takes every second
   * guest with it, and the others must keep running where they are.
   */
  async assertFailover(node: string, failure: 'power' | 'disk' | 'fence', by: string): Promise<void> {
    const { world, simulation } = this;
    const all = [...world.running.keys()].filter((sid) => world.isRunning(sid, node));
    const guests = all.filter((_sid, index) => failure !== 'disk' || index % 2 === 0);
    if (failure === 'power') simulation.power(node, false);
    else if (failure === 'fence') await this.fence(node, by);
    else {
      this.killDisk(node);
      for (const sid of guests) world.stop(sid, node);
    }
    await simulation.runUntil(world.time + failoverSeconds);
    for (const sid of all)
      if (world.isRunning(sid, node) === guests.includes(sid))
        throw new Error(`${sid} ${guests.includes(sid) ? 'still runs' : 'has lost its process'} on ${node}`);
    const { managerStatus, configuration } = world.documents;
    for (const sid of guests) {
      const state = managerStatus?.value.service_status[sid]?.state;
      // A rule may leave no node for the guest, but it does not keep the failed node from being fenced.
      const isStuck =
        configuration.rules.length > 0
          ? state !== 'recovery' && world.ownerOf(sid) === node
          : world.running.get(sid)?.size === 0;
      if (isStuck) throw new Error(`${sid} did not fail over from ${node}: its state is ${state}`);
    }
  }
}
