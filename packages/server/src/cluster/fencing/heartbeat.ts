/**
 * The heartbeats of a node: a transaction each second that fails once another node has fenced this one, and the reverse, the
 * transaction that fences a node that has been silent for too long. Of the two, one wins.
 */
import { messageOf } from '@ryokan/api/errors.ts';
import type { EtcdClient } from '../../config-store/etcd/client.ts';
import { decode, type TransactionResponse, toNumber } from '../../config-store/etcd/wire.ts';
import {
  type Beat,
  deduction,
  keys,
  put,
  read,
  readAll,
  remove,
  sightPrefixes,
  unchanged,
  vmidsOf,
} from './keys.ts';
import type { HeartbeatSight } from './peer-liveness.ts';

/** What the guard is told; see packages/guard/main.c. */
export interface GuardWords {
  /** A heartbeat has succeeded that was sent then, in nanoseconds of the monotonic clock. */
  sent(at: bigint): void;
  /** Others may run these guests by now; the guard answers with `gone` when none of them runs here. */
  fenced(guests: readonly number[]): void;
  log(line: string): void;
}

export interface HeartbeatParts {
  readonly node: string;
  readonly beat: Beat;
  readonly client: () => Pick<EtcdClient, 'request'> | undefined;
  readonly sight: Pick<HeartbeatSight, 'silent' | 'see' | 'seeAnswers'>;
  readonly guard: GuardWords;
  /** Nanoseconds of the monotonic clock. */
  readonly clock: () => bigint;
  /** Milliseconds since the machine's start, with the time that it has slept. */
  readonly uptime: () => number;
}

/** Milliseconds that the others have for their first heartbeat after a failure that has cut off this node, too, and maybe all. */
const returnTime = 3000;
/** Milliseconds for an answer. The next heartbeat does not wait for it: it asks another member. */
const patience = 4000;

export class Heartbeat {
  readonly #parts: HeartbeatParts;
  /** VMIDs that the guard looks after, as text; undefined until it has said so. */
  #guests: string | undefined;
  #storedGuests: string | undefined;
  #storing: Promise<void> | undefined;
  /** The newest heartbeat that has been answered: when it was sent, in ms since the machine's start. */
  #answered: { readonly sent: number; readonly revision: number } | undefined;
  /** Since when its heartbeats are answered again after they had failed for long: ms since the machine's start. */
  #backSince = Number.NEGATIVE_INFINITY;
  /** Revision of the fence that the guard was asked about. */
  #fence = 0;
  #isOver = false;

  constructor(parts: HeartbeatParts) {
    this.#parts = parts;
  }

  /** Called every second, whether the last one has been answered or not. */
  async beat(): Promise<void> {
    if (this.#isOver) return;
    const { node, beat, guard, sight } = this.#parts;
    const sent = this.#parts.clock();
    const up = this.#parts.uptime();
    const before = this.#answered;
    const last = before && { revision: before.revision, ago: Math.ceil(up - before.sent) };
    const deducted = deduction(last?.ago ?? 0);
    const value = { ...beat, ...(deducted === 0 ? {} : { deducted }), ...(last ? { last } : {}) };
    const answer = await this.#transact({
      compare: [unchanged(keys.fence(node), 0)],
      success: [put(keys.beat(node), JSON.stringify(value)), ...sightPrefixes.map(readAll)],
      failure: [read(keys.fence(node)), read(keys.guarded(node))],
    });
    if (!answer || this.#isOver) return;
    if (answer.succeeded) {
      const revision = toNumber(answer.header?.revision);
      if (last && last.ago > beat.deadline * 1000) this.#backSince = up;
      if (up >= (this.#answered?.sent ?? 0)) this.#answered = { sent: up, revision };
      guard.sent(sent - BigInt(deducted) * 1_000_000n);
      sight.seeAnswers(answer.responses);
      if (this.#guests !== this.#storedGuests) await this.#storeGuests();
      return;
    }
    const [fence, guarded] = (answer.responses ?? []).map((one) => one.response_range?.kvs?.[0]);
    this.#fence = toNumber(fence?.mod_revision);
    guard.fenced(vmidsOf(decode(guarded?.value)));
  }

  /** The guard looks after these guests from now on. */
  guard(guests: string): void {
    this.#guests = guests;
  }

  /** None of the guests runs here that the guard was asked about: this node takes part again. */
  async rejoin(): Promise<void> {
    const { node, guard } = this.#parts;
    const revision = this.#fence;
    if (revision === 0 || this.#isOver) return;
    this.#fence = 0;
    const answer = await this.#transact({
      compare: [unchanged(keys.fence(node), revision)],
      success: [remove(keys.fence(node)), remove(keys.guarded(node))],
      failure: [],
    });
    if (!answer?.succeeded) return;
    this.#storedGuests = undefined;
    guard.log('this node was fenced; none of its HA guests runs here, and it takes part again');
    await this.beat();
  }

  /** Fences the nodes that have been silent for too long. */
  async fenceSilent(): Promise<void> {
    const { node: by, sight, guard, uptime } = this.#parts;
    if (uptime() - this.#backSince < returnTime) return;
    for (const { node, revision } of sight.silent()) {
      if (node === by) continue;
      const answer = await this.#transact({
        compare: [unchanged(keys.beat(node), revision), unchanged(keys.fence(node), 0)],
        success: [put(keys.fence(node), JSON.stringify({ by, time: Date.now() }))],
        failure: [read(keys.beat(node)), read(keys.fence(node))],
      });
      if (answer?.succeeded) guard.log(`node '${node}' has been silent for too long and is fenced`);
      // It has been heard elsewhere, or somebody was faster.
      for (const { response_range } of answer?.succeeded ? [] : (answer?.responses ?? []))
        for (const found of response_range?.kvs ?? []) sight.see(found);
    }
  }

  /**
   * The last word. `fenced`: no HA guest runs here, and others may have them. `open`: HA is off, and nobody may take the guests
   * that go on running.
   */
  async end(how: 'fenced' | 'open'): Promise<boolean> {
    const { node } = this.#parts;
    this.#isOver = true;
    await this.#storing;
    const farewell = put(keys.fence(node), JSON.stringify({ by: node, time: Date.now() }));
    const last = how === 'fenced' ? [farewell] : [remove(keys.guarded(node))];
    const answer = await this.#transact({
      compare: [unchanged(keys.fence(node), 0)],
      success: [remove(keys.beat(node)), ...last],
      failure: [],
    });
    this.#isOver = answer !== undefined;
    return this.#isOver;
  }

  /** One after the other: an older list must not replace a newer one. */
  async #storeGuests(): Promise<void> {
    if (this.#storing) return;
    const guests = this.#guests ?? '';
    const { node } = this.#parts;
    this.#storing = this.#transact({
      compare: [unchanged(keys.fence(node), 0)],
      success: [put(keys.guarded(node), guests)],
      failure: [],
    }).then((answer) => {
      if (answer?.succeeded) this.#storedGuests = guests;
    });
    await this.#storing;
    this.#storing = undefined;
  }

  /** Undefined: no answer, which says nothing about whether it was done. */
  async #transact(request: object): Promise<TransactionResponse | undefined> {
    try {
      return await this.#parts
        .client()
        ?.request<TransactionResponse>('/v3/kv/txn', request, Date.now() + patience);
    } catch (error) {
      this.#parts.guard.log(`a heartbeat has failed: ${messageOf(error)}`);
      return undefined;
    }
  }
}
