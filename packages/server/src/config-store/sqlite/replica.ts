/**
 * In a cluster etcd is the log of all changes and `config.db` this node's copy, which every process reads. This is the
 * SQLite side of it: changes are taken over in order, each once, whichever process of the node brings them.
 */
import type { SqliteDatabase } from '../../host/sqlite.ts';
import type { Doc, Write } from '../store.ts';

/** What `config.db` knows of the cluster that it is a copy of. */
export interface ReplicaState {
  /**
   * Value of the cluster's generation key, `{"id": …, "base": …}`. A restore writes a new one, and every copy with
   * another one is made anew. All transactions compare it.
   */
  readonly generation: string;
  /** Store revision = `base` + etcd's revision: `base` is raised when etcd's own revisions begin again. */
  readonly base: number;
  /** The copy has all changes up to this revision of etcd. */
  readonly applied: number;
}

/** How the processes of this node reach etcd. */
export interface Connection {
  readonly endpoints: readonly string[];
  /** Starts all keys. */
  readonly prefix: string;
  /** Changes with the certificates, so that every process of the node reads them again. */
  readonly trust?: string;
  /** The cluster has removed this node (seconds since the epoch): the copy stays as it is. */
  readonly removed?: number;
}

/** One transaction as etcd's watch reports it. Revisions here are etcd's. */
export interface RemoteTransaction {
  readonly revision: number;
  readonly time: number;
  readonly author: string;
  readonly writes: readonly Write[];
}

/** The store writes through etcd now: raised inside a local transaction that began before. */
export class Replicated extends Error {}

/** Documents are being moved into a cluster: a commit waits as it does for another process. */
export class Frozen extends Error {}

export const generationText = (id: string, base: number): string => JSON.stringify({ id, base });

export const baseOf = (generation: string): number =>
  Number((JSON.parse(generation) as { base: number }).base);

export const withBase = (generation: string, base: number): string =>
  generationText((JSON.parse(generation) as { id: string }).id, base);

type Set = (path: string, text: string, revision: number) => void;
type Remember = (revision: number, path: string, time: number, author: string, text: string | null) => void;

export interface ReplicaTables {
  readonly set: Set;
  readonly remove: (path: string) => number;
  readonly remember: Remember;
  readonly list: () => readonly Doc[];
}

/** Its writes belong inside `SqliteStore.exclusively`. */
export class Replica {
  readonly #tables: ReplicaTables;
  readonly #meta: ReturnType<typeof metaStatements>;
  #parsed: { readonly text: string; readonly state: ReplicaState } | undefined;

  constructor(database: SqliteDatabase, tables: ReplicaTables) {
    this.#tables = tables;
    this.#meta = metaStatements(database);
  }

  /** Undefined: the node is on its own, and `config.db` is the store itself. */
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

  /** What the cluster writes after it has removed this node is not for it. */
  private get isFrozen(): boolean {
    return this.connection()?.removed !== undefined;
  }

  connect(connection: Connection): void {
    this.#meta.set.run('connection', JSON.stringify(connection));
  }

  /** Called inside the transaction of every local commit. */
  demandLocal(): void {
    if (this.state()) throw new Replicated('the store has become part of a cluster');
    if (this.#meta.get.get('frozen')) throw new Frozen('the store is being moved into a cluster');
  }

  freeze(frozen: boolean): void {
    if (frozen) this.#meta.set.run('frozen', '1');
    else this.#meta.remove.run('frozen');
  }

  /** Takes over what is new among `transactions`; false when the copy is one of another generation. */
  apply(generation: string, transactions: readonly RemoteTransaction[]): boolean {
    const state = this.state();
    if (state?.generation !== generation || this.isFrozen) return false;
    let { applied } = state;
    for (const { revision, time, author, writes } of transactions) {
      if (revision <= applied) continue;
      for (const { path, text } of writes) this.#write(state.base + revision, time, author, path, text);
      applied = revision;
    }
    if (applied > state.applied) this.#save({ ...state, applied });
    return true;
  }

  /**
   * Makes the copy anew: `documents` are all that the cluster has as of its revision `applied`; `seen` is what the copy had when
   * they were read. False when another process has brought it further since: the changes in between would be lost, as whoever
   * follows the cluster receives each of them once.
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
    const base = baseOf(generation);
    const before = new Map(this.#tables.list().map((doc) => [doc.path, doc.revision]));
    const time = Date.now();
    for (const { path, text, revision } of documents) {
      if (before.get(path) !== base + revision) this.#write(base + revision, time, '', path, text);
      before.delete(path);
    }
    // When exactly they were removed is not known any more.
    for (const path of before.keys()) this.#write(base + applied, time, '', path, null);
    this.#save({ generation, base, applied });
    this.freeze(false);
    return true;
  }

  /** The node goes on alone, with the documents that `keeps` wants. */
  detach(keeps: (path: string) => boolean): void {
    const documents = this.#tables.list();
    const revision = documents.reduce((most, doc) => Math.max(most, doc.revision), 0);
    const last = Math.max(revision, (this.state()?.base ?? 0) + (this.state()?.applied ?? 0)) + 1;
    for (const { path } of documents) if (!keeps(path)) this.#write(last, Date.now(), '', path, null);
    this.#meta.remove.run('replica');
    this.#meta.remove.run('connection');
  }

  #write(revision: number, time: number, author: string, path: string, text: string | null): void {
    if (text === null) this.#tables.remove(path);
    else this.#tables.set(path, text, revision);
    this.#tables.remember(revision, path, time, author, text);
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
