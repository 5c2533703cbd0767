/**
 * Commits config changes to etcd. A commit completes once it is visible in this node's replica. The keys are:
 * - `<prefix>/doc/<path>`: the document text.
 * - `<prefix>/history/<path>\0<slot>`: history entries as JSON (history.ts).
 * - `<prefix>/generation`: see config-store/sqlite/replica.ts.
 * A document's revision is its etcd `mod_revision` plus the generation's base.
 */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { deadline } from '../../util/deadline.ts';
import { KeyedQueue } from '../../util/keyed-queue.ts';
import { generationKey } from '../generation.ts';
import { NoQuorumError } from '../no-quorum-error.ts';
import type { ReplicaState } from '../sqlite/replica.ts';
import type { SqliteStore } from '../sqlite/store.ts';
import {
  type CommitOptions,
  type Condition,
  ConflictError,
  type HistoryEntry,
  type Write,
} from '../store.ts';
import { closedError } from '../transaction.ts';
import { EtcdClient, EtcdError, type EtcdTls } from './client.ts';
import { EtcdFollower } from './follower.ts';
import { decodeEntry, HistoryRings, type RingEnd } from './history.ts';
import {
  defaultLimits,
  type EtcdLimits,
  effectiveWrites,
  type Failure,
  type Outcome,
  type Plan,
  TransactionFormat,
  tooLarge,
} from './transaction.ts';
import { grpcCode, type RangeResponse, type TransactionResponse } from './wire.ts';

export interface EtcdOptions {
  /** Member URLs, nearest first. */
  readonly endpoints: readonly string[];
  /** Common prefix of all keys, for example `/ryokan`. */
  readonly prefix: string;
  readonly tls?: EtcdTls | undefined;
  /** Timeout in ms after which a commit rejects with 'unavailable'. Defaults to 5000, or more on a slow CPU. */
  readonly timeout?: number | undefined;
  /** The limits that etcd was started with, if they differ from the defaults. */
  readonly limits?: EtcdLimits | undefined;
}

/**
 * If a process's own commit has not reached the replica after this time, the process assumes that the daemon
 * is down and replicates from etcd itself.
 */
const selfFollowDelayMs = 300;
/** If a commit has not reached the replica after this time, the watch is assumed to be stuck. */
const stuckWatchTimeout = deadline(1000, 'cpu');

export class EtcdStore {
  readonly follower: EtcdFollower;
  readonly #copy: SqliteStore;
  readonly #client: EtcdClient;
  readonly #rings: HistoryRings;
  readonly #format: TransactionFormat;
  readonly #limits: EtcdLimits;
  readonly #timeout: number;
  /** Cached end of each document's history ring, as of this process's last write. */
  readonly #ends = new Map<string, RingEnd>();
  readonly #queue = new KeyedQueue();
  readonly #commits = new Set<Promise<number>>();
  #closing: Promise<void> | undefined;

