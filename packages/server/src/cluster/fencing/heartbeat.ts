/**
 * Sends this node's heartbeats and fences silent nodes. A heartbeat is an etcd transaction, sent every
 * second, that fails if the node has been fenced. A fence is a transaction that fails if a new heartbeat has
 * arrived. If the two race, only one succeeds. Pings (pings.ts) keep a node alive while etcd is slow.
 */
import { messageOf } from '@ryokan/api/errors.ts';
import { type EtcdClient, EtcdError } from '../../config-store/etcd/client.ts';
import {
  decode,
  grpcCode,
  type KeyValue,
  type TransactionResponse,
  toNumber,
} from '../../config-store/etcd/wire.ts';
import { FenceGrace } from './fence-grace.ts';
import {
  deadlineOf,
  deduction,
  keys,
  limits,
  livenessPrefixes,
  put,
  type Resignation,
  type ResignationCause,
  read,
  readAll,
  remove,
  takenGuests,
  unchanged,
  vmidsOf,
} from './keys.ts';
import { claimsPrefix, provenGuests } from './ownership-proof.ts';
import type { PeerLiveness } from './peer-liveness.ts';
import { Acknowledger, Pinger } from './pings.ts';
import type { HeartbeatRules } from './settings.ts';
import { chooseTerms, type Terms } from './terms.ts';

export interface FrozenGuests {
  readonly proven: readonly number[];
  readonly lost: readonly number[];
}

/** Messages to the guard. See packages/guard/messages.c. */
export interface GuardMessages {
  /**
   * Reports a successful heartbeat. `at` is its send time on the monotonic clock, in ns. It never thaws guests. The
   * guard replies with `running` if its guests may run.
   */
  sent(at: bigint, deadlineMs: number, revision: number): void;
  /** Like `sent`, but also thaws the guests in `proven` and kills the other frozen ones, which `lost` lists. */
  thaw(at: bigint, deadlineMs: number, revision: number, guests: FrozenGuests): void;
  /** Like `sent`, for a ping. The guard replies with `expired` if it comes too late. */
  acknowledged(at: bigint, deadlineMs: number): void;
  /** Shortens the running deadline, if it would end later than this one. */
  limit(at: bigint, deadlineMs: number): void;
  /** Kills guests that are no longer on the guard's list. */
  kill(guests: readonly number[]): void;
  /**
   * Reports that this node was fenced, so other nodes may run these guests. The guard replies
   * with `gone` once none of the guests is running on this node.
   */
  fenced(guests: readonly number[]): void;
  /**
   * Like `fenced`, but spares the frozen guests that are not listed. The guard replies with `released` and the fence's
   * revision once the listed guests are gone.
   */
  release(fenceRevision: number, guests: readonly number[]): void;
  /** Makes the guard refuse all starts. It then replies to each heartbeat with `resigned` and the released guests. */
  resign(cause: ResignationCause): void;
  log(line: string): void;
}

export interface HeartbeatOptions {
  readonly node: string;
  readonly rules: () => HeartbeatRules;
  readonly sendPacket: (peer: string, packet: string) => void;
  /** Returns undefined if the node has left its cluster. */
  readonly client: () => Pick<EtcdClient, 'request'> | undefined;
  readonly liveness: Pick<PeerLiveness, 'beats' | 'fences' | 'silent' | 'see' | 'seeResponses'>;
  readonly guard: GuardMessages;
  /** Returns whether this node has a quorum only because it is the sole voter, and has no network. */
  readonly isCutOff?: () => boolean;
  readonly hasDiskFailed?: () => boolean;
  readonly isDiskStable?: () => boolean;
  /** Monotonic clock in ns. */
  readonly clock: () => bigint;
  /** Time since boot in ms, including time spent suspended. */
  readonly uptime: () => number;
}

/** Pings pause until etcd has confirmed new terms, so terms change only if a heartbeat this recent has succeeded. */
const termsChangeMs = 5000;
/** No key has this revision, so the first heartbeat of a process fails and reads what the previous one has left. */
const unknownRevision = Number.MAX_SAFE_INTEGER;
/** Timeout for the response to any request but a heartbeat. */
const responseTimeoutMs = 4000;
/** Time after which a request is also sent to the next etcd member. */
const hedgeDelayMs = 1000;

const backdate = (ns: bigint, ms: number): bigint => ns - BigInt(ms) * 1_000_000n;
/** The reads of a heartbeat that follow the `livenessPrefixes`. */
const extraReads = (node: string) => [
  readAll(keys.terms('')),
  ...[keys.graceEnd, keys.fence(node), keys.guarded(node), keys.fenceOrder(node)].map(read),
];
const nodeOfTerms = ({ key }: KeyValue): string => decode(key).slice(keys.terms('').length);

