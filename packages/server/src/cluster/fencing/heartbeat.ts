/**
 * Sends this node's heartbeats and fences silent nodes. A heartbeat is an etcd transaction, sent every
 * second, that fails if the node has been fenced. A fence is a transaction that fails if a new heartbeat has
 * arrived. If the two race, only one succeeds.
 */
import { messageOf } from '@ryokan/api/errors.ts';
import type { EtcdClient } from '../../config-store/etcd/client.ts';
import { decode, type TransactionResponse, toNumber } from '../../config-store/etcd/wire.ts';
import {
  type Beat,
  deduction,
  keys,
  livenessPrefixes,
  put,
  read,
  readAll,
  remove,
  unchanged,
  vmidsOf,
} from './keys.ts';
import type { PeerLiveness } from './peer-liveness.ts';

/** Messages to the guard. See packages/guard/main.c. */
export interface GuardMessages {
  /** Reports a successful heartbeat. `at` is its send time on the monotonic clock, in ns. */
  sent(at: bigint): void;
  /**
   * Reports that this node was fenced or is about to be, so other nodes may run these guests. The guard replies
   * with `gone` once none of the guests is running on this node.
   */
  fenced(guests: readonly number[]): void;
  log(line: string): void;
}

export interface HeartbeatOptions {
  readonly node: string;
  readonly beat: Beat;
  /** Returns undefined if the node has left its cluster. */
  readonly client: () => Pick<EtcdClient, 'request'> | undefined;
  readonly liveness: Pick<PeerLiveness, 'silent' | 'see' | 'seeResponses'>;
  readonly guard: GuardMessages;
  /** Monotonic clock in ns. */
  readonly clock: () => bigint;
  /** Time since boot in ms, including time spent suspended. */
  readonly uptime: () => number;
}

/**
 * Grace period after this node recovers from an outage. The outage may have affected all nodes, so the other
 * nodes get this long to send a heartbeat before this node fences them.
 */
const recoveryGraceMs = 3000;
/** Timeout for the response to any request but a heartbeat. */
const responseTimeoutMs = 4000;
/** Time after which a request is also sent to the next etcd member. */
const hedgeDelayMs = 1000;

export class Heartbeat {
  readonly #parts: HeartbeatOptions;
  /** Space-separated VMIDs that the guard protects. Undefined until the guard has reported them. */
  #guests: string | undefined;
  /** VMIDs that `guarded/NODE` may list. The key follows the guard's list only with the next heartbeat. */
  #published: readonly number[] = [];
  #storing: Promise<TransactionResponse | undefined> | undefined;
  /** The latest acknowledged heartbeat. `sent` is in ms since boot. */
  #answered: { readonly sent: number; readonly revision: number } | undefined;
  /** When heartbeats began to succeed again after a long outage, in ms since boot. */
  #backSince = Number.NEGATIVE_INFINITY;
  /** Revision of the fence that was last reported to the guard. */
  #fence = 0;
  #isOver = false;

  constructor(parts: HeartbeatOptions) {
    this.#parts = parts;
  }

