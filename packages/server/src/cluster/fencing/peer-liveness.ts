/**
 * Tracks the heartbeats of all nodes and measures how long each node has been silent, using this process's
 * own clock. A delayed update can only make a silence look shorter, never longer. Code that acts on a silence
 * must check the last heartbeat's revision in the same transaction. The transaction then fails if there is a
 * newer heartbeat that this process has not seen.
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
import {
  type Beat,
  type Fence,
  haPrefix,
  livenessPrefixes,
  type Resignation,
  silenceLimit,
  vmidsOf,
} from './keys.ts';

export interface SeenBeat {
  readonly revision: number;
  /** Start of the node's silence, in ms on this process's monotonic clock. */
  readonly at: number;
  readonly beat: Beat;
}

export interface SeenFence extends Fence {
  readonly revision: number;
  /** Revision at which the node was fenced. Each takeover rewrites the fence and changes `revision`. */
  readonly created: number;
}

/**
 * At least one node writes a heartbeat every second. A watch that is idle for this long has therefore lost
 * its etcd member.
 */
const watchIdleTimeoutMs = 3000;
/**
 * Time without a heartbeat after which a node counts as offline. It allows for an etcd leader election, which
 * delays the heartbeats of all nodes.
 */
export const offlineAfterMs = 5000;
const retryDelayMs = 200;
/** Number of heartbeat arrival times kept per node. */
const maxArrivalsPerNode = 10;
/**
 * Maximum time by which an etcd election can delay a heartbeat. Without this cap, a sender whose clock has
 * stopped, as on a paused machine, would appear to have a longer delay.
 */
const maxElectionDelayMs = 4000;
/** Allowance for the resolution of the clock that nodes use for send times. */
const clockResolutionMs = 50;

export class PeerLiveness {
  readonly #beats = new Map<string, SeenBeat>();
  readonly #fences = new Map<string, SeenFence>();
  readonly #seen = new Map<string, readonly { readonly revision: number; readonly at: number }[]>();
  readonly #guarded = new Map<string, ReadonlySet<number>>();
  readonly #end = new AbortController();
  readonly #onChange: () => void;
  readonly #clock: () => number;
  #manager: { readonly node: string; readonly revision: number; readonly at: number } | undefined;
  #lastUpdateAt = 0;

  /** `onChange` is called when a node is fenced or unfenced. */
  constructor(onChange: () => void = () => {}, clock: () => number = () => performance.now()) {
    this.#onChange = onChange;
    this.#clock = clock;
  }

  get beats(): ReadonlyMap<string, SeenBeat> {
    return this.#beats;
  }

  /** The fenced nodes, on which no guarded guest is running. */
  get fences(): ReadonlyMap<string, SeenFence> {
    return this.#fences;
  }

  /** Returns the VMIDs that a node's guard has registered as HA guests. */
  guarded(node: string): ReadonlySet<number> {
    return this.#guarded.get(node) ?? new Set();
  }

  /** The holder of the manager lock and the time of its last renewal. */
  get manager(): { readonly node: string; readonly revision: number; readonly at: number } | undefined {
    return this.#manager;
  }