export class Heartbeat {
  readonly #parts: HeartbeatOptions;
  /** Space-separated VMIDs that the guard protects. Undefined until the guard has reported them. */
  #guests: string | undefined;
  /** VMIDs that `guarded/NODE` may list. The key follows the guard's list only with the next heartbeat. */
  #published: readonly number[] = [];
  /** The guests that wait for a proof of ownership. Undefined unless the guard has reported a freeze. */
  #frozen: readonly number[] | undefined;
  /** Revision of the last heartbeat under which the guests ran, or 0 if there is none in this database. */
  #ranAt = 0;
  /** The revision that becomes `#ranAt` if the guard confirms it. */
  #reported = 0;
  #storing: Promise<TransactionResponse | undefined> | undefined;
  /** The latest acknowledged heartbeat. `sent` is in ms since boot. */
  #answered: { readonly sent: number; readonly revision: number } | undefined;
  /** Send time of the latest heartbeat or ping that was acknowledged, in ms since boot. */
  #contactAt: number | undefined;
  #terms: Terms | undefined;
  /** `terms/NODE`, as read by the heartbeat with the number `serial`. */
  #storedTerms = { id: '', revision: unknownRevision, serial: 0 };
  #serial = 0;
  readonly #pinger: Pinger;
  #acknowledger: Acknowledger;
  readonly #grace: FenceGrace;
  #isFencing = false;
  /** Revision of the fence that was last reported to the guard. */
  #fence = 0;
  #resignation: Resignation | undefined;
  #isOver = false;
  /** An end that etcd has not confirmed can still commit, and tells the others that this process acknowledges nothing. */
  #mayHaveEnded = false;

  constructor(parts: HeartbeatOptions) {
    this.#parts = parts;
    this.#pinger = new Pinger(parts.node, parts.sendPacket);
    this.#acknowledger = this.#newAcknowledger();
    this.#grace = new FenceGrace(parts.uptime);
  }

