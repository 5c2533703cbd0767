/**
 * Maintains the SQLite replica of a cluster's config. In a cluster, etcd is the log of all changes, and
 * `config.db` is the local replica that every process reads. Changes are applied in order and exactly once,
 * regardless of which process applies them.
 */
import type { SqliteDatabase } from '../../host/sqlite.ts';
import type { Doc, Write } from '../store.ts';
import {
  forgetsGuestsOf,
  leavesWithGuests,
  membersPath,
  membersTextOf,
  restoreTimeOf,
} from './replica-membership.ts';

/** Replication state stored in `config.db`. */
export interface ReplicaState {
  /**
   * Value of the cluster's generation key, `{"id": …, "base": …}`. A restore writes a new value, which forces
   * all replicas to reload. Every transaction checks it.
   */
  readonly generation: string;
  /** A store revision is `base` plus the etcd revision. `base` is raised when etcd's revisions start over. */
  readonly base: number;
  /** The etcd revision up to which all changes have been applied. */
  readonly applied: number;
}

/** The etcd connection settings shared by this node's processes. */
export interface Connection {
  readonly endpoints: readonly string[];
  /** Common prefix of all keys. */
  readonly prefix: string;
  /** Changes when the certificates change, so that all processes on the node reload them. */
  readonly trust?: string;
  /**
   * When this node was removed from the cluster, in seconds since the epoch. Replication stops once it is
   * set.
   */
  readonly removed?: number;
}

/** A transaction as reported by the etcd watch. `revision` is an etcd revision. */
/** When a transaction was made, and by whom. */
export interface Origin {
  readonly time: number;
  readonly author: string;
  readonly action?: string | undefined;
}

export interface RemoteTransaction extends Origin {
  readonly revision: number;
  readonly writes: readonly Write[];
}

/** Thrown inside a local transaction if the store has since switched to writing through etcd. */
export class Replicated extends Error {}

/**
 * Thrown while documents are being uploaded to a cluster. The commit waits, as it would for another
 * process's lock.
 */
export class Frozen extends Error {}

export const generationText = (id: string, base: number): string => JSON.stringify({ id, base });

export const baseOf = (generation: string): number =>
  Number((JSON.parse(generation) as { base: number }).base);

export const idOf = (generation: string): string => (JSON.parse(generation) as { id: string }).id;

export const withBase = (generation: string, base: number): string => generationText(idOf(generation), base);

type Set = (path: string, text: string, revision: number) => void;
type RecordHistory = (revision: number, path: string, origin: Origin, text: string | null) => void;

export interface ReplicaTables {
  readonly set: Set;
  readonly remove: (path: string) => number;
  readonly remember: RecordHistory;
  readonly list: () => readonly Doc[];
}

/** All write methods must be called inside `SqliteStore.exclusively`. */
export class Replica {
  readonly #tables: ReplicaTables;
  readonly #meta: ReturnType<typeof metaStatements>;
  readonly #node: string | undefined;
  #parsed: { readonly text: string; readonly state: ReplicaState } | undefined;

  /** With `node`, the replica keeps the guests of that node when the cluster forgets the node. */
  constructor(database: SqliteDatabase, tables: ReplicaTables, node?: string) {
    this.#node = node;
    this.#tables = tables;
    this.#meta = metaStatements(database);
  }

