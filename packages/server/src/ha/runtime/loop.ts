/** Runs the rounds of the HA manager and agent in the daemon, once per second. */
import { setTimeout as sleep } from 'node:timers/promises';
import { recordUnexpected } from '../../host/unexpected-errors.ts';
import { Agent } from '../agent.ts';
import type { Env } from '../env.ts';
import { Manager } from '../manager/manager.ts';

/** Normal interval between rounds, and the minimum interval when an event triggers a round early. */
const roundIntervalMs = 1000;
const minIntervalMs = 100;

export class HaLoop {
  readonly manager: Manager;
  readonly agent: Agent;
  private running: Promise<void> | undefined;
  private closed = false;
  private wakeUp = new AbortController();

  constructor(env: Env) {
    this.manager = new Manager(env);
    this.agent = new Agent(env);
  }

  open(): void {
    this.running ??= this.run();
  }

  /** Triggers the next round early because something has changed. */
  wake(): void {
    this.wakeUp.abort();
  }

  /** Stops after the current round. Guests and the guard process are left running. */
  async close(): Promise<void> {
    this.closed = true;
    this.wake();
    await this.running;
    await this.manager.release();
  }

  /**
   * Waits until HA no longer needs this node. Returns false after `timeoutMs`, or as soon as `isFutile`
   * returns true. Call this once `env.ending()` reports a daemon restart or node shutdown.
   */
  async waitForDone(timeoutMs: number, isFutile: () => boolean): Promise<boolean> {
    const end = performance.now() + timeoutMs;
    while (!this.agent.isDone() && !isFutile() && performance.now() < end) await sleep(roundIntervalMs / 4);
    return this.agent.isDone();
  }

  private async run(): Promise<void> {
    while (!this.closed) {
      const begin = performance.now();
      this.wakeUp = new AbortController();
      // A failure in the manager must not block the agent, and vice versa.
      await this.manager.round().catch((error: unknown) => recordUnexpected(error, 'the HA manager'));
      await this.agent.round().catch((error: unknown) => recordUnexpected(error, 'the HA agent'));
      await sleep(minIntervalMs, undefined, { ref: false });
      const rest = Math.max(0, roundIntervalMs - (performance.now() - begin));
      await sleep(rest, undefined, { ref: false, signal: this.wakeUp.signal }).catch(() => {});
    }
  }
}
