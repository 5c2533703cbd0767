/** The environment of the manager and agent on a simulated node. */
import type { Ending, Env, Move, NodeFailure, NodeLiveness, Outcome, Revised, Work } from '../env.ts';
import type { Load } from '../placement/load.ts';
import { failureEvent } from '../runtime/failure-report.ts';
import type { AgentStatus, ManagerStatus } from '../status.ts';
import { type Documents, moveGuest, type SimulatedNode, type World } from './world.ts';

export class NodeEnv implements Env {
  source = '';
  pendingEnding: Ending | undefined;

  constructor(
    readonly node: string,
    protected readonly world: World,
  ) {}

  /** Runs the node's guard, which does not depend on the daemon. See guarded-env.ts. */
  async runGuard(): Promise<void> {}
  /** Models runtime/stray-guests.ts. */
  stopStrayGuests(): void {
    const { world, node } = this;
    for (const sid of world.running.keys()) {
      if (!world.isRunning(sid, node) || world.frozen.has(`${sid}@${node}`)) continue;
      const owner = world.ownerOf(sid) ?? node;
      const isKnown = this.configuration().services.get(sid)?.node === owner;
      if (owner === node || !isKnown || !this.hasQuorum()) continue;
      this.log('error', `stopping ${sid}, which belongs to node '${owner}'`);
      world.stop(sid, node);
    }
  }
  /** Runs the daemon's reconciliation of the guard. See guarded-env.ts. */
  async reconcileProtection(): Promise<void> {}

  now(): number {
    return this.world.time;
  }
  date(): number {
    return this.world.time;
  }
  hasQuorum(): boolean {
    return this.world.hasQuorum(this.node);
  }
  managerStatus(): Revised<ManagerStatus> | undefined {
    return this.seen.managerStatus;
  }
  configuration(): Documents['configuration'] {
    return this.seen.configuration;
  }
  log(level: 'info' | 'warning' | 'error', text: string): void {
    this.world.log(level, `${this.node}/${this.source}`, text);
  }

  nodes(): readonly NodeLiveness[] {
    const reachable = new Set(this.world.partition(this.node).map(({ name }) => name));
    return [...this.world.nodes.keys()].map((name) => ({ name, online: reachable.has(name) }));
  }
  agentStatus(node: string): AgentStatus | undefined {
    return this.seen.agents[node];
  }
  holdManagerLock(): Promise<boolean> {
    const { world, node } = this;
    const { managerLock: lock, time } = world;
    const isFree = !lock || lock.node === node || time - lock.since >= world.timing.managerLock;
    if (!world.hasQuorum(node) || !isFree) return no;
    if (lock?.node !== node) this.log('info', "got lock 'ha_manager_lock'");
    world.managerLock = { node, since: time };
    return yes;
  }
  releaseManagerLock(): Promise<void> {
    if (this.world.managerLock?.node === this.node) this.world.managerLock = undefined;
    return Promise.resolve();
  }
  reportFailure(failure: NodeFailure): void {
    // The node has shut down cleanly.
    if (!failure.resignation && this.world.nodes.get(failure.node)?.beat === undefined) return;
    this.log('info', `email: ${failureEvent(failure, this.world.time).subject}`);
  }
  isFenced(node: string): boolean {
    return this.world.isFenced(node);
  }
  hasLeftCleanly(node: string): boolean {
    return this.isFenced(node) && this.world.nodes.get(node)?.beat === undefined;
  }
  isGuardedOn(_sid: string, node: string): boolean {
    return this.world.nodes.get(node)?.unguarded === false;
  }
  commands(): readonly string[] {
    return this.seen.commands;
  }
  writeManagerStatus(value: ManagerStatus, revision: number, handled: number): Promise<boolean> {
    const { world, node } = this;
    if (world.managerLock?.node !== node) return no;
    return Promise.resolve(
      world.transact(node, (documents) => {
        if ((documents.managerStatus?.revision ?? 0) !== revision) return undefined;
        const managerStatus = { value, revision: revision + 1 };
        return { ...documents, managerStatus, commands: documents.commands.slice(handled) };
      }),
    );
  }
  takeOver({ sid, from, to, epoch }: Parameters<Env['takeOver']>[0]): Promise<boolean> {
    const { world } = this;
    return Promise.resolve(
      world.transact(this.node, (documents) => {
        if ((documents.epochs[sid] ?? 0) !== epoch || !world.isFenced(from)) return undefined;
        world.locks.delete(sid);
        return moveGuest(documents, sid, from, to);
      }),
    );
  }
  reassign({ sid, from, to, epoch }: Move): Promise<boolean> {
    const change = (documents: Documents) =>
      (documents.epochs[sid] ?? 0) === epoch ? moveGuest(documents, sid, from, to) : undefined;
    return Promise.resolve(this.world.transact(this.node, change));
  }
  epoch(sid: string): number {
    return this.seen.epochs[sid] ?? 0;
  }
  load(): Load {
    return this.world.loadOf(this.seen.load);
  }
  replicaAge(sid: string, node: string): number | undefined {
    return this.world.replicaAge(sid, node);
  }
  blockingReason(sid: string, node: string): string | undefined {
    return this.world.blockingReason(sid, node);
  }

  writeAgentStatus(status: AgentStatus): Promise<boolean> {
    const change = (documents: Documents) => ({
      ...documents,
      agents: { ...documents.agents, [this.node]: status },
    });
    return Promise.resolve(this.world.transact(this.node, change));
  }
  holdProtection(): Promise<boolean> {
    const { own, world } = this;
    if (!world.hasQuorum(this.node)) return no;
    if (own.beat === undefined) this.log('info', `got lock 'ha_agent_${this.node}_lock'`);
    own.beat = world.time;
    own.expired = false;
    own.unguarded = false;
    return yes;
  }
  isGuarded(_sid: string): boolean {
    return true;
  }
  releaseProtection(keepGuestsRunning: boolean): Promise<boolean> {
    this.own.beat = undefined;
    this.own.unguarded = keepGuestsRunning;
    return yes;
  }
  ending(): Ending | undefined {
    return this.pendingEnding;
  }
  isRunning(sid: string): boolean {
    return this.world.isRunning(sid, this.node);
  }
  isLocked(sid: string): boolean {
    return this.world.locks.get(sid) === 'backup';
  }
  /** Containers stand for the guests on Ceph or on a LUN with reservations. */
  reliesOnStorageFence(sid: string): boolean {
    return this.world.fencesStorage && sid.startsWith('ct:');
  }
  begin(work: Work): void {
    this.world.begin(this.node, work);
  }
  outcome(id: string): Outcome | undefined {
    return this.world.jobs.get(id)?.outcome;
  }

  private get own(): SimulatedNode {
    return this.world.node(this.node);
  }
  private get seen(): Documents {
    return this.own.seen;
  }
}

const yes = Promise.resolve(true);
const no = Promise.resolve(false);
