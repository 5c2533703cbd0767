/**
 * Stores this node's documents in one SQLite file, which the daemon and its workers share. On a standalone
 * node it is the primary store. In a cluster it is the local replica (replica.ts).
 *
 * Reads query SQLite with prepared statements, so they always see the latest commit of any process and need
 * no in-memory cache. A commit is one BEGIN IMMEDIATE transaction. It is executed and synced to disk before
 * `commit` returns its promise, unless another process is writing at that moment.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { isBusy, openSqlite, type SqliteDatabase, sqliteCode } from '../../host/sqlite.ts';
import { afterPrefix } from '../byte-order.ts';
import { ChangeFeed } from '../change-feed.ts';
import {
  type Change,
  type CommitOptions,
  type Condition,
  type ConfigStore,
  ConflictError,
  type Doc,
  type HistoryEntry,
  type HistoryIndex,
  type Write,
} from '../store.ts';
import { checkTransaction, closedError, defaultHistoryLimit, keptChanges } from '../transaction.ts';
import { historyIndexOf } from './history-index.ts';
import { Frozen, Replica } from './replica.ts';
import { prepareSchema } from './schema.ts';
import { WalSignal } from './wal-signal.ts';

export interface SqliteStoreOptions {
  /**
   * Time in ms that a commit waits for other processes before it rejects with 'unavailable'. Defaults to
   * 5000.
   */
  readonly timeout?: number;
  /** Page cache size in KiB. See host/sqlite.ts. */
  readonly cacheKiB?: number;
  /** Name of the node that the file belongs to. See `Replica`. */
  readonly node?: string | undefined;
}

/**
 * How long SQLite blocks this process on a lock before the commit falls back to async retries. It is long
 * enough for another process's commit on a fast disk.
 */
const busyTimeoutMs = 10;

/**
 * History entries younger than this are never pruned, so that a watcher in a busy process does not miss a
 * change.
 */
const watchGraceMs = 10_000;

type DocRow = [path: string, text: string, revision: number];
type HistoryRow = [revision: number, time: number, author: string, text: string | null];
type ChangeRow = [revision: number, path: string, text: string | null];

/**
 * Opens the store in `file`, creating it if necessary. The directory must exist. Throws RyokanError 'failed'
 * if the file is not a config store, or 'unsupported' if a newer version wrote it.
 */
export function openSqliteStore(file: string, options: SqliteStoreOptions = {}): SqliteStore {
  const database = openSqlite(file, { busyTimeout: busyTimeoutMs, cacheKiB: options.cacheKiB });
  try {
    prepareSchema(database);
    return new SqliteStore(database, options.timeout ?? 5000, options.node);
  } catch (error) {
    database.close();
    throw error instanceof RyokanError ? error : storeError(file, error);
  }
}

export class SqliteStore implements ConfigStore {
  /** Only config-store/etcd/follower.ts and config-store/config-store.ts may write to the replica. */
  readonly replica: Replica;
  readonly historyIndex: HistoryIndex;
  readonly #database: SqliteDatabase;
  readonly #timeout: number;
  readonly #statements: ReturnType<typeof prepareStatements>;
  readonly #feed = new ChangeFeed();
  readonly #signal: WalSignal;
  /** Revision up to which changes have been delivered. Only meaningful while watches exist. */
  #delivered = 0;
  #closed = false;

  constructor(database: SqliteDatabase, timeout: number, node?: string) {
    this.#database = database;
    this.#timeout = timeout;
    this.#statements = prepareStatements(database);
    this.historyIndex = historyIndexOf(database);
    this.#signal = new WalSignal(database.file);
    const { set, remove, remember, forget, from } = this.#statements;
    this.replica = new Replica(
      database,
      {
        set: (path, text, revision) => set.run(path, text, revision),
        remove: (path) => remove.run(path),
        remember: (revision, path, { time, author, action }, text) => {
          remember.run(revision, path, time, author, text, action ?? null);
          forget.run(path, Date.now() - watchGraceMs);
        },
        list: () => from.all('').map(([path, text, revision]) => ({ path, text, revision })),
      },
      node,
    );
  }

  get(path: string): Doc | undefined {
    const row = this.#do(() => this.#statements.get.get(path));
    return row && { path, text: row[0], revision: row[1] };
  }

  list(prefix: string): Doc[] {
    const end = afterPrefix(prefix);
    const { from, between } = this.#statements;
    const rows = this.#do(() => (end === undefined ? from.all(prefix) : between.all(prefix, end)));
    return rows.map(([path, text, revision]) => ({ path, text, revision }));
  }