  /** Sends a heartbeat. Called every second, even if the previous one is still pending. */
  async beat(): Promise<void> {
    if (this.#isOver) return;
    const { node, beat, guard, liveness } = this.#parts;
    const sent = this.#parts.clock();
    const up = this.#parts.uptime();
    const before = this.#answered;
    const last = before && { revision: before.revision, ago: Math.ceil(up - before.sent) };
    if (last && last.ago >= beat.deadline * 1000) this.#killDroppedGuests();
    const deducted = deduction(last?.ago ?? 0);
    const value = { ...beat, ...(deducted === 0 ? {} : { deducted }), ...(last ? { last } : {}) };
    const guarded = read(keys.guarded(node));
    const request = {
      compare: [unchanged(keys.fence(node), 0)],
      success: [put(keys.beat(node), JSON.stringify(value)), ...livenessPrefixes.map(readAll), guarded],
      failure: [read(keys.fence(node)), guarded],
    };
    // A late response still counts until the guard's deadline, because the guard measures from the send time.
    const response = await this.#transact(request, beat.deadline * 1000);
    if (!response || this.#isOver) return;
    const stored = response.responses?.at(-1)?.response_range?.kvs?.[0];
    // The response to a later heartbeat may have arrived first. What this one has read is outdated then.
    const isLatest = up >= (this.#answered?.sent ?? 0);
    if (response.succeeded) {
      guard.sent(sent - BigInt(deducted) * 1_000_000n);
      if (!isLatest) return;
      if (last && last.ago > beat.deadline * 1000) this.#backSince = up;
      this.#answered = { sent: up, revision: toNumber(response.header?.revision) };
      liveness.seeResponses(response.responses);
      if (!this.#storing) this.#published = vmidsOf(decode(stored?.value));
      // Compare with etcd and not with the last write, because a config restore replaces the whole database.
      if (this.#guests !== undefined && this.#guests !== decode(stored?.value)) await this.#storeGuests();
    } else if (isLatest) {
      this.#fence = toNumber(response.responses?.[0]?.response_range?.kvs?.[0]?.mod_revision);
      guard.fenced(vmidsOf(decode(stored?.value)));
    }
  }

  /** Updates the list of guests that the guard protects. */
  guard(guests: string): void {
    this.#guests = guests;
  }

  /** Removes this node's fence. Called when the guard confirms that none of the fenced guests runs here. */
  async rejoin(): Promise<void> {
    const { node, guard } = this.#parts;
    const revision = this.#fence;
    if (revision === 0 || this.#isOver) return;
    this.#fence = 0;
    const response = await this.#transact({
      compare: [unchanged(keys.fence(node), revision)],
      success: [remove(keys.fence(node)), remove(keys.guarded(node))],
      failure: [],
    });
    if (!response?.succeeded) return;
    guard.log('this node was fenced; none of its HA guests runs here, and it takes part again');
    await this.beat();
  }

  /** Fences the nodes that have been silent for too long. */
  async fenceSilent(): Promise<void> {
    const { node: by, liveness, guard, uptime } = this.#parts;
    if (uptime() - this.#backSince < recoveryGraceMs) return;
    for (const { node, revision } of liveness.silent()) {
      if (node === by) continue;
      const response = await this.#transact({
        compare: [unchanged(keys.beat(node), revision), unchanged(keys.fence(node), 0)],
        success: [put(keys.fence(node), JSON.stringify({ by, time: Date.now() }))],
        failure: [read(keys.beat(node)), read(keys.fence(node))],
      });
      if (response?.succeeded) guard.log(`node '${node}' has been silent for too long and is fenced`);
      // The fence failed, either because a newer heartbeat exists or because another node has already fenced
      // the silent node.
      for (const { response_range } of response?.succeeded ? [] : (response?.responses ?? []))
        for (const found of response_range?.kvs ?? []) liveness.see(found);
    }
  }

  /**
   * Stops the heartbeats. `mode` says what happens to this node's HA guests:
   * - `fenced`: no HA guest is running here, so other nodes may take the guests over.
   * - `open`: HA is disabled and the guests keep running here, so no node may take them over.
   *
   * Returns false, and resumes the heartbeats, if etcd has not confirmed the end.
   */
  async end(mode: 'fenced' | 'open'): Promise<boolean> {
    const { node, client } = this.#parts;
    this.#isOver = true;
    // The node has left its cluster, so no other node relies on its guard.
    if (!client()) return true;
    await this.#storing;
    const selfFence = put(keys.fence(node), JSON.stringify({ by: node, time: Date.now() }));
    const last = mode === 'fenced' ? [selfFence] : [remove(keys.guarded(node))];
    const response = await this.#transact({
      compare: [unchanged(keys.fence(node), 0)],
      success: [remove(keys.beat(node)), ...last],
      failure: [],
    });
    this.#isOver = response !== undefined;
    return this.#isOver;
  }

  /**
   * Kills the guests that left HA just before the heartbeats began to fail. The guard has dropped them, but the
   * other nodes still take them for guarded, and would start them as soon as they are under HA again.
   */
  #killDroppedGuests(): void {
    // The list is empty only on a node that has left its cluster and keeps its guests.
    if (!this.#guests) return;
    const listed = new Set(vmidsOf(this.#guests));
    const dropped = this.#published.filter((vmid) => !listed.has(vmid));
    if (dropped.length === 0) return;
    this.#published = this.#published.filter((vmid) => listed.has(vmid));
    this.#parts.guard.fenced(dropped);
  }

  /** Stores the guest list, one write at a time, so that an older list cannot overwrite a newer one. */
  async #storeGuests(): Promise<void> {
    if (this.#storing) return;
    const guests = this.#guests ?? '';
    const { node } = this.#parts;
    this.#storing = this.#transact({
      compare: [unchanged(keys.fence(node), 0)],
      success: [put(keys.guarded(node), guests)],
      failure: [],
    });
    const response = await this.#storing;
    this.#storing = undefined;
    this.#published = [...new Set([...(response?.succeeded ? [] : this.#published), ...vmidsOf(guests)])];
  }

  /**
   * Returns undefined if there was no response. The transaction may or may not have been applied in that
   * case.
   */
  async #transact(request: object, timeoutMs = responseTimeoutMs): Promise<TransactionResponse | undefined> {
    try {
      return await this.#parts
        .client()
        ?.request<TransactionResponse>('/v3/kv/txn', request, Date.now() + timeoutMs, hedgeDelayMs);
    } catch (error) {
      this.#parts.guard.log(`a heartbeat has failed: ${messageOf(error)}`);
      return undefined;
    }
  }
}
