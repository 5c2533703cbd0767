/** The part of the daemon that makes the rounds of manager and agent, once a second. */
import { setTimeout as sleep } from 'node:timers/promises';
import { recordUnexpected } from '../../host/unexpected-errors.ts';
import { Agent } from '../agent.ts';
import type { Env } from '../env.ts';
import { Manager } from '../manager/manager.ts';

/** Milliseconds between two rounds, and between one and the next that news calls for. */
const every = 1000;
const soonest = 100;

export class HaRounds {
  readonly manager: Manager;
  readonly agent: Agent;
  private running: Promise<void> | undefined;
  private closed = false;
  private news = new AbortController();

  constructor(env: Env) {
    this.manager = new Manager(env);
    this.agent = new Agent(env);
  }

  open(): void {
    this.running ??= this.run();
  }

  /** Something has happened that the next round should not wait for. */
  wake(): void {
    this.news.abort();
  }

  /** Ends after the round under way. Guests and the guard process are left as they are. */
  async close(): Promise<void> {
    this.closed = true;
    this.wake();
    await this.running;
    await this.manager.release();
  }

  /**
   * Before a restart of the daemon, or a shutdown of the node, which `env.ending()` reports by now: resolves once HA needs this node no longer,
   * to false when that takes longer than `patience` (ms).
   */
  async untilDone(patience: number): Promise<boolean> {
    const end = Date.now() + patience;
    while (!this.agent.isDone() && Date.now() < end) await sleep(every / 4);
    return this.agent.isDone();
  }

  private async run(): Promise<void> {
    while (!this.closed) {
      const begin = Date.now();
      this.news = new AbortController();
      // One must not keep the other from its work.
      await this.manager.round().catch((error: unknown) => recordUnexpected(error, 'the HA manager'));
      await this.agent.round().catch((error: unknown) => recordUnexpected(error, 'the HA agent'));
      await sleep(soonest, undefined, { ref: false });
      const rest = Math.max(0, every - (Date.now() - begin));
      await sleep(rest, undefined, { ref: false, signal: this.news.signal }).catch(() => {});
    }
  }
}
