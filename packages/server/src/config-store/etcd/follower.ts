/**
 * Brings the changes of a cluster into this node's copy: reads everything once, then follows a watch. Reads of the
 * configuration need only the copy, so they go on when etcd or its quorum is gone; it catches up by itself afterwards.
 * The daemon follows all the time; any other process does while it waits for its own change and the daemon is down.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { RemoteTransaction } from '../sqlite/replica.ts';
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

/** Documents in one answer while everything is read; fewer when they turn out to be large. */
const pageSize = 1000;

/**
 * Milliseconds between checks that the watched member is still there, and that it gets to answer. After a cut of the network TCP waits
 * as long again before it resumes, so a connection that has missed more than this is given up.
 */
const ping = { interval: 1000, patience: 3000 };

/** Milliseconds before the watch is opened again: at first, and at most. */
const retryDelay = { first: 50, most: 500 };
/** Milliseconds of silence after which another watch may take the place of the present one. */
const longestSilence = 1000;

/** Within which an event arrives (ms). */
const eventTime = 1000;

type Events = NonNullable<WatchResponse['events']>;

export class EtcdFollower {
  readonly #client: EtcdClient;
  readonly #prefix: string;
  readonly #copy: SqliteStore;
  readonly #timeout: number;
  readonly #end = new AbortController();
  /** The server has forgotten changes that the copy lacks. */
  #stale = false;
  #following: Promise<void> | undefined;
  /** Ends the present watch. */
  #lost: AbortController | undefined;
  /** When it last brought something, and whether the copy is still busy with that. */
  #heard = 0;
  #isTaking = false;

  /** `prefix`: starts all keys. `timeout`: milliseconds for one exchange with etcd. */
  constructor(client: EtcdClient, prefix: string, copy: SqliteStore, timeout: number) {
    this.#client = client;
    this.#prefix = prefix;
    this.#copy = copy;
    this.#timeout = timeout;
  }

  /** Follows from now on; may be called again. */
  begin(): void {
    this.#following ??= this.#follow();
  }