  constructor(copy: SqliteStore, options: EtcdOptions) {
    const { endpoints, prefix, tls, timeout = deadline(5000, 'cpu').ms(), limits = defaultLimits } = options;
    this.#copy = copy;
    this.#client = new EtcdClient(endpoints, tls);
    this.#timeout = timeout;
    this.#limits = limits;
    this.#rings = new HistoryRings(`${prefix}/history/`);
    this.#format = new TransactionFormat(`${prefix}/doc/`, this.#rings, limits, generationKey(prefix));
    this.follower = new EtcdFollower(this.#client, prefix, copy, timeout);
  }

  async commit(
    conditions: readonly Condition[],
    writes: readonly Write[],
    options: CommitOptions = {},
  ): Promise<number> {
    const deadline = Date.now() + this.#timeout;
    // Serialize this process's commits to the same document. Running them concurrently would only cause
    // retries.
    const paths = writes.map(({ path }) => path);
    const commit = this.#queue.run(paths, () => this.#commit(conditions, writes, options, deadline));
    this.#commits.add(commit);
    try {
      return await commit;
    } finally {
      this.#commits.delete(commit);
    }
  }

  /** Waits until the local replica has every change that was committed before this call. */
  async catchUp(): Promise<void> {
    let cause: unknown;
    try {
      const isCurrent = await this.follower.currencyCheck();
      if (await this.#until(isCurrent, Date.now() + this.#timeout)) return;
    } catch (error) {
      cause = error;
    }
    throw new NoQuorumError(
      'unavailable',
      msg`[task.notCaughtUp] this node could not read the current cluster configuration. Check the quorum`,
      { cause },
    );
  }

  /** Returns a document's recent history from etcd, including changes from before this node joined. */
  async history(path: string, limit: number): Promise<HistoryEntry[]> {
    const request = this.#rings.newest(path, limit);
    const { base } = this.#state();
    try {
      const response = await this.#client.request<RangeResponse>(
        '/v3/kv/range',
        request,
        Date.now() + this.#timeout,
      );
      return (response.kvs ?? [])
        .map(decodeEntry)
        .map(({ revision, time, author, text }) => ({ revision: base + revision, time, author, text }));
    } catch (error) {
      throw this.#error(error);
    }
  }

  /** Removes the history of a document if its last change is a deletion before that time. */
  async forgetHistory(path: string, beforeMs: number): Promise<void> {
    const [last] = await this.history(path, 1);
    if (!last || last.text !== null || last.time >= beforeMs) return;
    const ring = this.#rings.all(path);
    // The comparison covers every slot, so it fails if the document has been created again.
    const next = last.revision - this.#state().base + 1;
    const compare = [{ ...ring, target: 'MOD', result: 'LESS', mod_revision: `${next}` }];
    const request = { compare, success: [{ request_delete_range: ring }], failure: [] };
    await this.#client.request<TransactionResponse>('/v3/kv/txn', request, Date.now() + this.#timeout);
    this.#ends.delete(path);
  }

  /** Closes the store after its pending commits have finished. Used when a new store replaces it. */
  async retire(): Promise<void> {
    await this.follower.close();
    await Promise.allSettled(this.#commits);
    await this.close();
  }

  close(): Promise<void> {
    this.#client.close();
    this.#closing ??= this.follower.close();
    return this.#closing;
  }

  #state(): ReplicaState {
    const state = this.#copy.replica.state();
    if (!state) throw closedError();
    return state;
  }

  /** Returns the etcd revision of a document according to the replica, or 0 if it does not exist. */
  #known(path: string): number {
    const revision = this.#copy.get(path)?.revision ?? 0;
    return revision === 0 ? 0 : revision - this.#state().base;
  }