  /** Sends a heartbeat and a ping. Called every second, even if the previous ones are still pending. */
  async beat(): Promise<void> {
    if (this.#isOver) return;
    const { node, guard, liveness, rules } = this.#parts;
    if (!this.#resignation && this.#parts.hasDiskFailed?.()) guard.resign('disk');
    const terms = this.#currentTerms();
    const sent = this.#parts.clock();
    const up = this.#parts.uptime();
    const serial = ++this.#serial;
    const unanswered = up - (this.#contactAt ?? up);
    if (unanswered >= Math.min(rules().beat.deadline, limits.deadline) * 1000) this.#killDroppedGuests();
    const pingDeducted = deduction(unanswered, Number.POSITIVE_INFINITY);
    this.#pinger.ping(pingDeducted, () => {
      this.#noteContact(up);
      guard.acknowledged(backdate(sent, pingDeducted), deadlineOf(terms.beat) * 1000);
    });
    const deducted = deduction(unanswered);
    const compared = this.#storedTerms.revision;
    const frozen = this.#frozen;
    // A late response still counts, because the guard measures from the send time.
    const response = await this.#transact(this.#request(terms, up, deducted), limits.deadline * 1000);
    if (!response || this.#isOver) return;
    const revision = toNumber(response.header?.revision);
    const [allTerms = [], ...others] = (response.responses ?? [])
      .flatMap(({ response_range }) => (response_range ? [response_range.kvs ?? []] : []))
      .slice(livenessPrefixes.length);
    if (response.succeeded) {
      this.#noteContact(up);
      if (serial > this.#storedTerms.serial) this.#reported = revision;
      const at = backdate(sent, deducted);
      if (frozen) void this.#thaw({ at, terms, revision }, frozen, others.at(-1) ?? []);
      else guard.sent(at, this.#deadlineMs(terms), revision);
    }
    // The response to a later heartbeat may have arrived first. What this one has read is outdated then.
    if (serial < this.#storedTerms.serial) return;
    const [graceEnd, fence, guarded, order] = others.map(([found]) => found);
    if (decode(order?.value) === terms.id) guard.resign('fenced');
    liveness.seeResponses(response.responses);
    this.#seeTerms(
      allTerms.find((found) => nodeOfTerms(found) === node),
      serial,
    );
    if (fence) return this.#reportFence(fence, vmidsOf(decode(guarded?.value)));
    if (!response.succeeded) return compared === this.#storedTerms.revision ? undefined : this.beat();
    this.#answered = { sent: up, revision };
    const ends = allTerms.filter(({ value }) => !value);
    this.#acknowledger.confirm(
      revision,
      ends.map((end) => [nodeOfTerms(end), toNumber(end.mod_revision)] as const),
    );
    if (terms === this.#terms && terms.beat.pings) this.#pinger.confirm(terms.beat.pings, revision);
    this.#grace.observe(revision, toNumber(graceEnd?.mod_revision), liveness.beats.values(), this.#isCutOff);
    if (!this.#storing) this.#published = vmidsOf(decode(guarded?.value));
    // Compare with etcd and not with the last write, because a config restore replaces the whole database.
    if (this.#guests !== undefined && this.#guests !== decode(guarded?.value)) await this.#storeGuests();
  }

  /** Handles a ping or an acknowledgement, and returns the response to it. */
  receive(packet: string): string | undefined {
    this.#pinger.receive(packet);
    return this.#mayHaveEnded ? undefined : this.#acknowledger.receive(packet);
  }

  /** Called when the guard's deadline has passed. Further pings would only delay the failover. */
  expire(): void {
    this.#pinger.stop();
  }

  /** Called while the guard keeps guests frozen. Heartbeats then read the owners of all guests. */
  freeze(guests: string): void {
    this.#frozen = vmidsOf(guests);
  }

  /** Called when the guard confirms that its guests ran under the heartbeat at this revision. */
  running(revision: number): void {
    this.#frozen = undefined;
    if (revision === this.#reported) this.#ranAt = revision;
  }

  /** Called when the guard has listed the released guests. The next heartbeat publishes them. */
  resigned(resignation: Resignation): void {
    const hasRecovered = resignation.cause === 'disk' && this.#parts.isDiskStable?.();
    this.#resignation = hasRecovered ? { ...resignation, hasRecovered } : resignation;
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

  /**
   * Removes the fence at this revision while guests are still frozen. Called when the guard confirms that the guests
   * which others have begun to take over are gone. Another takeover changes the revision, and needs the fence.
   */
  async released(revision: number): Promise<void> {
    const { node, guard } = this.#parts;
    if (this.#isOver) return;
    const compare = [unchanged(keys.fence(node), revision)];
    const response = await this.#transact({ compare, success: [remove(keys.fence(node))], failure: [] });
    if (!response?.succeeded) return;
    this.#fence = 0;
    guard.log('this node was fenced; it takes part again with the guests that were not taken over');
    await this.beat();
  }

  #reportFence(fence: KeyValue, guarded: readonly number[]): void {
    const { guard } = this.#parts;
    const taken = takenGuests(fence);
    const spared = (taken && this.#frozen?.filter((vmid) => !taken.includes(vmid))) ?? [];
    this.#fence = toNumber(fence.mod_revision);
    if (spared.length === 0) return guard.fenced(guarded);
    guard.release(
      this.#fence,
      [...new Set([...guarded, ...(taken ?? [])])].filter((vmid) => !spared.includes(vmid)),
    );
  }

  /** Fences the nodes that have been silent for too long. */
  async fenceSilent(): Promise<void> {
    if (this.#isFencing || !this.#grace.isSettled) return;
    const silent = this.#parts.liveness.silent().filter(({ node }) => node !== this.#parts.node);
    // Publish at once, because the other nodes may need this to fence.
    if (silent.filter(({ node }) => this.#acknowledger.giveUp(node)).length > 0) void this.beat();
    const isSpared = (node: string, revision: number) =>
      this.#graceSeconds > 0 && this.#grace.spares(node, revision);
    const due = silent.filter(
      ({ node, revision }) => !isSpared(node, revision) && this.#acknowledger.isAbandoned(node, revision),
    );
    if (due.length === 0) return;
    this.#isFencing = true;
    try {
      await this.#fenceAll(due);
    } finally {
      this.#isFencing = false;
    }
  }

  async #fenceAll(silent: ReturnType<PeerLiveness['silent']>): Promise<void> {
    const { node: by, liveness, guard } = this.#parts;
    for (const { node, revision } of silent) {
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
    this.#mayHaveEnded = true;
    this.#pinger.stop();
    // The node has left its cluster, so no other node relies on its guard.
    if (!client()) return true;
    await this.#storing;
    const selfFence = put(keys.fence(node), JSON.stringify({ by: node, time: Date.now() }));
    const last = mode === 'fenced' ? [selfFence] : [remove(keys.guarded(node))];
    const response = await this.#transact({
      compare: [unchanged(keys.fence(node), 0)],
      success: [remove(keys.beat(node)), put(keys.terms(node), ''), ...last],
      failure: [],
    });
    this.#isOver = response !== undefined;
    return this.#isOver;
  }

  /**
   * Returns the deadline that a successful heartbeat with these terms grants. Must be called in the same tick as the
   * message to the guard. Once the terms are replaced, etcd may hold any of their successors, so the shortest applies.
   */
  #deadlineMs(terms: Terms): number {
    const successors = terms === this.#terms ? [] : [limits, this.#terms?.beat ?? limits];
    return Math.min(...[terms.beat, ...successors].map(deadlineOf)) * 1000;
  }

  async #thaw(
    { at, terms, revision }: { readonly at: bigint; readonly terms: Terms; readonly revision: number },
    frozen: readonly number[],
    claims: readonly KeyValue[],
  ): Promise<void> {
    const { node, guard } = this.#parts;
    const readPast = (key: string, past: number) => this.#readPast(key, past);
    const evidence = { node, ranAt: this.#ranAt, revision, claims, readPast };
    const proven = await provenGuests(frozen, evidence).catch((error: unknown) =>
      guard.log(`the owners of the frozen guests could not be read: ${messageOf(error)}`),
    );
    if (!proven || this.#isOver) return;
    const lost = frozen.filter((vmid) => !proven.includes(vmid));
    guard.thaw(at, this.#deadlineMs(terms), revision, { proven, lost });
  }

  async #readPast(key: string, revision: number): Promise<KeyValue | undefined> {
    const success = [{ request_range: { ...read(key).request_range, revision: `${revision}` } }];
    const request = { compare: [], success, failure: [] };
    try {
      const response = await this.#parts
        .client()
        ?.request<TransactionResponse>('/v3/kv/txn', request, Date.now() + responseTimeoutMs, hedgeDelayMs);
      return response?.responses?.[0]?.response_range?.kvs?.[0];
    } catch (error) {
      if (error instanceof EtcdError && error.code === grpcCode.outOfRange) return undefined;
      throw error;
    }
  }

  get #isCutOff(): boolean {
    return this.#parts.isCutOff?.() ?? false;
  }

  get #graceSeconds(): number {
    return this.#parts.rules().voters ? this.#grace.remainingSeconds : 0;
  }

  #newAcknowledger(): Acknowledger {
    const { node, liveness, clock } = this.#parts;
    return new Acknowledger(node, liveness, () => Number(clock() / 1_000_000n));
  }

  #noteContact(sentAt: number): void {
    this.#contactAt = Math.max(sentAt, this.#contactAt ?? sentAt);
  }

  #currentTerms(): Terms {
    const { node, rules, liveness, guard, clock, uptime } = this.#parts;
    const isSlow = !this.#answered || uptime() - this.#answered.sent > termsChangeMs;
    if (this.#terms && isSlow) return this.#terms;
    const terms = chooseTerms(node, rules(), liveness, this.#terms);
    if (terms !== this.#terms) {
      this.#pinger.stop();
      // No heartbeat with these terms is dated earlier.
      const earliest = backdate(clock(), Math.ceil(uptime() - (this.#contactAt ?? uptime())));
      guard.limit(earliest, deadlineOf(terms.beat) * 1000);
    }
    this.#terms = terms;
    return terms;
  }

  #seeTerms(stored: KeyValue | undefined, serial: number): void {
    const before = this.#storedTerms;
    this.#storedTerms = { id: decode(stored?.value), revision: toNumber(stored?.mod_revision), serial };
    if (before.revision === unknownRevision && this.#storedTerms.id === '') this.#grace.startCleanly();
    // The guests may have been frozen under an earlier process.
    if (before.revision === unknownRevision)
      this.#ranAt = this.#parts.liveness.beats.get(this.#parts.node)?.beat.ranAt ?? 0;
    if (stored || before.revision === 0) return;
    // A restore may have replaced the database, with its fences and its revisions.
    this.#ranAt = 0;
    this.#reported = 0;
    this.#acknowledger = this.#newAcknowledger();
    this.#pinger.stop();
    this.#terms = undefined;
  }

  #request(terms: Terms, up: number, deducted: number): object {
    const { node } = this.#parts;
    const before = this.#answered;
    const { gaveUp } = this.#acknowledger;
    const value = {
      ...terms.beat,
      grace: this.#graceSeconds,
      returnedAt: this.#grace.returnedAt,
      ...(this.#ranAt === 0 ? {} : { ranAt: this.#ranAt }),
      ...(this.#isCutOff ? { isCutOff: true } : {}),
      ...(this.#resignation ? { resigned: this.#resignation } : {}),
      ...(deducted === 0 ? {} : { deducted }),
      ...(before ? { last: { revision: before.revision, ago: Math.ceil(up - before.sent) } } : {}),
      ...(gaveUp.size === 0 ? {} : { gaveUp: Object.fromEntries(gaveUp) }),
    };
    const newTerms = this.#storedTerms.id === terms.id ? [] : [put(keys.terms(node), terms.id)];
    const reads = [...livenessPrefixes.map(readAll), ...extraReads(node)];
    const claims = this.#frozen ? [readAll(claimsPrefix)] : [];
    return {
      compare: [unchanged(keys.fence(node), 0), unchanged(keys.terms(node), this.#storedTerms.revision)],
      success: [put(keys.beat(node), JSON.stringify(value)), ...newTerms, ...reads, ...claims],
      failure: reads,
    };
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
    this.#parts.guard.kill(dropped);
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
