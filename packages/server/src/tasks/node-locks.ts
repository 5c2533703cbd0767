/** Implements the locks of locks.ts on top of node.db. */
import { setTimeout as sleep } from 'node:timers/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { processStat } from '../host/process/procfs.ts';
import type { Locks } from './locks.ts';
import type { LockOwner, NodeDb } from './node-db.ts';

/**
 * A waiter polls with exponential backoff between these delays, because SQLite cannot wake another process.
 * Contention is rare and usually brief.
 */
const initialPollDelayMs = 10;
const maxPollDelayMs = 250;

export class NodeLocks implements Locks {
  private counter = 0;

  constructor(
    private readonly db: NodeDb,
    /** Returns the current UPID, or `daemon`. */
    private readonly owner: () => string,
  ) {}

  async with<T>(
    name: string,
    work: () => Promise<T>,
    options: { timeout?: number; signal?: AbortSignal } = {},
  ): Promise<T> {
    // Each call gets a unique owner ID, so that calls in the same process also exclude each other.
    const owner = `${this.owner()}#${++this.counter}`;
    const me = { owner, pid: process.pid, pstart: processStat(process.pid)?.startTime ?? 0 };
    await this.acquire(name, me, options.timeout ?? 10_000, options.signal);
    try {
      return await work();
    } finally {
      this.db.unlock(name, owner);
    }
  }

  holder(name: string): string | undefined {
    return this.db.lockHolder(name)?.owner.replace(/#\d+$/, '');
  }

  private async acquire(name: string, me: LockOwner, timeout: number, signal?: AbortSignal): Promise<void> {
    const deadline = Date.now() + timeout;
    for (let pause = initialPollDelayMs; ; pause = Math.min(pause * 1.3, maxPollDelayMs)) {
      const holder = this.db.lock(name, me);
      if (!holder) return;
      if (Date.now() >= deadline) {
        throw new RyokanError(
          'locked',
          msg(
            'task.locked',
          )`can't lock '${name}' - got timeout: held by ${holder.owner.replace(/#\d+$/, '')}. Wait for that task to finish, or stop it`,
          { context: { name, holder: holder.owner } },
        );
      }
      await sleep(pause, undefined, signal ? { signal } : {});
    }
  }
}
