/**
 * Replicates the cluster's config into this node's local replica by loading a snapshot and then following a
 * watch. Config reads use only the replica, so they keep working without etcd or quorum. The replica catches
 * up automatically afterward. The daemon replicates continuously. Another process replicates only if the
 * daemon is down, and only while it waits for its own commit.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { backoffMs } from '@ryokan/api/util/backoff.ts';
import { every } from '../../host/every.ts';
import { deadline } from '../../util/deadline.ts';
import { generationKey, raiseRevisions } from '../generation.ts';
import { baseOf, idOf, type RemoteTransaction } from '../sqlite/replica.ts';
import type { SqliteStore } from '../sqlite/store.ts';
import type { Doc, Write } from '../store.ts';
import { closedError } from '../transaction.ts';
import { type EtcdClient, EtcdError } from './client.ts';
import { decodeEntry } from './history.ts';
import {
  decode,
  grpcCode,
  type KeyValue,
  keysUnder,
  type RangeRequest,
  type RangeResponse,
  toNumber,
  type WatchResponse,
} from './wire.ts';

/** Number of documents per page during a full load. It is reduced if a response is too large. */
const pageSize = 1000;

/**
 * Interval in ms and timeout for pinging the watched member. After a network outage, TCP backoff
 * delays recovery by about the length of the outage, so the connection is dropped once a ping times out.
 */
const ping = { interval: 1000, timeout: deadline(3000, 'cpu') };

/** Initial and maximum delay before the watch is reopened. */
const retryBackoff = { firstMs: 50, maxMs: 500 };
/** How long a watch must be silent before `renew` may replace it. */
const maxSilence = deadline(1000, 'cpu');

/** Time allowed for in-flight watch events to arrive. */
const eventDelayMs = 1000;

type Events = NonNullable<WatchResponse['events']>;

/** The etcd cluster to watch. During a restore, the endpoints belong to two different clusters. */
interface Source {
  readonly generation: string;
  readonly clusterId: string | undefined;
}

const otherClusterError = (): Error => new Error('the member belongs to another etcd cluster');

export class EtcdFollower {
  readonly #client: EtcdClient;
  readonly #prefix: string;
  readonly #copy: SqliteStore;
  readonly #timeout: number;
  readonly #end = new AbortController();
  /** True if the replica lacks changes that a watch can no longer deliver, so a full reload is needed. */
  #stale = false;
  #following: Promise<void> | undefined;
  /** Aborts the current watch. */
  #lost: AbortController | undefined;
  /** When the watch last delivered a message, and whether the replica is still applying it. */
  #heard = 0;
  #isTaking = false;

  /** `prefix` is the common prefix of all keys. `timeout` is the timeout per etcd request in ms. */
  constructor(client: EtcdClient, prefix: string, copy: SqliteStore, timeout: number) {
    this.#client = client;
    this.#prefix = prefix;
    this.#copy = copy;
    this.#timeout = timeout;
  }

  /** Starts following. Idempotent. */
  begin(): void {
    this.#following ??= this.#follow();
  }

