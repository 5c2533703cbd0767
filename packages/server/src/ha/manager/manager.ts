/**
 * The HA manager runs on one node of the cluster at a time. In each round it compares the requested state
 * with what the nodes and agents report, and writes the next order for each service to `ha/manager_status`.
 * The agents execute these orders.
 *
 * The manager may die at any time, so all essential state is stored in the status. Losing its in-memory state
 * only causes delays.
 */

import { graceSeconds } from '../../cluster/fencing/fence-grace.ts';
import type { ManagerEnv } from '../env.ts';
import type { ManagerStatus } from '../status.ts';
import { ManagerRound } from './manager-round.ts';
import type { ManagerMemory, ManagerOptions } from './manager-state.ts';
import { OutageGrace } from './outage-grace.ts';

export type ManagerRole = 'wait_for_quorum' | 'slave' | 'master' | 'lost_manager_lock';

export const defaultManagerOptions: ManagerOptions = {
  fenceDelay: 0,
  moveRetry: 60,
  stallTime: 10,
  coldStartTime: 60,
  graceTime: graceSeconds,
  disarmWaitTime: 30,
  balanceRound: 10,
};

/** Interval at which an unchanged status is rewritten to show that the manager is alive. */
const statusIntervalSeconds = 10;

export class Manager {
  role: ManagerRole = 'wait_for_quorum';
  private memory = newMemory();
  private readonly grace: OutageGrace;

  constructor(
    private readonly env: ManagerEnv,
    private readonly options: ManagerOptions = defaultManagerOptions,
  ) {
    this.grace = new OutageGrace(env, options.graceTime);
  }

  async round(): Promise<void> {
    const { env } = this;
    this.grace.observe();
    if (!env.hasQuorum())
      return this.setRole(this.role === 'master' ? 'lost_manager_lock' : 'wait_for_quorum');
    if (!this.isNeeded()) return this.setRole('slave');
    // The daemon of a node with a failed disk may still renew the lock, but cannot follow the config.
    if (env.resignationOf?.(env.node) && this.hasWorkingPeer()) {
      await this.release();
      return this.setRole('slave');
    }
    if (!(await env.holdManagerLock())) return this.setRole('slave');
    const before = env.managerStatus();
    if (before && this.role !== 'master') this.grace.resume(before.value);
    this.setRole('master');
    const round = new ManagerRound(env, before, this.memory, this.options, this.grace);
    const { status, handledCommands, failures } = await round.run();
    if (handledCommands === 0 && before && isSame(before.value, status)) return;
    const isWritten = await env.writeManagerStatus(status, before?.revision ?? 0, handledCommands);
    if (isWritten) for (const failure of failures) env.reportFailure(failure);
  }

  /** Releases the manager lock before a shutdown, so that another node can take over immediately. */
  async release(): Promise<void> {
    if (this.role !== 'master') return;
    this.setRole('slave');
    await this.env.releaseManagerLock();
  }

  private hasWorkingPeer(): boolean {
    const { env } = this;
    return env
      .nodes()
      .some(({ name, online, isAgentDown }) => online && !isAgentDown && !env.resignationOf?.(name));
  }

  /** Returns whether HA is in use. The manager does no work in a cluster without HA. */
  private isNeeded(): boolean {
    return (
      this.env.managerStatus() !== undefined ||
      this.env.configuration().services.size > 0 ||
      this.env.commands().length > 0
    );
  }

  private setRole(role: ManagerRole): void {
    if (role === this.role) return;
    this.env.log('info', `status change ${this.role} => ${role}`);
    this.role = role;
    if (role === 'master') this.memory = newMemory();
  }
}

const newMemory = (): ManagerMemory => ({
  offlineSince: new Map(),
  unannouncedSince: new Map(),
  failedMoves: new Map(),
  stalledSince: new Map(),
  waiting: new Map(),
  imbalancedSince: undefined,
});

function isSame(before: ManagerStatus, after: ManagerStatus): boolean {
  if (Math.abs(after.timestamp - before.timestamp) >= statusIntervalSeconds) return false;
  return JSON.stringify({ ...before, timestamp: 0 }) === JSON.stringify({ ...after, timestamp: 0 });
}