  async #commit(
    conditions: readonly Condition[],
    writes: readonly Write[],
    { author = '', action }: CommitOptions,
    deadline: number,
  ): Promise<number> {
    const id = randomBytes(9).toString('base64url');
    try {
      for (;;) {
        const { generation, base } = this.#state();
        const expected = conditions.map(({ path, revision }) => ({
          path,
          revision: revision && revision - base,
        }));
        const past = expected.find(({ revision }) => revision < 0);
        if (past) throw new ConflictError(past.path);
        const plan = await this.#plan(
          { id, author, action, time: Date.now(), conditions: expected, generation },
          writes,
          deadline,
        );
        const outcome = await this.#transact(plan, deadline);
        if (outcome.kind === 'done') return base + (await this.#done(plan, outcome.revision, deadline));
        await this.#caughtUp(outcome, deadline);
        if (outcome.conflict !== undefined) throw new ConflictError(outcome.conflict);
      }
    } catch (error) {
      throw this.#error(error);
    }
  }

  /** Adds the expected revision and history ring position to each write. */
  async #plan(base: Omit<Plan, 'writes'>, writes: readonly Write[], deadline: number): Promise<Plan> {
    const conditioned = new Map(base.conditions.map(({ path, revision }) => [path, revision]));
    const known = writes.map(({ path }) => conditioned.get(path) ?? this.#known(path));
    const ends = await this.#ringEnds(writes, known, deadline);
    const planned = writes.map((write, index) => ({
      ...write,
      known: known[index] ?? 0,
      ring: ends.get(write.path) ?? this.#rings.end(write.path, undefined),
    }));
    return { ...base, writes: planned };
  }

  /**
   * Returns the history ring end for each written document. Queries etcd unless this process was the last to
   * write the document.
   */
  async #ringEnds(
    writes: readonly Write[],
    known: readonly number[],
    deadline: number,
  ): Promise<Map<string, RingEnd>> {
    const ends = new Map<string, RingEnd>();
    const unknown: string[] = [];
    for (const [index, { path, text }] of writes.entries()) {
      const end = this.#ends.get(path);
      if (end && end.revision === known[index]) ends.set(path, end);
      else if (known[index] !== 0 || text !== null) unknown.push(path);
    }
    if (unknown.length === 0 || unknown.length > this.#limits.operations) return ends;
    const ranges = unknown.map((path) => ({
      request_range: { ...this.#rings.newest(path, 1), keys_only: true },
    }));
    const response = await this.#client.request<TransactionResponse>(
      '/v3/kv/txn',
      { compare: [], success: ranges, failure: [] },
      deadline,
    );
    for (const [index, path] of unknown.entries())
      ends.set(path, this.#rings.end(path, response.responses?.[index]?.response_range?.kvs?.[0]));
    return ends;
  }

  async #transact(plan: Plan, deadline: number): Promise<Outcome> {
    const request = this.#format.request(plan);
    const response = await this.#client.request<TransactionResponse>('/v3/kv/txn', request, deadline);
    return this.#format.outcome(plan, response);
  }

  /** Waits until the commit is visible in the local replica (read-your-writes). */
  async #done(plan: Plan, revision: number, deadline: number): Promise<number> {
    const effective = effectiveWrites(plan);
    if (effective.length === 0) return revision;
    for (const { path, ring } of effective) this.#ends.set(path, { slot: this.#rings.next(ring), revision });
    if (await this.#until(() => this.#state().applied >= revision, deadline)) return revision;
    throw new NoQuorumError(
      'unavailable',
      msg`[cluster.notYetVisible] the change was saved (revision ${revision}), but did not reach this node within ${this.#timeout} ms. The node shows the previous state until its connection to etcd is restored`,
      { context: { revision } },
    );
  }

  /**
   * Waits until the replica has the changes that made the transaction fail. Retrying before then would fail
   * for the same reason.
   */
  async #caughtUp({ found, at }: Failure, deadline: number): Promise<void> {
    const isVisible = ([path, revision]: [string, number]): boolean => {
      if (revision > 0) return this.#state().applied >= revision;
      const localRevision = this.#known(path);
      return localRevision === 0 || localRevision > at;
    };
    const allVisible = () => [...found].every(isVisible);
    // The documents are current, so the generation must have changed. The replica is about to be reloaded.
    if (allVisible()) await sleep(10);
    else await this.#until(allVisible, deadline);
  }

  /** Polls until `test` passes. Returns false if `deadline` passes first. */
  async #until(test: () => boolean, deadline: number): Promise<boolean> {
    const startTime = Date.now();
    for (let wait = 1; !test();) {
      const now = Date.now();
      // Poll quickly at first. Most changes arrive within a few ms, and every commit waits for this.
      if (now - startTime > 15) wait = Math.min(wait * 1.5, 20);
      if (this.#closing || now >= deadline) return false;
      if (now - startTime >= selfFollowDelayMs) this.follower.begin();
      if (now - startTime >= stuckWatchTimeout.ms()) this.follower.renew();
      await sleep(wait);
    }
    // Notify watchers before the commit resolves.
    this.#copy.deliver();
    return true;
  }

  #error(error: unknown): unknown {
    return this.#closing ? closedError() : storeError(error, this.#limits);
  }
}

function storeError(error: unknown, limits: EtcdLimits): unknown {
  if (!(error instanceof EtcdError)) return error;
  if (error.code === grpcCode.invalidArgument && /too large/.test(error.message))
    return tooLarge(undefined, limits.bytes);
  const full = /space exceeded/.test(error.message);
  return new RyokanError(
    full ? 'no-space' : 'failed',
    msg`[cluster.etcdRefused] etcd rejected the request: ${error.message}`,
    { cause: error },
  );
}