  /**
   * Restarts a watch that may be stuck. Called when etcd has acknowledged a change but the watch does not
   * deliver it. A watch that is merely busy is left alone, because a new watch would have to replay the same
   * changes.
   */
  renew(): void {
    if (!this.#isTaking && performance.now() - this.#heard > maxSilence.ms()) this.#lost?.abort();
  }

  async close(): Promise<void> {
    this.#end.abort();
    await this.#following;
  }

  /** Reloads the whole replica. Without quorum, it loads the local state of the contacted member. */
  async reload(): Promise<void> {
    const before = this.#copy.replica.state();
    const all = await this.#load(false).catch((error: unknown) => {
      if (error instanceof RyokanError && error.code === 'unavailable') return this.#load(true);
      throw error;
    });
    if (before && idOf(before.generation) !== idOf(all.generation)) {
      if (this.#copy.replica.supersedes(all.generation, all.documents)) throw otherClusterError();
      // The revisions of a restored cluster start again, and watchers would ignore those they have passed.
      const own = this.#copy.lastRevision;
      if (all.documents.some(({ revision }) => baseOf(all.generation) + revision <= own)) {
        await raiseRevisions(this.#client, this.#prefix, own, this.#timeout);
        return this.reload();
      }
    }
    const isReplaced = await this.#copy.exclusively(() =>
      this.#copy.replica.replace(all.generation, all.documents, all.revision, before),
    );
    // A stale replica must be replaced, because newer events will not fill its gap.
    if (!isReplaced && this.#stale) throw new Error('the copy has changed while everything was read');
    this.#copy.announce();
    this.#stale = false;
  }

  /**
   * Compares the replica with etcd and triggers a reload if anything is missing. Some etcd versions lose
   * watch events after a compaction (see the etcd changelog for 3.4.31 and 3.4.36). Resolves to true if the
   * replica was complete.
   */
  async verify(): Promise<boolean> {
    const all = await this.#load(false);
    // Wait for in-flight events.
    await sleep(eventDelayMs, undefined, { signal: this.#end.signal });
    const { generation, base = 0 } = this.#copy.replica.state() ?? {};
    if (generation !== all.generation) return true;
    const copy = new Map(this.#copy.list('').map(({ path, revision }) => [path, revision - base]));
    const present = new Set(all.documents.map(({ path }) => path));
    const isComplete =
      all.documents.every(({ path, revision }) => (copy.get(path) ?? 0) >= revision) &&
      [...copy].every(([path, revision]) => present.has(path) || revision > all.revision);
    if (isComplete) return true;
    this.#stale = true;
    this.#lost?.abort();
    return false;
  }

  /**
   * Reads etcd's current state with quorum. Returns a function that checks whether the local replica has
   * reached that state.
   */
  async currencyCheck(): Promise<() => boolean> {
    const all = await this.#load(false);
    const present = new Set(all.documents.map(({ path }) => path));
    const newest = all.documents.reduce((most, { revision }) => Math.max(most, revision), 0);
    return () => {
      const state = this.#copy.replica.state();
      if (state?.generation !== all.generation || state.applied < newest) return false;
      // Keys outside the prefix also raise etcd's revision, so the replica may never reach that revision. In
      // that case, compare the paths to detect missed deletions, because a deleted key has no revision to
      // compare.
      return state.applied >= all.revision || this.#copy.list('').every(({ path }) => present.has(path));
    };
  }

  async #follow(): Promise<void> {
    let retries = 0;
    while (!this.#end.signal.aborted) {
      try {
        await this.#watch(await this.#resume(), () => {
          retries = 0;
        });
      } catch {
        // Retry after any error. The replica stays readable, and failing commits report the cause to their
        // callers.
        this.#client.avoidMember();
      }
      const delayMs = backoffMs(retryBackoff, retries++) * (0.5 + Math.random());
      await sleep(delayMs, undefined, { signal: this.#end.signal }).catch(() => {});
    }
  }

  /**
   * Reloads everything if the missed changes are no longer available, or if etcd was restored or belongs to a
   * different cluster.
   */
  async #resume(): Promise<Source> {
    // Read the state first, because another process may advance the replica during the etcd request.
    const state = this.#copy.replica.state();
    const { header, kvs } = await this.#range({ key: generationKey(this.#prefix) });
    const [generation, revision] = [generationOf(kvs), toNumber(header?.revision)];
    if (this.#stale || state?.generation !== generation || revision < state.applied) await this.reload();
    return { generation, clusterId: header?.cluster_id };
  }

  /** Follows the watch until the connection fails or the follower is closed. */
  async #watch(source: Source, onResponse: () => void): Promise<void> {
    const state = this.#copy.replica.state();
    if (state?.generation !== source.generation) return;
    const lost = new AbortController();
    this.#lost = lost;
    this.#heard = performance.now();
    const timer = every('the ping of etcd', ping.interval, () => {
      const request: RangeRequest = { key: generationKey(this.#prefix), serializable: true };
      // Pings must not overlap: each would open another TLS connection to a member that is already slow.
      return this.#client
        .ping<RangeResponse>('/v3/kv/range', request, ping.timeout.ms())
        .then(({ kvs }) => {
          // A quiet watch would not reveal that another process has reloaded the replica from elsewhere.
          if (generationOf(kvs) !== this.#copy.replica.state()?.generation) lost.abort();
        })
        .catch(() => lost.abort());
    });
    let parts: Events = [];
    // Apply batches sequentially without blocking the connection.
    let applying: Promise<unknown> = Promise.resolve();
    const onMessage = (message: WatchResponse): void => {
      onResponse();
      this.#heard = performance.now();
      if (message.canceled) {
        this.#stale ||= message.compact_revision !== undefined;
        throw new Error(message.cancel_reason ?? 'etcd ended the watch');
      }
      if (message.header?.cluster_id !== source.clusterId) throw otherClusterError();
      parts = [...parts, ...(message.events ?? [])];
      if (message.events?.some(({ kv }) => kv?.key === generationKey(this.#prefix)))
        throw new Error('the revisions of the cluster have another base');
      if (message.fragment || parts.length === 0) return;
      const transactions = transactionsOf(parts, this.#prefix);
      parts = [];
      applying = applying.then(() => this.#apply(state.generation, transactions)).catch(() => lost.abort());
    };
    const create = {
      ...keysUnder(`${this.#prefix}/`),
      start_revision: `${state.applied + 1}`,
      progress_notify: true,
      fragment: true,
    } as const;
    try {
      const signal = AbortSignal.any([this.#end.signal, lost.signal]);
      await this.#client.watch({ create_request: create }, onMessage, signal);
      if (lost.signal.aborted) throw new Error('the member does not answer');
    } finally {
      void timer.stop();
      await applying;
    }
  }

  async #apply(generation: string, transactions: readonly RemoteTransaction[]): Promise<void> {
    const { replica } = this.#copy;
    this.#isTaking = true;
    const isSameGeneration = await this.#copy
      .copy(() => replica.apply(generation, transactions))
      .finally(() => {
        this.#isTaking = false;
        this.#heard = performance.now();
      });
    if (!isSameGeneration) throw new Error('the copy has become one of another generation');
    this.#copy.announce();
  }

  /**
   * Loads all documents at a single revision. If `local` is set, uses serializable reads, which work without
   * quorum.
   */
  async #load(local: boolean): Promise<{ documents: Doc[]; revision: number; generation: string }> {
    const documents: Doc[] = [];
    const { key, range_end } = keysUnder(`${this.#prefix}/doc/`);
    const readOptions = local ? { serializable: true } : {};
    let next = key;
    let limit = pageSize;
    const first = await this.#range({ key: generationKey(this.#prefix), ...readOptions });
    const generation = generationOf(first.kvs);
    const revision = first.header?.revision;
    for (;;) {
      const page = await this.#page({ key: next, range_end, limit: `${limit}`, revision, ...readOptions });
      if (page === 'too large' && limit > 1) {
        limit = Math.ceil(limit / 8);
        continue;
      }
      // The revision being read has been compacted, so start over.
      if (page === 'gone') return this.#load(local);
      if (page === 'too large')
        throw new RyokanError(
          'failed',
          msg`[cluster.documentTooLarge] a document in etcd is too large to be read`,
        );
      if (page.header?.cluster_id !== first.header?.cluster_id) throw otherClusterError();
      for (const kv of page.kvs ?? []) documents.push(documentOf(kv, this.#prefix));
      const last = page.kvs?.at(-1);
      if (!page.more || !last) return { documents, revision: toNumber(revision), generation };
      // Continue with the next possible key after the last one.
      next = Buffer.concat([Buffer.from(last.key, 'base64'), Buffer.from([0])]).toString('base64');
    }
  }

  async #page(request: RangeRequest): Promise<RangeResponse | 'too large' | 'gone'> {
    try {
      return await this.#range(request);
    } catch (error) {
      if (error instanceof EtcdError && error.code === grpcCode.resourceExhausted) return 'too large';
      if (error instanceof EtcdError && error.code === grpcCode.outOfRange) return 'gone';
      throw error;
    }
  }

  #range(request: RangeRequest): Promise<RangeResponse> {
    if (this.#end.signal.aborted) throw closedError();
    return this.#client.request<RangeResponse>('/v3/kv/range', request, Date.now() + this.#timeout);
  }
}

function generationOf(kvs: readonly KeyValue[] | undefined): string {
  if (kvs?.[0]) return decode(kvs[0].value);
  throw new RyokanError(
    'failed',
    msg`[cluster.noGeneration] this etcd does not contain the configuration of a Ryokan cluster`,
  );
}

function documentOf(kv: KeyValue, prefix: string): Doc {
  return {
    path: decode(kv.key).slice(`${prefix}/doc/`.length),
    text: decode(kv.value),
    revision: toNumber(kv.mod_revision),
  };
}

/**
 * Groups watch events into transactions. The time and author come from the history entries written in the
 * same transaction.
 */
function transactionsOf(events: Events, prefix: string): RemoteTransaction[] {
  const found = new Map<number, { time: number; author: string; writes: Write[] }>();
  for (const { type, kv } of events) {
    if (!kv) continue;
    const revision = toNumber(kv.mod_revision);
    const transaction = found.get(revision) ?? { time: Date.now(), author: '', writes: [] };
    found.set(revision, transaction);
    const key = decode(kv.key);
    if (key.startsWith(`${prefix}/doc/`)) {
      const { path, text } = documentOf(kv, prefix);
      transaction.writes.push({ path, text: type === 'DELETE' ? null : text });
    } else if (key.startsWith(`${prefix}/history/`) && type !== 'DELETE') {
      const { time, author, action } = decodeEntry(kv);
      Object.assign(transaction, { time, author, action });
    }
  }
  return [...found].map(([revision, transaction]) => ({ revision, ...transaction }));
}
