/**
 * SQLite access for the server. This is the only module that imports node:sqlite (docs/decisions/0001-sqlite-engine.md).
 *
 * - Files have mode 0600 and use WAL with synchronous=FULL, so a committed transaction survives a power
 *   failure.
 * - Rows are tuples, which are smaller and faster than objects and can be typed without naming every column.
 * - Strings that contain NUL are rejected, because SQLite's string functions and patterns stop at it.
 *
 * Integers are exact up to 2^53 - 1, and reading a larger one throws. Values above 2^31 are bound as REAL, so
 * declare such columns as INTEGER.
 */
import { closeSync, constants, fsyncSync, openSync, statfsSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { backup, DatabaseSync, type StatementSync } from 'node:sqlite';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { errorCode } from './files.ts';
import { withReserve } from './space-reserve.ts';

export type SqlValue = string | number | bigint | Uint8Array | null;

/**
 * A prepared statement, typed by its parameter and row tuples in the order in which they appear in the SQL.
 */
export interface SqliteStatement<Parameters extends readonly SqlValue[], Row extends readonly SqlValue[]> {
  /** Returns the first row, or undefined if there is none. */
  get(...parameters: Parameters): Row | undefined;
  all(...parameters: Parameters): Row[];
  /** Executes a write and returns the number of changed rows. */
  run(...parameters: Parameters): number;
}

export interface SqliteDatabase {
  readonly file: string;
  /** Executes semicolon-separated statements that have no parameters or results. */
  exec(sql: string): void;
  prepare<Parameters extends readonly SqlValue[] = [], Row extends readonly SqlValue[] = []>(
    sql: string,
  ): SqliteStatement<Parameters, Row>;
  /**
   * Runs `work` between BEGIN IMMEDIATE and COMMIT. Rolls back and rethrows if `work` or COMMIT throws. If
   * the disk is full, releases the space reserve and runs `work` a second time.
   */
  transaction<Result>(work: () => Result): Result;
  /**
   * Keeps free pages in the database and its log, which this connection uses when the disk is full. Unlike the space
   * reserve, no other program can take them. They are of no use on a copy-on-write file system.
   */
  preallocate(): void;
  /** Copies a consistent snapshot of the database to a new file (mode 0600) in the background. */
  backup(path: string): Promise<void>;
  /** Closes the database. Idempotent. */
  close(): void;
}

export interface SqliteOptions {
  /**
   * Time in ms that a statement blocks this process while waiting for another connection's lock. Defaults to
   * 5000.
   */
  readonly busyTimeout?: number;
  /**
   * Page cache size of this connection in KiB. The default is only 512, because memory is limited and the
   * kernel caches the file as well.
   */
  readonly cacheKiB?: number;
}

/**
 * Opens a database file, creating it with mode 0600 if needed. The directory must exist. Throws RyokanError
 * 'failed' if the file cannot be opened or is not a database.
 */
export function openSqlite(file: string, options: SqliteOptions = {}): SqliteDatabase {
  try {
    return withReserve(isFull, () => open(file, options));
  } catch (error) {
    throw openError(file, error);
  }
}

function open(file: string, options: SqliteOptions): SqliteDatabase {
  createFile(file);
  const native = new DatabaseSync(file, { timeout: options.busyTimeout ?? 5000, returnArrays: true });
  try {
    configure(native, options.cacheKiB ?? 512);
  } catch (error) {
    native.close();
    throw error;
  }
  return new Database(file, native);
}

function configure(native: DatabaseSync, cacheKiB: number): void {
  // This reads the file header, so a file that is not a database fails here.
  withBusyRetries(() => native.exec('PRAGMA journal_mode = WAL'));
  native.exec(
    `PRAGMA synchronous = FULL;
     PRAGMA cache_size = -${Math.trunc(cacheKiB)};
     PRAGMA journal_size_limit = 4194304;
     PRAGMA trusted_schema = OFF;`,
  );
}

/** The primary result codes that callers distinguish. */
const codeNames: Readonly<Record<number, string>> = {
  5: 'SQLITE_BUSY',
  6: 'SQLITE_LOCKED',
  10: 'SQLITE_IOERR',
  11: 'SQLITE_CORRUPT',
  13: 'SQLITE_FULL',
  14: 'SQLITE_CANTOPEN',
  19: 'SQLITE_CONSTRAINT',
  26: 'SQLITE_NOTADB',
};

/**
 * Returns the primary result code of a SQLite error, such as `SQLITE_BUSY`, or `SQLITE_ERROR` if callers do not
 * distinguish it. Returns undefined for other errors.
 */
export function sqliteCode(error: unknown): string | undefined {
  if (!(error instanceof Error && 'code' in error && error.code === 'ERR_SQLITE_ERROR')) return undefined;
  // The low byte of an extended result code is its primary code.
  return ('errcode' in error ? codeNames[Number(error.errcode) & 0xff] : undefined) ?? 'SQLITE_ERROR';
}

/** Returns true if another connection holds a required lock, so a retry may succeed. */
export function isBusy(error: unknown): boolean {
  const code = sqliteCode(error);
  return code === 'SQLITE_BUSY' || code === 'SQLITE_LOCKED';
}

/**
 * Returns true if the error may indicate a full disk. SQLite reports an I/O error when there is no space for
 * its shared memory file.
 */
const isFull = (error: unknown): boolean =>
  errorCode(error) === 'ENOSPC' ||
  ['SQLITE_FULL', 'SQLITE_IOERR', 'SQLITE_CANTOPEN'].includes(sqliteCode(error) ?? '');

/** Enough for hundreds of tasks. */
const preallocatedBytes = 1024 ** 2;

class Database implements SqliteDatabase {
  readonly file: string;
  #native: DatabaseSync | undefined;
  #isPreallocated = false;

  constructor(file: string, native: DatabaseSync) {
    this.file = file;
    this.#native = native;
  }

  exec(sql: string): void {
    this.#open().exec(sql);
  }

  prepare<Parameters extends readonly SqlValue[], Row extends readonly SqlValue[]>(
    sql: string,
  ): SqliteStatement<Parameters, Row> {
    const reads = /^\s*(select|values|pragma|explain)\b/i.test(sql);
    let statement: StatementSync | undefined;
    /** Prepares the statement lazily, because a process rarely uses all the statements of its stores. */
    const ready = (parameters: Parameters): StatementSync => {
      const native = this.#open();
      for (const value of parameters) assertNoNul(value);
      statement ??= native.prepare(sql);
      return statement;
    };
    // Retry on a full disk only for standalone writes. A transaction is retried as a whole.
    const withFullDiskRetry = <Result>(work: () => Result): Result =>
      reads || this.#open().isTransaction ? work() : this.#withSpace(work);
    // The types of node:sqlite describe rows as objects, whatever `returnArrays` says.
    const read = (method: 'get' | 'all', parameters: Parameters): unknown =>
      withFullDiskRetry(() => ready(parameters)[method](...parameters));
    return {
      get: (...parameters) => read('get', parameters) as Row | undefined,
      all: (...parameters) => read('all', parameters) as Row[],
      run: (...parameters) => withFullDiskRetry(() => Number(ready(parameters).run(...parameters).changes)),
    };
  }

  transaction<Result>(work: () => Result): Result {
    return this.#withSpace(() => this.#transaction(work));
  }

  preallocate(): void {
    this.#isPreallocated = true;
    const [freeBytes = 0] =
      this.prepare<[], [number]>(
        'SELECT freelist_count * page_size FROM pragma_freelist_count, pragma_page_size',
      ).get() ?? [];
    if (Math.min(freeBytes, statSync(`${this.file}-wal`).size) >= preallocatedBytes / 2) return;
    // Pages that fit into the log but not into the database would block every later checkpoint.
    const { bavail, bsize } = statfsSync(this.file);
    if (bavail * bsize < 16 * preallocatedBytes) return;
    this.#transaction(() =>
      this.exec(`CREATE TABLE filler AS SELECT randomblob(${preallocatedBytes}); DROP TABLE filler`),
    );
    this.exec('PRAGMA wal_checkpoint(FULL)');
  }

  #withSpace<Result>(work: () => Result): Result {
    try {
      return withReserve(isFull, work);
    } catch (error) {
      if (!this.#isPreallocated || sqliteCode(error) !== 'SQLITE_FULL') throw error;
      // The next write then overwrites the log from its start instead of extending it.
      this.exec('PRAGMA wal_checkpoint(RESTART)');
      return work();
    }
  }

  #transaction<Result>(work: () => Result): Result {
    const native = this.#open();
    native.exec('BEGIN IMMEDIATE');
    try {
      const result = work();
      native.exec('COMMIT');
      return result;
    } catch (error) {
      // After some errors, such as a full disk, SQLite has already rolled back.
      if (native.isTransaction) native.exec('ROLLBACK');
      throw error;
    }
  }

  async backup(path: string): Promise<void> {
    createFile(path);
    await backup(this.#open(), path);
  }

  close(): void {
    this.#native?.close();
    this.#native = undefined;
  }

  #open(): DatabaseSync {
    if (!this.#native)
      throw new RyokanError(
        'unavailable',
        msg`[config.databaseClosed] the database '${this.file}' is closed`,
      );
    return this.#native;
  }
}