  /** Returns undefined on a standalone node, where `config.db` is the primary store. */
  state(): ReplicaState | undefined {
    const text = this.#meta.get.get('replica')?.[0];
    if (text === undefined) return undefined;
    if (this.#parsed?.text !== text) this.#parsed = { text, state: JSON.parse(text) as ReplicaState };
    return this.#parsed.state;
  }

  connection(): Connection | undefined {
    const text = this.#meta.get.get('connection')?.[0];
    return text === undefined ? undefined : (JSON.parse(text) as Connection);
  }

  /**
   * True once this node has been removed from the cluster. The cluster's later changes must not be applied to
   * the replica.
   */
  private get isFrozen(): boolean {
    return this.connection()?.removed !== undefined;
  }

  connect(connection: Connection): void {
    this.#meta.set.run('connection', JSON.stringify(connection));
  }

  /** Throws unless local commits are allowed. Called inside the transaction of every local commit. */
  assertLocalWritable(): void {
    if (this.state()) throw new Replicated('the store has become part of a cluster');
    if (this.blocksCommits) throw new Frozen('the store is being moved into a cluster');
  }

  get blocksCommits(): boolean {
    return this.#meta.get.get('frozen') !== undefined;
  }

  freeze(frozen: boolean): void {
    if (frozen) this.#meta.set.run('frozen', '1');
    else this.#meta.remove.run('frozen');
  }

  /**
   * Applies the transactions that are not yet in the replica. Returns false if the replica belongs to another
   * generation or the node was removed.
   */
  apply(generation: string, transactions: readonly RemoteTransaction[]): boolean {
    const state = this.state();
    if (state?.generation !== generation || this.isFrozen) return false;
    let { applied } = state;
    for (const { revision, writes, ...origin } of transactions) {
      if (revision <= applied) continue;
      const members = writes.find(({ path }) => path === membersPath)?.text;
      if (this.#node && leavesWithGuests(members, this.#node)) {
        this.#markRemoved();
        break;
      }
      for (const { path, text } of writes) this.#write(state.base + revision, origin, path, text);
      applied = revision;
    }
    if (applied > state.applied) this.#save({ ...state, applied });
    return !this.isFrozen;
  }

  /**
   * Replaces the replica with `documents`, the cluster's full content at etcd revision `applied`. `seen` is
   * the replica's state from before the documents were read. Returns false if another process has since
   * advanced the replica past `applied`. Replacing the replica would then lose the newer changes, because a
   * watch delivers each change only once. Also returns false if the replica has since switched to another
   * generation, or already contains a later restore.
   */
  replace(
    generation: string,
    documents: readonly Doc[],
    applied: number,
    seen: ReplicaState | undefined,
  ): boolean {
    if (this.isFrozen) return true;
    const now = this.state();
    if (now?.generation === generation && now.applied > applied && now.applied !== seen?.applied)
      return false;
    if (now && now.generation !== generation && now.generation !== seen?.generation) return false;
    if (this.supersedes(generation, documents)) return false;
    const present = this.#tables.list();
    if (now && this.#node && forgetsGuestsOf(this.#node, present, documents)) {
      this.#markRemoved();
      return true;
    }
    const base = baseOf(generation);
    const before = new Map(present.map((doc) => [doc.path, doc]));
    const time = Date.now();
    for (const { path, text, revision } of documents) {
      const known = before.get(path);
      if (known?.revision !== base + revision || known.text !== text)
        this.#write(base + revision, { time, author: '' }, path, text);
      before.delete(path);
    }
    // The actual revision of these deletions is unknown.
    for (const path of before.keys()) this.#write(base + applied, { time, author: '' }, path, null);
    this.#save({ generation, base, applied });
    this.freeze(false);
    return true;
  }

  /**
   * Returns whether `documents` are those of a cluster that the replica's config has replaced in a restore. Its
   * members keep responding, at the same addresses, until they have been notified.
   */
  supersedes(generation: string, documents: readonly Doc[]): boolean {
    const now = this.state();
    if (!now || idOf(now.generation) === idOf(generation)) return false;
    return restoreTimeOf(membersTextOf(this.#tables.list())) > restoreTimeOf(membersTextOf(documents));
  }

  #markRemoved(): void {
    const connection = this.connection();
    if (connection) this.connect({ ...connection, removed: Math.floor(Date.now() / 1000) });
  }

  /** Makes the node standalone, keeping the documents for which `keeps` returns true. */
  detach(keeps: (path: string) => boolean, writes: readonly Write[] = []): void {
    const documents = this.#tables.list();
    const revision = documents.reduce((highest, doc) => Math.max(highest, doc.revision), 0);
    const last = Math.max(revision, (this.state()?.base ?? 0) + (this.state()?.applied ?? 0)) + 1;
    const origin = { time: Date.now(), author: '' };
    for (const { path } of documents) if (!keeps(path)) this.#write(last, origin, path, null);
    for (const { path, text } of writes) this.#write(last, origin, path, text);
    this.#meta.remove.run('replica');
    this.#meta.remove.run('connection');
  }

  #write(revision: number, origin: Origin, path: string, text: string | null): void {
    if (text === null) this.#tables.remove(path);
    else this.#tables.set(path, text, revision);
    this.#tables.remember(revision, path, origin, text);
  }

  #save(state: ReplicaState): void {
    this.#meta.set.run('replica', JSON.stringify(state));
  }
}

function metaStatements(database: SqliteDatabase) {
  return {
    get: database.prepare<[key: string], [value: string]>('SELECT value FROM meta WHERE key = ?'),
    set: database.prepare<[key: string, value: string]>(
      'INSERT OR REPLACE INTO meta (key, value) VALUES (?, ?)',
    ),
    remove: database.prepare<[key: string]>('DELETE FROM meta WHERE key = ?'),
  };
}
