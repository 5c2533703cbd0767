import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { isBusy, openSqlite, type SqliteDatabase, sqliteCode } from './sqlite.ts';

let folder: string;
let file: string;
let database: SqliteDatabase;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'ryokan-sqlite-'));
  file = join(folder, 'test.db');
  database = openSqlite(file, { busyTimeout: 10 });
  database.exec('CREATE TABLE item (name TEXT PRIMARY KEY, size INTEGER) WITHOUT ROWID');
});

afterEach(() => {
  database.close();
  rmSync(folder, { recursive: true });
});

function errorOf(work: () => unknown): unknown {
  try {
    work();
  } catch (error) {
    return error;
  }
  throw new Error('nothing was thrown');
}

const insertItem = 'INSERT INTO item VALUES (?, ?)';
type Item = [name: string, size: number];

function items(): Item[] {
  return database.prepare<[], Item>('SELECT name, size FROM item ORDER BY name').all();
}

function insertMethods(): ((...item: Item) => unknown)[] {
  const returning = database.prepare<Item, [string]>(`${insertItem} RETURNING name`);
  return [database.prepare<Item>(insertItem).run, returning.get, returning.all];
}

describe('statements', () => {
  test('get and all do not share parameters on the same statement', () => {
    database.prepare<Item>(insertItem).run('a', 1);
    const select = database.prepare<[string], Item>('SELECT name, size FROM item WHERE name = ?');
    expect(select.all('a')).toEqual([['a', 1]]);
    expect(select.get('b')).toBeUndefined();
    expect(select.get('a')).toEqual(['a', 1]);
    expect(select.all('b')).toEqual([]);
  });

  test('run returns the number of changed rows', () => {
    const insert = database.prepare<Item>('INSERT OR IGNORE INTO item VALUES (?, ?)');
    expect(insert.run('a', 1)).toBe(1);
    expect(insert.run('a', 2)).toBe(0);
    expect(database.prepare('UPDATE item SET size = 5').run()).toBe(1);
    expect(items()).toEqual([['a', 5]]);
  });

  test('binds fresh parameters after a failed write', () => {
    for (const call of insertMethods()) {
      database.exec("DELETE FROM item; INSERT INTO item VALUES ('a', 1)");
      expect(sqliteCode(errorOf(() => call('a', 2)))).toBe('SQLITE_CONSTRAINT');
      call('b', 3);
      expect(items()).toEqual([
        ['a', 1],
        ['b', 3],
      ]);
    }
  });

  test('allows transactions after a write failed on a locked database', () => {
    const other = openSqlite(file, { busyTimeout: 10 });
    for (const [index, call] of insertMethods().entries()) {
      other.exec('BEGIN IMMEDIATE');
      expect(isBusy(errorOf(() => call('lost', 1)))).toBe(true);
      other.exec('ROLLBACK');
      database.transaction(() => call(`kept${index}`, 1));
    }
    expect(items().map(([name]) => name)).toEqual(['kept0', 'kept1', 'kept2']);
    other.close();
  });

  test("sees another connection's write after an earlier read", () => {
    const other = openSqlite(file);
    const select = database.prepare<[string], [number]>('SELECT size FROM item WHERE name >= ?');
    other.exec("INSERT INTO item VALUES ('a', 1), ('b', 1)");
    expect(select.get('a')).toEqual([1]);
    other.exec('UPDATE item SET size = 2');
    expect(select.get('a')).toEqual([2]);
    other.close();
  });

  test('round-trips text, integers below 2^53, bytes and null', () => {
    database.exec('CREATE TABLE value (text TEXT, number INTEGER, bytes BLOB, absent TEXT)');
    const row: [string, number, Uint8Array, null] = [
      '日本語 😀',
      Number.MAX_SAFE_INTEGER,
      new Uint8Array([0, 255]),
      null,
    ];
    database.prepare<typeof row>('INSERT INTO value VALUES (?, ?, ?, ?)').run(...row);
    const [text, number, bytes, nothing] =
      database.prepare<[], typeof row>('SELECT * FROM value').get() ?? [];
    expect([text, number, nothing]).toEqual([row[0], row[1], row[3]]);
    expect([...(bytes ?? [])]).toEqual([0, 255]);
    const large = database.prepare<[], [number]>('SELECT 9007199254740993');
    expect(() => large.get()).toThrow('too large');
    expect(() => large.all()).toThrow('too large');
  });

  test('get, all and run each finish a write with RETURNING, and throw if the commit fails', () => {
    database.exec(`INSERT INTO item VALUES ('a', 0), ('b', 0);
      CREATE TABLE label (item TEXT REFERENCES item DEFERRABLE INITIALLY DEFERRED)`);
    const update = database.prepare<[], [string]>('UPDATE item SET size = size + 1 RETURNING name');
    // The foreign key is deferred, so SQLite detects the violation only at COMMIT.
    const dangling = database.prepare<[], [string]>("INSERT INTO label VALUES ('none') RETURNING item");
    for (const [index, method] of (['get', 'all', 'run'] as const).entries()) {
      update[method]();
      expect(items(), method).toEqual([
        ['a', index + 1],
        ['b', index + 1],
      ]);
      expect(sqliteCode(errorOf(() => dangling[method]())), method).toBe('SQLITE_CONSTRAINT');
    }
    expect(database.prepare('SELECT * FROM label').all()).toEqual([]);
    expect(database.transaction(() => update.all())).toEqual([['a'], ['b']]);
  });

  test('reports the SQLite error code from get, all and run', () => {
    database.exec('PRAGMA max_page_count = 8');
    for (const call of insertMethods())
      expect(sqliteCode(errorOf(() => call('x'.repeat(100_000), 1)))).toBe('SQLITE_FULL');
    for (const method of ['get', 'all', 'run'] as const)
      expect(sqliteCode(errorOf(() => database.prepare('SELECT nothing')[method]())), method).toBe(
        'SQLITE_ERROR',
      );
    expect(sqliteCode(new Error('database is locked'))).toBeUndefined();
  });

  test('reports a corrupt page as SQLITE_CORRUPT', () => {
    const insert = database.prepare<Item>(insertItem);
    database.transaction(() => {
      for (let i = 0; i < 1000; i++) insert.run(`item${i}`, i);
    });
    database.exec('PRAGMA wal_checkpoint(TRUNCATE)');
    const contents = readFileSync(file);
    writeFileSync(file, contents.fill(0xff, 4096));
    const other = openSqlite(file);
    for (const method of ['get', 'all'] as const)
      expect(sqliteCode(errorOf(() => other.prepare('SELECT * FROM item')[method]())), method).toBe(
        'SQLITE_CORRUPT',
      );
    other.close();
  });

  test('rejects values that SQLite cannot store and remains usable', () => {
    const insert = database.prepare<Item>(insertItem);
    expect(() => insert.run('a\0b', 1)).toThrow('NUL');
    // @ts-expect-error The test passes an invalid value.
    expect(() => insert.run('a', Symbol())).toThrow('cannot be bound');
    expect(items()).toEqual([]);
    // Passing a boolean requires a cast. Some SQLite bindings abort the process on it.
    // @ts-expect-error The test passes an invalid value.
    insert.run('a', true);
    expect(items()).toEqual([['a', 1]]);
  });
});