function assertNoNul(value: SqlValue): void {
  if (typeof value === 'string' && value.includes('\0'))
    throw new RyokanError('parameter', msg`[config.nulCharacter] text with a NUL character cannot be stored`);
}

/**
 * Creates an empty file with mode 0600 and syncs its directory. SQLite gives the -wal and -shm files the same
 * mode.
 */
function createFile(file: string): void {
  try {
    closeSync(openSync(file, constants.O_CREAT | constants.O_EXCL | constants.O_WRONLY, 0o600));
  } catch (error) {
    if (error instanceof Error && 'code' in error && error.code === 'EEXIST') return;
    throw error;
  }
  const folder = openSync(dirname(file), constants.O_RDONLY);
  try {
    fsyncSync(folder);
  } finally {
    closeSync(folder);
  }
}

/**
 * Retries `work` while the database is busy. Switching to WAL mode and WAL recovery need exclusive locks, and
 * SQLite does not always wait for them when several processes open the file at once.
 */
function withBusyRetries(work: () => void): void {
  const deadline = Date.now() + 5000;
  for (;;) {
    try {
      work();
      return;
    } catch (error) {
      if (!isBusy(error) || Date.now() >= deadline) throw error;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5);
    }
  }
}

function openError(file: string, error: unknown): RyokanError {
  if (error instanceof RyokanError) return error;
  const code = sqliteCode(error);
  const context = { file };
  if (code === 'SQLITE_NOTADB')
    return new RyokanError(
      'failed',
      msg`[config.notSqlite] '${file}' is not a SQLite database. Restore the correct file, or move this one away`,
      { context, cause: error },
    );
  if (code === 'SQLITE_CORRUPT')
    return new RyokanError(
      'failed',
      msg`[config.databaseDamaged] the database '${file}' is damaged. Restore it from a backup`,
      {
        context,
        cause: error,
      },
    );
  if (isBusy(error))
    return new RyokanError(
      'unavailable',
      msg`[config.databaseLocked] the database '${file}' is locked by another process`,
      {
        context,
        cause: error,
      },
    );
  return new RyokanError(
    'failed',
    msg`[config.databaseNotOpened] cannot open the database '${file}': ${textOf(error)}`,
    {
      context,
      cause: error,
    },
  );
}
