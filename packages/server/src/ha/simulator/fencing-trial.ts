/** The steps and checks of a random run that concern fencing and have no scenario command. */
import { keys } from '../../cluster/fencing/keys.ts';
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
   * guests keep their present owners (node/restore/owners.ts).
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

  /** Powers off a node of the healed cluster, and throws unless HA recovers its guests. */
  async assertFailover(node: string): Promise<void> {
    const { world, simulation } = this;
    const guests = [...world.running.keys()].filter((sid) => world.isRunning(sid, node));
    simulation.power(node, false);
    await simulation.runUntil(world.time + failoverSeconds);
    const { managerStatus, configuration } = world.documents;
    for (const sid of guests) {
      const state = managerStatus?.value.service_status[sid]?.state;
      // A rule may leave no node for the guest, but it does not keep the failed node from being fenced.
      const isStuck = configuration.rules.length > 0 ? state === 'fence' : world.running.get(sid)?.size === 0;
      if (isStuck) throw new Error(`${sid} did not fail over from ${node}: its state is ${state}`);
    }
  }
}
