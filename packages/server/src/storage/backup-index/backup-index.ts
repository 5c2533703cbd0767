/**
 * The node's index of backups, which the daemon, the workers and the helpers of network storages share. See README.md.
 * No method throws: if the database is busy, damaged or without space, callers read the storage instead.
 */
import { existsSync, rmSync, statfsSync } from 'node:fs';
import { dirname } from 'node:path';
import { dataPaths } from '../../host/paths.ts';
import { openSqlite, type SqliteDatabase, sqliteCode } from '../../host/sqlite.ts';

/** See README.md. `config on` is what another node has read. */
export type EntryKind = 'state' | 'check' | 'size' | 'config' | 'guest name' | `config on ${string}`;

/** Returns what is recorded for this version of a backup. */
export type IndexLookup<Value> = (name: string, version: string | undefined) => Value | undefined;

/** A state is read again after this time, which finds a manifest that has decayed without a change to its file. */
const maxStateAgeMs = 6 * 3_600_000;
const cleanupIntervalMs = 3_600_000;
/** With less free space, a write could use up the reserve of the databases that matter. */
const minFreeBytes = 64 * 1024 ** 2;
/** Waiting blocks the process, and a skipped write only costs one more read of the backup. */
const busyTimeoutMs = 20;

const schema = `
  PRAGMA synchronous = OFF;
  CREATE TABLE IF NOT EXISTS entries (
    storage TEXT, kind TEXT, name TEXT, version TEXT NOT NULL, read_ms INTEGER NOT NULL, value TEXT NOT NULL,
    PRIMARY KEY (storage, kind, name)
  ) WITHOUT ROWID`;

type Key = [storage: string, kind: string, name: string];
type Row = [name: string, version: string, readMs: number, value: string];

interface Entry {
  readonly version: string;
  readonly readMs: number;
  readonly value: unknown;
}

function entryOf([, version, readMs, text]: Row): Entry | undefined {
  try {
    return { version, readMs, value: JSON.parse(text) };
  } catch {
    return undefined;
  }
}

const prepare = (db: SqliteDatabase) => ({
  db,
  one: db.prepare<Key, Row>(
    'SELECT name, version, read_ms, value FROM entries WHERE storage = ? AND kind = ? AND name = ?',
  ),
  all: db.prepare<[string, string], Row>(
    'SELECT name, version, read_ms, value FROM entries WHERE storage = ? AND kind = ?',
  ),
  /** Changes with each write of another connection. */
  dataVersion: db.prepare<[], [number]>('PRAGMA data_version'),
  /** The entries that were loaded at once, by storage and kind, and by name. */
  loaded: { dataVersion: 0, tables: new Map<string, Map<string, Entry | undefined>>() },
  put: db.prepare<[...Key, string, number, string]>('REPLACE INTO entries VALUES (?, ?, ?, ?, ?, ?)'),
  forget: db.prepare<Key>('DELETE FROM entries WHERE storage = ? AND kind = ? AND name = ?'),
  retain: db.prepare<[storages: string, storage: string, names: string]>(
    `DELETE FROM entries WHERE storage NOT IN (SELECT value FROM json_each(?))
       OR storage = ? AND name NOT IN (SELECT value FROM json_each(?))`,
  ),
});

type Connection = ReturnType<typeof prepare>;

/** By file. Drivers come and go, and each process needs only one connection. */
const connections = new Map<string, Connection>();
const nextCleanupMs = new Map<string, number>();

/** The entries of one storage, by volume name. Without a data folder, nothing is recorded. */
export class BackupIndex {
  private readonly file: string | undefined;

  constructor(
    dataFolder: string | undefined,
    private readonly storage: string,
  ) {
    this.file = dataFolder === undefined ? undefined : dataPaths(dataFolder).backupIndex;
  }

  /**
   * `expectedCount` is the number of lookups that will follow. If it is large, they use the entries in memory, so the
   * caller must not modify the values.
   */
  lookup<Value>(kind: EntryKind, expectedCount = 1): IndexLookup<Value> {
    const table = expectedCount > 200 ? this.table(kind) : undefined;
    const read = (name: string) => {
      const row = this.use(({ one }) => one.get(this.storage, kind, name));
      return row && entryOf(row);
    };
    return (name, version) => {
      if (version === undefined) return undefined;
      const entry = table ? table.get(name) : read(name);
      if (entry?.version !== version) return undefined;
      if (kind === 'state' && Math.abs(Date.now() - entry.readMs) > maxStateAgeMs) return undefined;
      return entry.value as Value;
    };
  }

