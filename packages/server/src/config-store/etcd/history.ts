/**
 * Stores the recent history of each document in etcd as a ring buffer of keys. Each change writes one key in
 * the same transaction as the change itself. Old entries are simply overwritten, and etcd's key revisions
 * define the order. A writer therefore only needs to know the slot of the newest entry.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { HistoryEntry } from '../store.ts';
import { keptChanges } from '../transaction.ts';
import { decode, encode, type KeyValue, keysUnder, type Range, type RangeRequest, toNumber } from './wire.ts';

/** The JSON value of a key in the ring. */
interface StoredEntry {
  /** Transaction ID. It lets a writer whose response was lost recognize its own commit. */
  readonly id: string;
  readonly time: number;
  readonly author: string;
  readonly action?: string | undefined;
  readonly text: string | null;
}

/** The newest entry in a document's ring. */
export interface RingEnd {
  /** Index in the ring. */
  readonly slot: number;
  /** Revision of the change, or 0 if the ring is empty. */
  readonly revision: number;
}

const emptyRing: RingEnd = { slot: -1, revision: 0 };

export class HistoryRings {
  readonly #prefix: string;

  /** `prefix` precedes the document path in each key. */
  constructor(prefix: string) {
    this.#prefix = prefix;
  }

  /** NUL terminates the path, because paths cannot contain it. */
  #ring(path: string): string {
    return `${this.#prefix}${path}\0`;
  }

  key(path: string, slot: number): string {
    return encode(`${this.#ring(path)}${slot}`);
  }

  all(path: string): Range {
    return keysUnder(this.#ring(path));
  }

  next({ slot }: RingEnd): number {
    return (slot + 1) % keptChanges;
  }

  /** Builds a request for the last `limit` entries, newest first. */
  newest(path: string, limit: number): RangeRequest {
    return { ...keysUnder(this.#ring(path)), limit: `${limit}`, sort_target: 'MOD', sort_order: 'DESCEND' };
  }

  /** Derives the end of the ring from the response to `newest(path, 1)`. */
  end(path: string, newest: KeyValue | undefined): RingEnd {
    if (!newest) return emptyRing;
    return {
      slot: Number(decode(newest.key).slice(this.#ring(path).length)),
      revision: toNumber(newest.mod_revision),
    };
  }
}

export function encodeEntry(entry: StoredEntry): string {
  return encode(JSON.stringify(entry));
}

export function decodeEntry(kv: KeyValue): HistoryEntry & StoredEntry {
  const { id, time, author, action, text } = parseEntry(decode(kv.value));
  return { id, time, author, action, text, revision: toNumber(kv.mod_revision) };
}

function parseEntry(text: string): StoredEntry {
  try {
    return JSON.parse(text) as StoredEntry;
  } catch (cause) {
    throw new RyokanError(
      'failed',
      msg`[cluster.historyDamaged] a history entry in etcd is damaged: ${text.slice(0, 80)}`,
      {
        cause,
      },
    );
  }
}
