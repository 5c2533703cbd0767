/** Implements the locks of locks.ts on top of node.db. */

import { randomUUID } from 'node:crypto';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { every } from '../host/every.ts';
import { isAlive, processStat } from '../host/process/procfs.ts';
import { waitUntil } from '../util/wait-until.ts';
import { currentTask } from './current-task.ts';
import { heldLocks, whileHolding } from './held-locks.ts';
import { isGuestLockName, type LockOptions, type Locks } from './locks.ts';
import type { LockOwner, NodeDb } from './node-db.ts';
import { deferredPrefix } from './undo.ts';

/**
 * A waiter polls with exponential backoff between these delays, because SQLite cannot wake another process.
 * Contention is rare and usually brief.
 */
const initialPollDelayMs = 10;
const maxPollDelayMs = 250;

const defaultTimeoutMs = 10_000;
/** Minimum time that a background holder gets to clean up and release the lock. */
const giveWayTimeoutMs = 60_000;
/** A task that has waited this long for a guest says so in its log. */
const announceAfterMs = 3000;
const wantedPollIntervalMs = 100;
const releaseRetryMs = 1000;

/** A background holder moves from the lock's own row to this one, so that `allowsBackground` can take the former. */
const backgroundRow = (name: string): string => `${name}:background`;
/** A waiter holds this row to ask the background holder to give way. */
const wantedRow = (name: string): string => `${name}:wanted`;
const reservedRow = (name: string): string => `${name}:reserved`;
/** A waiter holds this row while a reservation delays it, so that it goes before the next reservation. */
const queuedRow = (name: string): string => `${name}:queued`;
/** A waiter adds a row with this prefix for each lock that it holds. The row ends with the lock that it waits for. */
const awaitsPrefix = (held: string): string => `${held}:awaits:`;
const markPrefix = (name: string): string => `${name}:mark:`;
/** Maximum wait for a reservation. Merging a large snapshot takes many minutes. */
const reservationTimeoutMs = 3600_000;