  /** Some of these backups may be gone, and others missing. */
  names(kind: EntryKind): string[] {
    return [...(this.table(kind)?.keys() ?? [])];
  }

  /** `version` must have been determined before `value` was read. Without one, nothing is recorded. */
  record(kind: EntryKind, name: string, version: string | undefined, value: unknown): void {
    if (version === undefined) return;
    this.write(({ put, loaded }) => {
      const row: Row = [name, version, Date.now(), JSON.stringify(value)];
      put.run(this.storage, kind, ...row);
      loaded.tables.get(this.tableKey(kind))?.set(name, entryOf(row));
    }, true);
  }

  forget(kind: EntryKind, name: string): void {
    this.write(({ forget, loaded }) => {
      forget.run(this.storage, kind, name);
      loaded.tables.get(this.tableKey(kind))?.delete(name);
    });
  }

  /** Drops the entries of removed backups and storages, at most once an hour. `backups` is a complete listing. */
  retain(backups: readonly { readonly name: string }[], storages: () => readonly string[]): void {
    const key = `${this.file} ${this.storage}`;
    if (performance.now() < (nextCleanupMs.get(key) ?? 0)) return;
    nextCleanupMs.set(key, performance.now() + cleanupIntervalMs);
    const names = JSON.stringify(backups.map(({ name }) => name));
    this.write(({ retain, loaded }) => {
      if (retain.run(JSON.stringify(storages()), this.storage, names) > 0) loaded.tables.clear();
    });
  }

  /** Returns all entries of a kind. They stay in memory until another process writes to the index. */
  private table(kind: EntryKind): ReadonlyMap<string, Entry | undefined> | undefined {
    return this.use(({ all, dataVersion, loaded }) => {
      const [current = 0] = dataVersion.get() ?? [];
      if (current !== loaded.dataVersion) loaded.tables.clear();
      loaded.dataVersion = current;
      return loaded.tables.getOrInsertComputed(
        this.tableKey(kind),
        () => new Map(all.all(this.storage, kind).map((row) => [row[0], entryOf(row)])),
      );
    });
  }

  private tableKey(kind: EntryKind): string {
    return `${this.storage} ${kind}`;
  }

  private write(work: (connection: Connection) => unknown, creates = false): void {
    if (this.file !== undefined && hasSpace(dirname(this.file))) this.use(work, creates);
  }

  private use<Result>(work: (connection: Connection) => Result, creates = false): Result | undefined {
    const { file } = this;
    if (file === undefined) return undefined;
    try {
      const connection = connections.get(file) ?? connect(file, creates);
      return connection && work(connection);
    } catch (error) {
      const code = sqliteCode(error) ?? sqliteCode((error as Error).cause);
      if (code === 'SQLITE_CORRUPT' || code === 'SQLITE_NOTADB') discard(file);
      return undefined;
    }
  }
}

function connect(file: string, creates: boolean): Connection | undefined {
  if (!(creates || existsSync(file)) || !hasSpace(dirname(file))) return undefined;
  const db = openSqlite(file, { busyTimeout: busyTimeoutMs });
  try {
    db.exec(schema);
  } catch (error) {
    db.close();
    throw error;
  }
  connections.set(file, prepare(db));
  return connections.get(file);
}

/** Writes are not synced, so a power failure can damage the file. The next write creates a new one. */
function discard(file: string): void {
  try {
    connections.get(file)?.db.close();
    connections.delete(file);
    for (const suffix of ['-wal', '-shm', '']) rmSync(file + suffix, { force: true });
  } catch {
    // The next use finds the damage again.
  }
}

function hasSpace(folder: string): boolean {
  try {
    const { bavail, bsize, files, ffree } = statfsSync(folder);
    // btrfs reports no inodes at all.
    return bavail * bsize >= minFreeBytes && (files === 0 || ffree > 100);
  } catch {
    return false;
  }
}
