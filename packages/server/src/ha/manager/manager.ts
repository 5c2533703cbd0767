/**
 * The manager of high availability: one node of the cluster has the part at a time. Each round it compares what users want
 * with what nodes and agents report, and orders the next step of each service in `ha/manager_status`. Agents carry it out.
 *
 * The manager may end at any moment: what it has to remember stands in the status. What it keeps in memory only delays things.
 */
import type { ManagerEnv } from '../env.ts';
import type { ManagerStatus } from '../status.ts';
import { ManagerRound } from './manager-round.ts';

export type ManagerRole = 'wait_for_quorum' | 'slave' | 'master' | 'lost_manager_lock';

/** Seconds. */
export interface ManagerOptions {
  /** How long a node has to be silent before its services are marked for fencing. Safety rests on `isFenced` alone. */
  readonly fenceDelay: number;
  /** Pause after a failed move that the manager itself has ordered. */
  readonly moveRetry: number;
  /** What one round of `ha-auto-rebalance-hold-duration` stands for. */
  readonly balanceRound: number;
}

export const defaultManagerOptions: ManagerOptions = { fenceDelay: 0, moveRetry: 60, balanceRound: 10 };

/** What a manager remembers between rounds. Times of `env.now()`. */
export interface ManagerMemory {
  /** When a node was first seen offline. */
  readonly offlineSince: Map<string, number>;
  /** When the move or the stop of a service has failed. */
  readonly failedMoves: Map<string, number>;
  /** What the log has last said of services for which nothing can be done. */
  readonly waiting: Map<string, string>;
  /** Since when the nodes have been loaded unevenly. */
  imbalancedSince: number | undefined;
}

/** Seconds between two writes when nothing has changed: shows that the manager lives. */
const signOfLife = 10;

export class Manager {
  role: ManagerRole = 'wait_for_quorum';
  private memory = newMemory();

  constructor(
    private readonly env: ManagerEnv,
    private readonly options: ManagerOptions = defaultManagerOptions,
  ) {}

  async round(): Promise<void> {
    const { env } = this;
    if (!env.hasQuorum()) return this.take(this.role === 'master' ? 'lost_manager_lock' : 'wait_for_quorum');
    if (!this.isNeeded()) return this.take('slave');
    if (!(await env.holdManagerLock())) return this.take('slave');
    this.take('master');
    const before = env.managerStatus();
    const round = new ManagerRound(env, before, this.memory, this.options);
    const { status, handledCommands, failures } = await round.run();
    if (handledCommands === 0 && before && isSame(before.value, status)) return;
    const isWritten = await env.writeManagerStatus(status, before?.revision ?? 0, handledCommands);
    if (isWritten) for (const failure of failures) env.reportFailure(failure);
  }

  /** The node is about to end: another one may go on at once. */
  async release(): Promise<void> {
    if (this.role !== 'master') return;
    this.take('slave');
    await this.env.releaseManagerLock();
  }

  /** A cluster without HA costs nothing. */
  private isNeeded(): boolean {
    return (
      this.env.managerStatus() !== undefined ||
      this.env.configuration().services.size > 0 ||
      this.env.commands().length > 0
    );
  }

  private take(role: ManagerRole): void {
    if (role === this.role) return;
    this.env.log('info', `status change ${this.role} => ${role}`);
    this.role = role;
    if (role === 'master') this.memory = newMemory();
  }
}

const newMemory = (): ManagerMemory => ({
  offlineSince: new Map(),
  failedMoves: new Map(),
  waiting: new Map(),
  imbalancedSince: undefined,
});

function isSame(before: ManagerStatus, after: ManagerStatus): boolean {
  if (after.timestamp - before.timestamp >= signOfLife) return false;
  return JSON.stringify({ ...before, timestamp: 0 }) === JSON.stringify({ ...after, timestamp: 0 });
}