  /** Returns whether the node is unfenced and its heartbeats arrive, or undefined if it sends none. */
  isOnline(node: string): boolean | undefined {
    if (this.#fences.has(node)) return false;
    const seen = this.#beats.get(node);
    return seen && this.#clock() - seen.at < offlineAfterMs;
  }

  /** Returns the resignation of a node that is online. A node that has gone silent is fenced like any other. */
  resignationOf(node: string): Resignation | undefined {
    const resignation = this.#beats.get(node)?.beat.resigned;
    return resignation && this.isOnline(node) ? resignation : undefined;
  }

  /** Returns the silent peers that would have to give up the node, or none if the other peers can fence it. */
  fenceBlockers(node: string): string[] {
    const seen = this.#beats.get(node);
    if (!seen?.beat.pings || this.#fences.has(node)) return [];
    const { peers, needed } = seen.beat.pings;
    const silent = peers.filter(
      (peer) => this.isOnline(peer) === false && this.#beats.get(peer)?.beat.gaveUp?.[node] !== seen.revision,
    );
    return silent.length < needed ? [] : silent;
  }

  /** Returns the seconds until a node that is online may fence again. See fence-grace.ts. */
  graceSeconds(): number {
    const all = [...this.#beats].flatMap(([node, { beat }]) =>
      this.isOnline(node) ? (beat.grace ?? 0) : [],
    );
    return all.length === 0 ? 0 : Math.min(...all);
  }

  /**
   * Returns whether the node has had a heartbeat confirmed since the last outage of the cluster. Any node that is
   * online can attest that, also for the time in which this node was away.
   */
  hasReturned(node: string): boolean {
    const confirmed = this.#beats.get(node)?.beat.last?.revision ?? 0;
    return [...this.#beats].some(
      ([witness, { beat }]) =>
        witness !== node &&
        this.isOnline(witness) &&
        // The first heartbeat that this process reads of a node may be of any age.
        (this.#seen.get(witness)?.length ?? 0) > 1 &&
        confirmed > (beat.returnedAt ?? Number.POSITIVE_INFINITY),
    );
  }

  /**
   * Returns the unfenced nodes whose heartbeats have been silent for their limit. Pings may still keep them alive.
   */
  silent(): { readonly node: string; readonly revision: number }[] {
    return [...this.#beats]
      .filter(([node, { at, beat }]) => !this.#fences.has(node) && this.#clock() - at >= silenceLimit(beat))
      .map(([node, { revision }]) => ({ node, revision }));
  }

  /**
   * Records one key from etcd. A revision that has not been seen before is treated as having just arrived.
   */
  see({ key, value, create_revision, mod_revision }: KeyValue): void {
    const name = decode(key);
    const revision = toNumber(mod_revision);
    const text = decode(value);
    const node = name.slice(name.lastIndexOf('/') + 1);
    const at = this.#clock();
    if (name.startsWith(`${haPrefix}beat/`)) {
      if (this.#beats.get(node)?.revision === revision) return;
      const beat = JSON.parse(text) as Beat;
      const sentAt = this.#latestSending(node, at, beat) - (beat.deducted ?? 0);
      // etcd can commit a backdated heartbeat after a later one, which the guard has already counted.
      this.#beats.set(node, { revision, at: Math.max(sentAt, this.#beats.get(node)?.at ?? sentAt), beat });
      this.#seen.set(node, [{ revision, at }, ...(this.#seen.get(node) ?? [])].slice(0, maxArrivalsPerNode));
    } else if (name.startsWith(`${haPrefix}guarded/`)) this.#guarded.set(node, new Set(vmidsOf(text)));
    else if (name.startsWith(`${haPrefix}fence/`)) {
      if (this.#fences.get(node)?.revision === revision) return;
      this.#fences.set(node, {
        ...(JSON.parse(text) as Fence),
        revision,
        created: toNumber(create_revision),
      });
      this.#onChange();
    } else if (name === `${haPrefix}manager` && this.#manager?.revision !== revision)
      this.#manager = { node: text, revision, at };
  }

  /**
   * Returns an upper bound for the send time of a heartbeat that arrives now. The arrival time can be seconds
   * too late, because after an election etcd may still apply requests that the old leader received. Each
   * heartbeat therefore states how long after an earlier heartbeat it was sent. The earlier heartbeat was
   * sent no later than it arrived here, so its arrival time plus that interval is the bound.
   */
  #latestSending(node: string, now: number, { last }: Beat): number {
    const before = last && this.#seen.get(node)?.find(({ revision }) => revision === last.revision);
    if (!before) return now;
    return Math.max(now - maxElectionDelayMs, Math.min(now, before.at + last.ago + clockResolutionMs));
  }

  /** Records the deletion of a key. */
  forget(key: string): void {
    const name = decode(key);
    const node = name.slice(name.lastIndexOf('/') + 1);
    if (name.startsWith(`${haPrefix}beat/`)) this.#beats.delete(node);
    else if (name.startsWith(`${haPrefix}guarded/`)) this.#guarded.delete(node);
    else if (name.startsWith(`${haPrefix}fence/`)) {
      if (this.#fences.delete(node)) this.#onChange();
    } else if (name === `${haPrefix}manager`) this.#manager = undefined;
  }

  /** Records a full listing of the keys under `prefix` and drops the keys that are no longer in it. */
  seeAll(found: readonly KeyValue[], prefix: string = haPrefix): void {
    const present = new Set(found.map(({ key }) => decode(key)));
    const known = [
      ...[...this.#beats.keys()].map((node) => `${haPrefix}beat/${node}`),
      ...[...this.#guarded.keys()].map((node) => `${haPrefix}guarded/${node}`),
      ...[...this.#fences.keys()].map((node) => `${haPrefix}fence/${node}`),
      `${haPrefix}manager`,
    ];
    for (const name of known) if (name.startsWith(prefix) && !present.has(name)) this.forget(encode(name));
    for (const kv of found) this.see(kv);
  }

  /**
   * Records the results of a transaction that read the `livenessPrefixes`. The watch alone is not enough. It
   * stalls for seconds when its etcd member hangs, and the delayed heartbeats would be recorded with too late
   * a time.
   */
  seeResponses(responses: TransactionResponse['responses'] = []): void {
    const ranges = responses.flatMap(({ response_range }) => response_range ?? []);
    for (const [index, prefix] of livenessPrefixes.entries()) this.seeAll(ranges[index]?.kvs ?? [], prefix);
  }

  /** Follows etcd until `close` is called. Calls `client` again after each interruption. */
  async follow(client: () => EtcdClient | undefined): Promise<void> {
    while (!this.#end.signal.aborted) {
      const present = client();
      try {
        if (present) await this.#watch(present);
      } catch {
        present?.avoidMember();
      }
      await sleep(retryDelayMs, undefined, { signal: this.#end.signal }).catch(() => {});
    }
  }

  close(): void {
    this.#end.abort();
  }

  async #watch(client: EtcdClient): Promise<void> {
    const range = keysUnder(haPrefix);
    const all = await client.request<RangeResponse>('/v3/kv/range', range, Date.now() + watchIdleTimeoutMs);
    this.seeAll(all.kvs ?? []);
    const lost = new AbortController();
    this.#lastUpdateAt = this.#clock();
    const timer = setInterval(() => {
      if (this.#clock() - this.#lastUpdateAt > watchIdleTimeoutMs) lost.abort();
    }, watchIdleTimeoutMs / 3);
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
    this.#lastUpdateAt = this.#clock();
    for (const { type, kv } of events) {
      if (!kv) continue;
      if (type === 'DELETE') this.forget(kv.key);
      else this.see(kv);
    }
  }
}
