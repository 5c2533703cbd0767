/**
 * What this process sees of the heartbeats of all nodes, and for how long each has been silent by its own clock. Late
 * news makes a silence look shorter, never longer. Code that acts on a silence compares the revision of the last
 * heartbeat in the same transaction, so that a heartbeat that was not seen here makes it fail.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { EtcdClient } from '../../config-store/etcd/client.ts';
import {
  decode,
  encode,
  type KeyValue,
  keysUnder,
  type RangeResponse,
  type TransactionResponse,
  toNumber,
  type WatchResponse,
} from '../../config-store/etcd/wire.ts';
import { type Beat, type Fence, haPrefix, sightPrefixes, silenceLimit, vmidsOf } from './keys.ts';

export interface SeenBeat {
  readonly revision: number;
  /** From when on its silence counts: milliseconds on this process's monotonic clock. */
  readonly at: number;
  readonly beat: Beat;
}

export interface SeenFence extends Fence {
  readonly revision: number;
}

/** One of the nodes writes each second, so that a watch without news has lost its member of etcd (ms). */
const quietFor = 3000;
const retryDelay = 200;
/** Heartbeats of a node whose arrival is remembered. */
const remembered = 10;
/** What an election can delay (ms): a clock that stood still, as that of a paused machine, must not make it more. */
const longestDelay = 4000;
/** Of the clock by which nodes tell when they have sent something (ms). */
const rounding = 50;

export class HeartbeatSight {
  readonly #beats = new Map<string, SeenBeat>();
  readonly #fences = new Map<string, SeenFence>();
  readonly #seen = new Map<string, readonly { readonly revision: number; readonly at: number }[]>();
  readonly #guarded = new Map<string, ReadonlySet<number>>();
  readonly #end = new AbortController();
  readonly #onChange: () => void;
  readonly #clock: () => number;
  #manager: { readonly node: string; readonly revision: number; readonly at: number } | undefined;
  #lastNews = 0;

  /** `onChange`: a node was fenced, or is no longer. */
  constructor(onChange: () => void = () => {}, clock: () => number = () => performance.now()) {
    this.#onChange = onChange;
    this.#clock = clock;
  }

  get beats(): ReadonlyMap<string, SeenBeat> {
    return this.#beats;
  }

  /** Nodes on which no guarded guest runs. */
  get fences(): ReadonlyMap<string, SeenFence> {
    return this.#fences;
  }

  /** Guests that the guard of a node has known as HA guests. */
  guarded(node: string): ReadonlySet<number> {
    return this.#guarded.get(node) ?? new Set();
  }

  /** The holder of the manager's lock, and when that was last renewed. */
  get manager(): { readonly node: string; readonly revision: number; readonly at: number } | undefined {
    return this.#manager;
  }

  /** Milliseconds since the last heartbeat was seen; undefined for a node that writes none. */
  silence(node: string): number | undefined {
    const seen = this.#beats.get(node);
    return seen && this.#clock() - seen.at;
  }

