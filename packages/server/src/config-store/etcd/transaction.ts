/** Translates store transactions into etcd transactions and interprets etcd's responses. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Condition, Write } from '../store.ts';
import { decodeEntry, encodeEntry, type HistoryRings, type RingEnd } from './history.ts';
import {
  type Compare,
  encode,
  type RequestOperation,
  type TransactionRequest,
  type TransactionResponse,
  toNumber,
} from './wire.ts';

/** etcd's per-transaction limits (--max-txn-ops and --max-request-bytes). */
export interface EtcdLimits {
  readonly operations: number;
  readonly bytes: number;
}

export const defaultLimits: EtcdLimits = { operations: 128, bytes: 1.5 * 1024 * 1024 };

/** A write, together with the document revision and history position that it requires in etcd. */
export interface PlannedWrite extends Write {
  /** Revision of the document being overwritten, or 0 if it does not exist. */
  readonly known: number;
  readonly ring: RingEnd;
}

export interface Plan {
  readonly id: string;
  readonly author: string;
  readonly action?: string | undefined;
  readonly time: number;
  /** Value of the generation key that the replica belongs to. */
  readonly generation: string;
  readonly conditions: readonly Condition[];
  readonly writes: readonly PlannedWrite[];
}

/** The result of a transaction. */
export type Outcome = { readonly kind: 'done'; readonly revision: number } | Failure;

export interface Failure {
  readonly kind: 'failed';
  /**
   * Path of the condition that failed. Undefined if no condition failed, but a document that is written
   * without a condition changed after planning. A retry may succeed in that case.
   */
  readonly conflict: string | undefined;
  /** The actual revision of each document, or 0 if it does not exist. */
  readonly found: ReadonlyMap<string, number>;
  /** Revision of the key space at the time of the failure. */
  readonly at: number;
}

export class TransactionFormat {
  readonly #documents: string;
  readonly #rings: HistoryRings;
  readonly #limits: EtcdLimits;
  readonly #generation: string;

  /** `generation` is the base64-encoded generation key. */
  constructor(documents: string, rings: HistoryRings, limits: EtcdLimits, generation: string) {
    this.#generation = generation;
    this.#documents = documents;
    this.#rings = rings;
    this.#limits = limits;
  }

  /** Builds the etcd request. Throws RyokanError 'parameter' if it exceeds etcd's limits. */
  request(plan: Plan): TransactionRequest {
    const effective = effectiveWrites(plan);
    const known = revisions(plan);
    const compare: Compare[] = [...known].map(([path, revision]) =>
      unchanged(this.#document(path), revision),
    );
    compare.push({ key: this.#generation, target: 'VALUE', result: 'EQUAL', value: encode(plan.generation) });
    const success: RequestOperation[] = [];
    for (const write of effective) {
      const slot = this.#rings.key(write.path, this.#rings.next(write.ring));
      if (write.known === 0) compare.push(notNewer(slot, write.ring.revision));
      success.push(this.#operation(write), { request_put: { key: slot, value: entryOf(plan, write) } });
    }
    const failure: RequestOperation[] = [...known.keys()].map((path) => ({
      request_range: { key: this.#document(path), keys_only: true },
    }));
    const first = effective[0];
    if (first)
      failure.push({ request_range: { key: this.#rings.key(first.path, this.#rings.next(first.ring)) } });
    const request = { compare, success, failure };
    this.#check(request, plan.writes.length);
    return request;
  }

  outcome(plan: Plan, txnResponse: TransactionResponse): Outcome {
    if (txnResponse.succeeded) return { kind: 'done', revision: toNumber(txnResponse.header?.revision) };
    const ranges = (txnResponse.responses ?? []).map((response) => response.response_range?.kvs?.[0]);
    const paths = [...revisions(plan).keys()];
    const marker = ranges[paths.length];
    const earlier = marker && decodeEntry(marker);
    // An earlier attempt succeeded, but its response was lost.
    if (earlier?.id === plan.id) return { kind: 'done', revision: earlier.revision };
    const found = new Map(paths.map((path, index) => [path, toNumber(ranges[index]?.mod_revision)]));
    const failedCondition = plan.conditions.find(({ path, revision }) => found.get(path) !== revision);
    return {
      kind: 'failed',
      conflict: failedCondition?.path,
      found,
      at: toNumber(txnResponse.header?.revision),
    };
  }

  #document(path: string): string {
    return encode(this.#documents + path);
  }

  #operation({ path, text }: Write): RequestOperation {
    const key = this.#document(path);
    return text === null ? { request_delete_range: { key } } : { request_put: { key, value: encode(text) } };
  }

  #check({ compare, success, failure }: TransactionRequest, documents: number): void {
    const operations = Math.max(compare.length, success.length, failure.length);
    if (operations > this.#limits.operations)
      throw new RyokanError(
        'parameter',
        msg`[cluster.tooManyOperations] the change affects ${documents} documents and needs ${operations} etcd operations, but etcd accepts at most ${this.#limits.operations}. Split the change`,
      );
    const bytes = [...compare, ...success, ...failure].reduce((sum, operation) => sum + sizeOf(operation), 0);
    if (bytes > this.#limits.bytes) throw tooLarge(bytes, this.#limits.bytes);
  }
}

/** Returns the planned writes, minus deletions of documents that do not exist. */
export function effectiveWrites(plan: Plan): PlannedWrite[] {
  return plan.writes.filter(({ known, text }) => known !== 0 || text !== null);
}

/** `bytes` is the locally estimated size, or undefined if etcd itself rejected the request. */
export function tooLarge(bytes: number | undefined, maxBytes: number): RyokanError {
  const mebibytes = (value: number): string => `${(value / 1024 / 1024).toFixed(1)} MiB`;
  return new RyokanError(
    'parameter',
    bytes === undefined
      ? msg`[cluster.changeTooLarge] the change exceeds the ${mebibytes(maxBytes)} that etcd accepts. Shorten the text`
      : msg`[cluster.changeSize] the change needs ${mebibytes(bytes)} with its history entry, but etcd accepts at most ${mebibytes(maxBytes)}. Shorten the text`,
  );
}

/** Returns the expected revision of each document that is written or named in a condition. */
function revisions(plan: Plan): Map<string, number> {
  return new Map([
    ...plan.writes.map(({ path, known }) => [path, known] as const),
    ...plan.conditions.map(({ path, revision }) => [path, revision] as const),
  ]);
}

function unchanged(key: string, revision: number): Compare {
  return revision === 0
    ? { key, target: 'CREATE', result: 'EQUAL', create_revision: '0' }
    : { key, target: 'MOD', result: 'EQUAL', mod_revision: `${revision}` };
}

/**
 * Builds the comparison that protects a history slot when a document is created. An earlier document at this
 * path may have added history entries since the ring was read. The comparison then fails, because the slot is
 * newer than the known end of the ring.
 */
function notNewer(slot: string, end: number): Compare {
  return { key: slot, target: 'MOD', result: 'LESS', mod_revision: `${end + 1}` };
}

function entryOf({ id, time, author, action }: Plan, { text }: Write): string {
  return encodeEntry({ id, time, author, action, text });
}

/** Estimates the size of an operation in etcd's wire encoding, erring on the high side. */
function sizeOf(operation: Compare | RequestOperation): number {
  return Math.ceil((JSON.stringify(operation).length * 3) / 4);
}
