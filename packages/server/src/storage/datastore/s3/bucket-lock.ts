/**
 * A lock that excludes all nodes that write to a bucket, whether or not they are in one cluster. It needs no
 * conditional writes, which many services lack: each contender writes its own object and then lists those of the
 * others, so at least one of two contenders sees the other and withdraws. Readers take no lock.
 *
 * The holder renews its object. A waiter removes one that has stopped changing, so a lost site blocks nobody. The
 * clocks of different nodes are never compared.
 */
import { randomUUID } from 'node:crypto';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { every } from '../../../host/every.ts';
import { waitUntil } from '../../../util/wait-until.ts';
import type { ObjectStore } from './client.ts';
import { locksFolder } from './layout.ts';
import type { StoredObject } from './responses.ts';

export interface BucketLockOptions {
  readonly prefix: string;
  /**
   * Names the object of this contender. The caller must prevent concurrent use of one ID. In return, the next use
   * removes the object that a killed process has left, without waiting.
   */
  readonly holderId: string;
  /** Client with fewer retries, for renewing and releasing the lock. */
  readonly queryClient?: ObjectStore | undefined;
  /** Time after which a lock that has not been renewed can be taken over. */
  readonly expiryMs?: number | undefined;
}

export interface LockWait {
  readonly signal?: AbortSignal | undefined;
  /** Called once if another holder causes a noticeable delay. */
  readonly onWait?: (() => void) | undefined;
}

const defaultExpiryMs = 120_000;
/** The holder starts requests only during this part of the expiry time. The rest outlasts the timeout of a request. */
const usableShare = 3 / 8;
/** A lock that is this many expiry times old by the clock of the service is removed without watching it first. */
const longExpiredFactor = 5;
const noticeableWaitMs = 1000;

export class BucketLock {
  private readonly folder: string;
  private readonly keyStart: string;
  private key = '';
  private readonly expiryMs: number;
  private readonly queryClient: ObjectStore;
  /** The content of each other lock, and when this process first saw that content. */
  private readonly sightings = new Map<string, { readonly content: string; readonly sinceMs: number }>();

  constructor(
    private readonly client: ObjectStore,
    { prefix, holderId, queryClient = client, expiryMs = defaultExpiryMs }: BucketLockOptions,
  ) {
    this.folder = prefix + locksFolder;
    this.keyStart = `${this.folder}${holderId}-`;
    this.expiryMs = expiryMs;
    this.queryClient = queryClient;
  }

  /** Waits for as long as another holder renews its lock. `assertHeld` throws 'locked' once the lock has lapsed. */
  async run<T>(work: (assertHeld: () => void) => Promise<T>, wait: LockWait = {}): Promise<T> {
    // A bucket with versioning keeps each write, and some services limit the versions of one key.
    this.key = this.keyStart + new Date().toISOString().slice(0, 10);
    try {
      let renewedMs = await this.acquire(wait);
      const isHeld = () => performance.now() - renewedMs < this.expiryMs * usableShare;
      const renew = async () => {
        if (!isHeld()) return;
        const startMs = performance.now();
        await this.write(this.queryClient);
        // A late renewal must not revive the lock, because another node may have held it in between.
        if (isHeld()) renewedMs = startMs;
      };
      // A failed renewal is repeated at the next interval.
      const renewal = every('the renewal of a bucket lock', this.expiryMs / 12, () =>
        renew().catch(() => {}),
      );
      const assertHeld = () => {
        if (!isHeld()) throw lockLapsed();
      };
      return await work(assertHeld).finally(renewal.stop);
    } finally {
      await this.release(this.key);
    }
  }

  /** Returns the time at which the write of the lock began. */
  private async acquire({ signal, onWait }: LockWait): Promise<number> {
    const beginMs = performance.now();
    let isContended = false;
    let notify = onWait;
    const attempt = async () => {
      if (isContended && performance.now() - beginMs > noticeableWaitMs) {
        notify?.();
        notify = undefined;
      }
      if (isContended && (await this.isAnyAlive(await this.client.list(this.folder)))) return undefined;
      const writtenMs = performance.now();
      await this.write(this.client);
      const locks = await this.client.list(this.folder);
      // A contender that took an earlier object with this name for expired may have removed the new one.
      if (!locks.some(({ key, size }) => key === this.key && size > 0)) return undefined;
      isContended = await this.isAnyAlive(locks);
      if (isContended) {
        await this.release(this.key);
        return undefined;
      }
      for (const { key } of this.othersIn(locks)) await this.release(key);
      return { writtenMs };
    };
    // The random pause separates two contenders that have both withdrawn.
    const intervalMs = 50 + Math.random() * 200;
    return (await waitUntil(attempt, { intervalMs, maxIntervalMs: intervalMs * 20, signal })).writtenMs;
  }

  private othersIn(locks: readonly StoredObject[]): StoredObject[] {
    return locks.filter(({ key, size }) => key !== this.key && size > 0);
  }

  private async isAnyAlive(locks: readonly StoredObject[]): Promise<boolean> {
    const newestMs = Math.max(0, ...locks.map(({ modifiedMs = 0 }) => modifiedMs));
    let isAlive = false;
    for (const { key, modifiedMs = newestMs } of this.othersIn(locks)) {
      if (key.startsWith(this.keyStart) || newestMs - modifiedMs > this.expiryMs * longExpiredFactor)
        continue;
      const readMs = performance.now();
      // A lock that was released since the listing counts as alive too, because its holder may be acquiring it again.
      const content = String((await this.client.get(key)) ?? '') || randomUUID();
      const seen = this.sightings.get(key);
      if (seen?.content !== content) this.sightings.set(key, { content, sinceMs: performance.now() });
      if (seen?.content !== content || readMs - seen.sinceMs <= this.expiryMs) isAlive = true;
    }
    return isAlive;
  }

  private write(client: ObjectStore): Promise<void> {
    return client.put(this.key, Buffer.from(randomUUID()));
  }

  /** An empty object counts as released, for an account that may not delete. A lock that stays behind expires. */
  private release(key: string): Promise<void> {
    return this.queryClient
      .remove(key)
      .catch(() => this.queryClient.put(key, Buffer.alloc(0)))
      .catch(() => {});
  }
}

const lockLapsed = () =>
  new RyokanError(
    'locked',
    msg`[storage.bucketLockLapsed] the lock in the bucket could not be renewed. Check the connection to the service`,
  );