  /** Nodes that have been silent for so long that none of their HA guests can run. */
  silent(): { readonly node: string; readonly revision: number }[] {
    return [...this.#beats]
      .filter(([node, { at, beat }]) => !this.#fences.has(node) && this.#clock() - at >= silenceLimit(beat))
      .map(([node, { revision }]) => ({ node, revision }));
  }

  /** Takes one key as etcd has it. Whatever differs from what was seen counts as news of this moment. */
  see({ key, value, mod_revision }: KeyValue): void {
    const name = decode(key);
    const revision = toNumber(mod_revision);
    const text = decode(value);
    const node = name.slice(name.lastIndexOf('/') + 1);
    const at = this.#clock();
    if (name.startsWith(`${haPrefix}beat/`)) {
      if (this.#beats.get(node)?.revision === revision) return;
      const beat = JSON.parse(text) as Beat;
      this.#beats.set(node, {
        revision,
        at: this.#latestSending(node, at, beat) - (beat.deducted ?? 0),
        beat,
      });
      this.#seen.set(node, [{ revision, at }, ...(this.#seen.get(node) ?? [])].slice(0, remembered));
    } else if (name.startsWith(`${haPrefix}guarded/`)) this.#guarded.set(node, new Set(vmidsOf(text)));
    else if (name.startsWith(`${haPrefix}fence/`)) {
      if (this.#fences.get(node)?.revision === revision) return;
      this.#fences.set(node, { ...(JSON.parse(text) as Fence), revision });
      this.#onChange();
    } else if (name === `${haPrefix}manager` && this.#manager?.revision !== revision)
      this.#manager = { node: text, revision, at };
  }

  /**
   * The latest moment at which a heartbeat can have been sent that is seen now. After an election etcd still carries out what its former
   * leader was told seconds ago. The heartbeat says how long after an earlier one it was sent, and that was seen here no sooner than it was sent.
   */
  #latestSending(node: string, now: number, { last }: Beat): number {
    const before = last && this.#seen.get(node)?.find(({ revision }) => revision === last.revision);
    if (!before) return now;
    return Math.max(now - longestDelay, Math.min(now, before.at + last.ago + rounding));
  }

  /** A key is gone. */
  forget(key: string): void {
    const name = decode(key);
    const node = name.slice(name.lastIndexOf('/') + 1);
    if (name.startsWith(`${haPrefix}beat/`)) this.#beats.delete(node);
    else if (name.startsWith(`${haPrefix}guarded/`)) this.#guarded.delete(node);
    else if (name.startsWith(`${haPrefix}fence/`)) {
      if (this.#fences.delete(node)) this.#onChange();
    } else if (name === `${haPrefix}manager`) this.#manager = undefined;
  }

  /** Takes all keys that there are, or all that start with `prefix`. */
  seeAll(found: readonly KeyValue[], prefix: string = haPrefix): void {
    const present = new Set(found.map(({ key }) => decode(key)));
    const known = [
      ...[...this.#beats.keys()].map((node) => `${haPrefix}beat/${node}`),
      ...[...this.#guarded.keys()].map((node) => `${haPrefix}guarded/${node}`),
      ...[...this.#fences.keys()].map((node) => `${haPrefix}fence/${node}`),
      `${haPrefix}manager`,
    ];
    for (const name of known) if (name.startsWith(prefix) && !present.has(name)) this.forget(encode(name));
    for (const one of found) this.see(one);
  }

  /**
   * Takes the answers to `sightPrefixes` that a transaction has brought: a watch is silent for seconds when its member of etcd stands
   * still, and what it has missed would count as news of a later moment.
   */
  seeAnswers(answers: TransactionResponse['responses'] = []): void {
    const ranges = answers.flatMap(({ response_range }) => response_range ?? []);
    for (const [index, prefix] of sightPrefixes.entries()) this.seeAll(ranges[index]?.kvs ?? [], prefix);
  }

  /** Follows etcd until `close`. `client` is asked for anew after each interruption. */
  async follow(client: () => EtcdClient | undefined): Promise<void> {
    while (!this.#end.signal.aborted) {
      const present = client();
      try {
        if (present) await this.#watch(present);
      } catch {
        present?.avoidMember();
      }
      await sleep(retryDelay, undefined, { signal: this.#end.signal }).catch(() => {});
    }
  }

  close(): void {
    this.#end.abort();
  }

  async #watch(client: EtcdClient): Promise<void> {
    const range = keysUnder(haPrefix);
    const all = await client.request<RangeResponse>('/v3/kv/range', range, Date.now() + quietFor);
    this.seeAll(all.kvs ?? []);
    const lost = new AbortController();
    this.#lastNews = this.#clock();
    const timer = setInterval(() => {
      if (this.#clock() - this.#lastNews > quietFor) lost.abort();
    }, quietFor / 3);
    const create = {
      ...range,
      start_revision: `${toNumber(all.header?.revision) + 1}`,
      progress_notify: true,
      fragment: true,
    } as const;
    try {
      const signal = AbortSignal.any([this.#end.signal, lost.signal]);
      await client.watch({ create_request: create }, (message) => this.#hear(message), signal);
      if (lost.signal.aborted) client.avoidMember();
    } finally {
      clearInterval(timer);
    }
  }

  #hear({ canceled, cancel_reason, events = [] }: WatchResponse): void {
    if (canceled) throw new Error(cancel_reason ?? 'etcd ended the watch');
    this.#lastNews = this.#clock();
    for (const { type, kv } of events) {
      if (!kv) continue;
      if (type === 'DELETE') this.forget(kv.key);
      else this.see(kv);
    }
  }
}