const taskOf = ({ owner }: LockOwner): string => owner.replace(/#\d+$/, '');

export class NodeLocks implements Locks {
  private counter = 0;
  private readonly releaseRetries = new Map<string, NodeJS.Timeout>();

  constructor(
    private readonly db: NodeDb,
    /** Returns the current UPID, or `daemon`. */
    private readonly owner: () => string,
  ) {}

  async with<T>(name: string, work: () => Promise<T>, options: LockOptions = {}): Promise<T> {
    const me = this.newOwner();
    if (options.reserves) return this.whileReserved(name, me, work, options);
    await this.acquire(name, me, options);
    try {
      return await (options.onWanted
        ? this.inBackground(name, me, work, options.onWanted)
        : whileHolding(name, work));
    } finally {
      this.release(name, me);
    }
  }

  holder(name: string): string | undefined {
    const holder = this.livingHolder(name) ?? this.livingHolder(reservedRow(name));
    return holder && taskOf(holder);
  }

  isReserved(name: string): boolean {
    return this.livingHolder(reservedRow(name)) !== undefined;
  }

  mark(name: string, upid?: string): () => void {
    for (const row of this.db.lockNames(markPrefix(name))) {
      const holder = this.db.lockHolder(row);
      if (holder && !this.isUnfinished(holder)) this.db.unlock(row, holder.owner);
    }
    const [row, me] = [markPrefix(name) + randomUUID(), this.newOwner(upid)];
    this.db.lock(row, me);
    return () => this.release(row, me);
  }

  isMarked(name: string): boolean {
    return this.db.lockNames(markPrefix(name)).some((row) => {
      const holder = this.db.lockHolder(row);
      return holder !== undefined && this.isUnfinished(holder);
    });
  }

  marks(prefix: string): { name: string; isOwn: boolean }[] {
    return this.db.lockNames(prefix).flatMap((row) => {
      const [name = '', id] = row.split(markPrefix(''));
      const holder = id === undefined ? undefined : this.db.lockHolder(row);
      if (!holder) return [];
      if (this.isUnfinished(holder)) return [{ name, isOwn: taskOf(holder) === this.owner() }];
      // `mark` only removes stale rows of the same name, which may never be used again.
      this.release(row, holder);
      return [];
    });
  }

  /** Retries in the background while node.db is unwritable, because a leftover row holds until its process exits. */
  private release(row: string, me: LockOwner): void {
    const key = `${row} ${me.owner}`;
    // A late retry could release a row that the same waiter has acquired again.
    clearTimeout(this.releaseRetries.get(key));
    this.releaseRetries.delete(key);
    try {
      this.db.unlock(row, me.owner);
    } catch {
      this.releaseRetries.set(key, setTimeout(() => this.release(row, me), releaseRetryMs).unref());
    }
  }

  private isUnfinished(holder: LockOwner): boolean {
    const upid = taskOf(holder);
    if (upid === 'daemon') return isAlive(holder.pid, holder.pstart);
    const task = this.db.task(upid);
    if (task && task.endtime === undefined) return true;
    return this.db.newestUndo(deferredPrefix + upid) !== undefined;
  }

  /** Each call gets a unique owner ID, so that calls in the same process also exclude each other. */
  private newOwner(task = this.owner()): LockOwner {
    const owner = `${task}#${++this.counter}`;
    return { owner, pid: process.pid, pstart: processStat(process.pid)?.startTime ?? 0 };
  }

  /** Returns the owner of the reservation that `me` has to wait for. */
  private otherReservation(name: string, me: LockOwner): LockOwner | undefined {
    const holder = this.db.lockHolder(reservedRow(name));
    if (!holder || taskOf(holder) === taskOf(me)) return undefined;
    if (isAlive(holder.pid, holder.pstart)) return holder;
    // The daemon needs the lock to run the undos of the dead worker.
    return taskOf(me) !== 'daemon' && this.db.newestUndo(taskOf(holder)) ? holder : undefined;
  }

  private async whileReserved<T>(
    name: string,
    me: LockOwner,
    work: () => Promise<T>,
    options: LockOptions,
  ): Promise<T> {
    const deadline = performance.now() + (options.timeout ?? defaultTimeoutMs);
    const tryReserve = () => {
      const holder =
        this.db.lock(name, me) ??
        this.livingHolder(backgroundRow(name)) ??
        this.livingHolder(queuedRow(name)) ??
        this.otherReservation(name, me) ??
        this.db.lock(reservedRow(name), me);
      this.release(name, me);
      if (holder && performance.now() >= deadline) throw lockedError(name, holder);
      return holder;
    };
    await this.waitFor(name, me, options, tryReserve);
    try {
      return await whileHolding(name, work);
    } finally {
      this.release(reservedRow(name), me);
    }
  }

  private livingHolder(name: string): LockOwner | undefined {
    const holder = this.db.lockHolder(name);
    return holder && isAlive(holder.pid, holder.pstart) ? holder : undefined;
  }

  private async inBackground<T>(
    name: string,
    me: LockOwner,
    work: () => Promise<T>,
    onWanted: () => void,
  ): Promise<T> {
    this.db.lock(backgroundRow(name), me);
    this.release(name, me);
    const timer = every('a background lock', wantedPollIntervalMs, () => {
      if (this.livingHolder(wantedRow(name))) onWanted();
    });
    try {
      return await work();
    } finally {
      void timer.stop();
      this.release(backgroundRow(name), me);
    }
  }

  private async acquire(name: string, me: LockOwner, options: LockOptions): Promise<void> {
    const { timeout = defaultTimeoutMs, allowsBackground } = options;
    let deadline = performance.now() + timeout;
    let hasAsked = false;
    let isQueued = false;
    const latestDeadline = deadline + reservationTimeoutMs;
    const tryAcquire = () => {
      let holder = this.db.lock(name, me);
      const reservation = this.otherReservation(name, me);
      if (reservation) {
        this.release(name, me);
        this.db.lock(queuedRow(name), me);
        isQueued = true;
        holder = reservation;
        deadline = Math.min(performance.now() + timeout, latestDeadline);
      } else if (!holder) {
        holder = allowsBackground ? undefined : this.livingHolder(backgroundRow(name));
        if (!holder || taskOf(holder) === taskOf(me)) return undefined;
        // Do not keep the lock while waiting, because the background holder may need it to clean up.
        this.release(name, me);
        this.db.lock(wantedRow(name), me);
        if (!hasAsked) deadline = Math.max(deadline, performance.now() + giveWayTimeoutMs);
        hasAsked = true;
      }
      if (performance.now() >= deadline) throw lockedError(name, holder);
      return holder;
    };
    try {
      await this.waitFor(name, me, options, tryAcquire);
    } finally {
      if (isQueued) this.release(queuedRow(name), me);
      if (hasAsked) this.release(wantedRow(name), me);
    }
  }

  /** Polls `attempt`, which returns the holder until it has taken the lock. Never waits where that could deadlock. */
  private async waitFor(
    name: string,
    me: LockOwner,
    { signal, isRunLock }: LockOptions,
    attempt: () => LockOwner | undefined,
  ): Promise<void> {
    const nestedIn = heldLocks();
    // The caller's own reservation keeps all others out.
    const held = nestedIn.includes(name) ? [] : nestedIn;
    const rows = new Set<string>();
    let announceAt = isGuestLockName(name) ? performance.now() + announceAfterMs : Infinity;
    const isTaken = () => {
      const holder = attempt();
      if (!holder) return true;
      const blocked = (isRunLock && held.find(isGuestLockName)) || this.awaitedBy(name, held);
      if (blocked) throw wouldDeadlockError(name, holder, blocked);
      if (performance.now() >= announceAt) {
        announceAt = Infinity;
        currentTask()?.log(
          msg`[task.waitsForGuest] waiting for another task on this guest: ${taskOf(holder)}`,
        );
      }
      for (const row of held.map((lock) => awaitsPrefix(lock) + name)) {
        this.db.lock(row, me);
        rows.add(row);
      }
      return false;
    };
    try {
      await waitUntil(isTaken, { intervalMs: initialPollDelayMs, maxIntervalMs: maxPollDelayMs, signal });
    } finally {
      for (const row of rows) this.release(row, me);
    }
  }

  /** Returns the lock among `held` that the holder of `name` waits for, directly or through other holders. */
  private awaitedBy(name: string, held: readonly string[]): string | undefined {
    if (held.length === 0) return undefined;
    const reached = new Set([name]);
    for (const lock of reached)
      for (const row of this.db.lockNames(awaitsPrefix(lock)))
        if (this.livingHolder(row)) reached.add(row.slice(awaitsPrefix(lock).length));
    return held.find((lock) => reached.has(lock));
  }
}

const lockedError = (name: string, holder: LockOwner): RyokanError =>
  new RyokanError(
    'locked',
    msg`[task.locked] can't lock '${name}' - got timeout: held by ${taskOf(holder)}. Wait for that task to finish, or stop it`,
    { context: { name, holder: holder.owner } },
  );

const wouldDeadlockError = (name: string, holder: LockOwner, held: string): RyokanError =>
  new RyokanError(
    'locked',
    msg`[task.wouldDeadlock] can't lock '${name}': it is held by ${taskOf(holder)}, which may be waiting for this task's lock '${held}'. Try again when that task has ended`,
    { context: { name, holder: holder.owner } },
  );