  /**
   * A change that etcd has acknowledged does not arrive: the watch may hang, and another one begins. One that is only busy with
   * many changes goes on, since the next one would have to begin with the same.
   */
  renew(): void {
    if (!this.#isTaking && performance.now() - this.#heard > longestSilence) this.#lost?.abort();
  }

  async close(): Promise<void> {
    this.#end.abort();
    await this.#following;
  }

  /** Makes the copy anew. Without a quorum it gets what the member at hand has. */
  async reload(): Promise<void> {
    const before = this.#copy.replica.state();
    const all = await this.#load(false).catch((error: unknown) => {
      if (error instanceof RyokanError && error.code === 'unavailable') return this.#load(true);
      throw error;
    });
    const isReplaced = await this.#copy.exclusively(() =>
      this.#copy.replica.replace(all.generation, all.documents, all.revision, before),
    );
    // What the copy lacks does not come with what is newer.
    if (!isReplaced && this.#stale) throw new Error('the copy has changed while everything was read');
    this.#copy.announce();
    this.#stale = false;
  }

  /**
   * Compares the copy with etcd and has it made anew when something is missing: some versions lose events of a watch after a
   * compaction (etcd's changelog, 3.4.31 and 3.4.36). Resolves with whether all was there.
   */
  async verify(): Promise<boolean> {
    const all = await this.#load(false);
    // What was under way arrives meanwhile.
    await sleep(eventTime, undefined, { signal: this.#end.signal });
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

  /** Reads etcd with a quorum, and returns a function that checks whether the copy has reached that state. */
  async currencyCheck(): Promise<() => boolean> {
    const all = await this.#load(false);
    const present = new Set(all.documents.map(({ path }) => path));
    const newest = all.documents.reduce((most, { revision }) => Math.max(most, revision), 0);
    return () => {
      const state = this.#copy.replica.state();
      if (state?.generation !== all.generation || state.applied < newest) return false;
      // Keys outside the prefix raise etcd's revision too, so the copy may never reach it. Deletions leave no revision.
      return state.applied >= all.revision || this.#copy.list('').every(({ path }) => present.has(path));
    };
  }

  async #follow(): Promise<void> {
    let delay = retryDelay.first;
    while (!this.#end.signal.aborted) {
      try {
        await this.#resume();
        await this.#watch(() => {
          delay = retryDelay.first;
        });
      } catch {
        // Whatever it was: the copy stays as it is, and commits tell their callers why nothing can be changed.
        this.#client.avoidMember();
      }
      await sleep(delay * (0.5 + Math.random()), undefined, { signal: this.#end.signal }).catch(() => {});
      delay = Math.min(delay * 2, retryDelay.most);
    }
  }

  /** Everything is read anew when changes cannot be had any more, or when etcd was restored or is another cluster. */
  async #resume(): Promise<void> {
    // First, since another process may bring the copy further while etcd answers.
    const state = this.#copy.replica.state();
    const { generation, revision } = await this.#generation();
    if (this.#stale || state?.generation !== generation || revision < state.applied) await this.reload();
  }

  async #generation(): Promise<{ generation: string; revision: number }> {
    const answer = await this.#range({ key: generationKey(this.#prefix) });
    return { generation: generationOf(answer.kvs), revision: toNumber(answer.header?.revision) };
  }

  /** Follows until the connection or this object ends. */
  async #watch(onAnswer: () => void): Promise<void> {
    const state = this.#copy.replica.state();
    if (!state) return;
    const lost = new AbortController();
    this.#lost = lost;
    this.#heard = performance.now();
    const timer = setInterval(() => {
      const request: RangeRequest = { key: generationKey(this.#prefix), keys_only: true, serializable: true };
      this.#client.ping('/v3/kv/range', request, ping.patience).catch(() => lost.abort());
    }, ping.interval);
    let parts: Events = [];
    // The copy takes one batch after the other; the connection does not wait for it.
    let taking: Promise<unknown> = Promise.resolve();
    const onMessage = (message: WatchResponse): void => {
      onAnswer();
      this.#heard = performance.now();
      if (message.canceled) {
        this.#stale = message.compact_revision !== undefined;
        throw new Error(message.cancel_reason ?? 'etcd ended the watch');
      }
      parts = [...parts, ...(message.events ?? [])];
      if (message.events?.some(({ kv }) => kv?.key === generationKey(this.#prefix)))
        throw new Error('the revisions of the cluster have another base');
      if (message.fragment || parts.length === 0) return;
      const transactions = transactionsOf(parts, this.#prefix);
      parts = [];
      taking = taking.then(() => this.#apply(state.generation, transactions)).catch(() => lost.abort());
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
      clearInterval(timer);
      await taking;
    }
  }

  async #apply(generation: string, transactions: readonly RemoteTransaction[]): Promise<void> {
    const { replica } = this.#copy;
    this.#isTaking = true;
    const isOurs = await this.#copy
      .copy(() => replica.apply(generation, transactions))
      .finally(() => {
        this.#isTaking = false;
        this.#heard = performance.now();
      });
    if (!isOurs) throw new Error('the copy has become one of another generation');
    this.#copy.announce();
  }

  /** Everything as of one revision; `local`: as the member at hand has it. */
  async #load(local: boolean): Promise<{ documents: Doc[]; revision: number; generation: string }> {
    const documents: Doc[] = [];
    const { key, range_end } = keysUnder(`${this.#prefix}/doc/`);
    const how = local ? { serializable: true } : {};
    let next = key;
    let limit = pageSize;
    const first = await this.#range({ key: generationKey(this.#prefix), ...how });
    const generation = generationOf(first.kvs);
    const revision = first.header?.revision;
    for (;;) {
      const page = await this.#page({ key: next, range_end, limit: `${limit}`, revision, ...how });
      if (page === 'too large' && limit > 1) {
        limit = Math.ceil(limit / 8);
        continue;
      }
      // Somebody compacted the revision away that the first page was of.
      if (page === 'gone') return this.#load(local);
      if (page === 'too large')
        throw new RyokanError(
          'failed',
          msg('cluster.documentTooLarge')`A document in etcd is too large to be read`,
        );
      for (const kv of page.kvs ?? []) documents.push(documentOf(kv, this.#prefix));
      const last = page.kvs?.at(-1);
      if (!page.more || !last) return { documents, revision: toNumber(revision), generation };
      // The key right behind the last one.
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

export const generationKey = (prefix: string): string =>
  Buffer.from(`${prefix}/generation`).toString('base64');

function generationOf(kvs: readonly KeyValue[] | undefined): string {
  if (kvs?.[0]) return decode(kvs[0].value);
  throw new RyokanError(
    'failed',
    msg('cluster.noGeneration')`This etcd does not contain the configuration of a Ryokan cluster`,
  );
}

function documentOf(kv: KeyValue, prefix: string): Doc {
  return {
    path: decode(kv.key).slice(`${prefix}/doc/`.length),
    text: decode(kv.value),
    revision: toNumber(kv.mod_revision),
  };
}

/** A transaction's writes, and from the history entries that it wrote with them its time and author. */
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
      const { time, author } = decodeEntry(kv);
      Object.assign(transaction, { time, author });
    }
  }
  return [...found].map(([revision, transaction]) => ({ revision, ...transaction }));
}