describe('transactions', () => {
  test('commits on success and rolls back when the callback throws', () => {
    const insert = database.prepare<Item>(insertItem);
    expect(database.transaction(() => insert.run('a', 1))).toBe(1);
    const failing = (): void => {
      insert.run('b', 1);
      throw new Error('stop');
    };
    expect(() => database.transaction(failing)).toThrow('stop');
    expect(items()).toEqual([['a', 1]]);
    database.transaction(() => insert.run('c', 1));
    expect(items().length).toBe(2);
  });

  test('rolls back when COMMIT fails', () => {
    database.exec('CREATE TABLE label (item TEXT REFERENCES item DEFERRABLE INITIALLY DEFERRED)');
    const failing = (): void =>
      database.transaction(() => database.exec("INSERT INTO label VALUES ('none')"));
    expect(sqliteCode(errorOf(failing))).toBe('SQLITE_CONSTRAINT');
    database.transaction(() => database.prepare<Item>(insertItem).run('a', 1));
    expect(items()).toEqual([['a', 1]]);
    expect(database.prepare('SELECT * FROM label').all()).toEqual([]);
  });
});

describe('database files', () => {
  test('creates the database and its write-ahead log with mode 0600', () => {
    database.exec("INSERT INTO item VALUES ('a', 1)");
    for (const name of [file, `${file}-wal`]) expect(statSync(name).mode & 0o777, name).toBe(0o600);
  });

  test('uses WAL mode and syncs on every commit', () => {
    expect(database.prepare<[], [string]>('PRAGMA journal_mode').get()).toEqual(['wal']);
    expect(database.prepare<[], [number]>('PRAGMA synchronous').get()).toEqual([2]);
  });

  test('reports a file that is not a database or cannot be opened', () => {
    const other = join(folder, 'notes.txt');
    writeFileSync(other, 'shopping list\n'.repeat(1000));
    expect(() => openSqlite(other)).toThrow(`'${other}' is not a SQLite database`);
    expect(() => openSqlite(join(folder, 'none', 'x.db'))).toThrow('cannot open the database');
  });

  test('has a version of SQLite without the WAL-reset bug', () => {
    const [version = ''] = database.prepare<[], [string]>('SELECT sqlite_version()').get() ?? [];
    expect(version.localeCompare('3.51.3', 'en', { numeric: true })).toBeGreaterThanOrEqual(0);
  });

  test('rejects use after close', () => {
    const select = database.prepare('SELECT 1');
    select.get();
    database.close();
    database.close();
    expect(() => select.get()).toThrow('is closed');
    expect(() => select.all()).toThrow('is closed');
    expect(() => select.run()).toThrow('is closed');
    expect(() => database.exec('SELECT 1')).toThrow('is closed');
    expect(() => database.transaction(() => 1)).toThrow('is closed');
  });
});