  async commit(
    conditions: readonly Condition[],
    writes: readonly Write[],
    options: CommitOptions = {},
  ): Promise<number> {
    checkTransaction(conditions, writes);
    const { revision, changed } = await this.exclusively(() => this.#write(conditions, writes, options));
    if (changed) this.announce();
    return revision;
  }

  /** Notifies watchers in this and all other local processes of new changes. */
  announce(): void {
    this.#signal.send();
    this.deliver();
  }

  /** Delivers pending changes to this process's watchers. */
  deliver(): void {
    if (this.#feed.watched) this.#deliver();
  }

  watch(prefix: string, onChange: (changes: readonly Change[]) => void): () => void {
    if (this.#closed) throw closedError();
    // Start the signal before reading the revision, so that no change is missed in between. If other watches
    // exist, deliver their pending changes first, because those predate this watch.
    if (this.#feed.watched) this.#deliver();
    else {
      this.#signal.start(() => this.#deliver());
      this.#delivered = this.#revision();
    }
    const end = this.#feed.watch(prefix, onChange);
    return () => {
      end();
      if (!this.#feed.watched) this.#signal.stop();
    };
  }

  async history(path: string, limit = defaultHistoryLimit): Promise<HistoryEntry[]> {
    const rows = this.#do(() => this.#statements.history.all(path, limit));
    return rows.map(([revision, time, author, text]) => ({ revision, time, author, text }));
  }

  async close(): Promise<void> {
    // Checkpoint so that the database file is self-contained. Users often copy it without its write-ahead
    // log.
    if (!this.#closed) this.#checkpoint();
    this.#closed = true;
    this.#feed.clear();
    this.#signal.stop();
    this.#database.close();
  }

  #checkpoint(): void {
    try {
      this.#database.exec('PRAGMA wal_checkpoint(TRUNCATE)');
    } catch {
      // The disk is full. The write-ahead log remains, so no data is lost.
    }
  }

  /**
   * Runs `work` in a transaction. It runs synchronously if the database is free, and otherwise retries until
   * the timeout.
   */
  async exclusively<Result>(work: () => Result, transact = this.#transact): Promise<Result> {
    const deadline = Date.now() + this.#timeout;
    for (;;) {
      try {
        return transact(work);
      } catch (error) {
        const mustWait = isBusy(error) || error instanceof Frozen;
        if (!mustWait || Date.now() >= deadline) throw this.#error(error);
      }
      await sleep(1 + Math.random() * 10);
    }
  }

  /**
   * Like `exclusively`, for changes that etcd has already persisted. Skips the fsync, which would stall this
   * process and the caller on another node. After a power loss, the replica at worst lacks its latest changes
   * and fetches them again.
   */
  copy<Result>(work: () => Result): Promise<Result> {
    return this.exclusively(work, (inside) => {
      this.#database.exec('PRAGMA synchronous = NORMAL');
      try {
        return this.#transact(inside);
      } finally {
        this.#database.exec('PRAGMA synchronous = FULL');
      }
    });
  }

  readonly #transact = <Result>(work: () => Result): Result => this.#database.transaction(work);

  /** Must be called inside a transaction. */
  #write(
    conditions: readonly Condition[],
    writes: readonly Write[],
    { author = '', action }: CommitOptions,
  ): { revision: number; changed: boolean } {
    this.replica.assertLocalWritable();
    const { get, set, remove, remember, forget } = this.#statements;
    for (const { path, revision } of conditions) {
      if ((get.get(path)?.[1] ?? 0) !== revision) throw new ConflictError(path);
    }
    const last = this.#revision();
    const revision = last + 1;
    const time = Date.now();
    let changed = false;
    for (const { path, text } of writes) {
      if (text !== null) set.run(path, text, revision);
      else if (remove.run(path) === 0) continue;
      remember.run(revision, path, time, author, text, action ?? null);
      forget.run(path, time - watchGraceMs);
      changed = true;
    }
    return { revision: changed ? revision : last, changed };
  }

  /** Lists the documents that were deleted before that time, except by the last change, which holds the revision. */
  deletionsBefore(timeMs: number): [path: string, revision: number][] {
    const query = `SELECT path, revision FROM history AS deletion WHERE text IS NULL AND time < ?
      AND revision = (SELECT max(revision) FROM history WHERE path = deletion.path)
      AND revision < (SELECT max(revision) FROM history)`;
    return this.#do(() => this.#database.prepare<[number], [string, number]>(query).all(timeMs));
  }

  async forgetHistory(path: string, upToRevision: number): Promise<void> {
    await this.exclusively(() => this.#statements.forgetUpTo.run(path, upToRevision));
  }

  /** Revision of the last change, including deletions. */
  get lastRevision(): number {
    return this.#revision();
  }

  #revision(): number {
    return this.#do(() => this.#statements.revision.get()?.[0] ?? 0);
  }

  /** Delivers pending changes. Returns whether there were any. */
  #deliver(): boolean {
    const rows = this.#do(() => this.#statements.changes.all(this.#delivered));
    const transactions: Change[][] = [];
    for (const [revision, path, text] of rows) {
      const change = { path, doc: text === null ? undefined : { path, text, revision }, revision };
      if (revision === this.#delivered) transactions.at(-1)?.push(change);
      else transactions.push([change]);
      this.#delivered = revision;
    }
    this.#feed.publish(transactions);
    return rows.length > 0;
  }

  #do<Result>(work: () => Result): Result {
    try {
      return work();
    } catch (error) {
      throw this.#error(error);
    }
  }

  #error(error: unknown): unknown {
    if (this.#closed) return closedError();
    if (error instanceof Frozen)
      return new RyokanError(
        'unavailable',
        msg`[config.movingToCluster] the configuration of this node is being moved into a cluster. Try again in a moment`,
      );
    return error instanceof ConflictError || error instanceof RyokanError || sqliteCode(error) === undefined
      ? error
      : storeError(this.#database.file, error);
  }
}

function prepareStatements(database: SqliteDatabase) {
  const prepare: SqliteDatabase['prepare'] = (sql) => database.prepare(sql);
  return {
    get: prepare<[path: string], [text: string, revision: number]>(
      'SELECT text, revision FROM documents WHERE path = ?',
    ),
    from: prepare<[first: string], DocRow>(
      'SELECT path, text, revision FROM documents WHERE path >= ? ORDER BY path',
    ),
    between: prepare<[first: string, end: string], DocRow>(
      'SELECT path, text, revision FROM documents WHERE path >= ? AND path < ? ORDER BY path',
    ),
    set: prepare<DocRow>(
      `INSERT INTO documents (path, text, revision) VALUES (?, ?, ?)
       ON CONFLICT (path) DO UPDATE SET text = excluded.text, revision = excluded.revision`,
    ),
    remove: prepare<[path: string]>('DELETE FROM documents WHERE path = ?'),
    revision: prepare<[], [revision: number | null]>('SELECT max(revision) FROM history'),
    remember: prepare<
      [
        revision: number,
        path: string,
        time: number,
        author: string,
        text: string | null,
        action: string | null,
      ]
    >(
      // A replica can load the same revision twice, when it reloads a generation.
      'INSERT OR REPLACE INTO history (revision, path, time, author, text, action) VALUES (?, ?, ?, ?, ?, ?)',
    ),
    forget: prepare<[path: string, olderThan: number]>(
      `DELETE FROM history WHERE path = ?1 AND time < ?2 AND revision <
         (SELECT revision FROM history WHERE path = ?1 ORDER BY revision DESC LIMIT 1 OFFSET ${keptChanges - 1})`,
    ),
    forgetUpTo: prepare<[path: string, revision: number]>(
      'DELETE FROM history WHERE path = ? AND revision <= ?',
    ),
    history: prepare<[path: string, limit: number], HistoryRow>(
      'SELECT revision, time, author, text FROM history WHERE path = ? ORDER BY revision DESC LIMIT ?',
    ),
    changes: prepare<[after: number], ChangeRow>(
      'SELECT revision, path, text FROM history WHERE revision > ? ORDER BY revision, path',
    ),
  };
}

function storeError(file: string, error: unknown): RyokanError {
  const options = { context: { file }, cause: error };
  const code = sqliteCode(error);
  if (isBusy(error))
    return new RyokanError(
      'unavailable',
      msg`[config.storeLocked] the configuration store '${file}' is locked by another process`,
      options,
    );
  if (code === 'SQLITE_FULL')
    return new RyokanError(
      'no-space',
      msg`[config.noSpace] the disk is full: the configuration store '${file}' cannot be written. Delete files that are no longer needed`,
      options,
    );
  if (code === 'SQLITE_CORRUPT' || code === 'SQLITE_NOTADB')
    return new RyokanError(
      'failed',
      msg`[config.storeDamaged] the configuration store '${file}' is damaged. Stop the node and restore a backup with 'ryokan restore-config'`,
      options,
    );
  return new RyokanError(
    'failed',
    msg`[config.storeFailed] the configuration store '${file}' failed: ${textOf(error)}`,
    options,
  );
}
