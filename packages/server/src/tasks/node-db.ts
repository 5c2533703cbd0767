/**
 * Access to node.db, which holds the task index, locks and undo records of this node. The daemon and its
 * workers open it concurrently. Unlike the config store, it does not sync every write to disk. Losing the
 * latest writes in a power failure is harmless, because tasks and locks do not survive a reboot.
 */

import { type AnyText, Text, type WireText } from '@ryokan/api/text.ts';
import { isAlive } from '../host/process/procfs.ts';
import { openSqlite, type SqliteDatabase, type SqliteStatement, type SqlValue } from '../host/sqlite.ts';
import { guarded } from '../host/unexpected-errors.ts';
import { EventLog } from './event-log.ts';
import { IdempotencyStore } from './idempotency-store.ts';
import type { TaskFilter, TaskRow } from './tasks.ts';
import { deferredPrefix, type NumberedUndo, type UndoRecord } from './undo.ts';

export interface LockOwner {
  /** UPID, or `daemon`. */
  readonly owner: string;
  readonly pid: number;
  readonly pstart: number;
}

export interface LogLine {
  readonly uid: number;
  /** Seconds since the epoch. */
  readonly time: number;
  /** Syslog priority, 3 for errors and 6 for information. */
  readonly pri: number;
  /** Name of the program that wrote the line. */
  readonly tag: string;
  readonly pid: number;
  /** `user@realm` or `user@realm!token`. */
  readonly user: string;
  readonly msg: string;
}

/** Method name prefix of tasks that run inside the daemon. See `TaskManager.inline`. */
export const inlinePrefix = 'inline.';

type Row = [
  ...[string, string, number, number, number, number | null, string, string, string, string | null],
  ...[string | null],
];
const columns = `upid, node, pid, pstart, starttime, endtime, type, id, user, status,
  (SELECT text FROM status_texts WHERE status_texts.upid = tasks.upid)`;

export class NodeDb {
  private readonly db: SqliteDatabase;
  private readonly statements = new Map<string, unknown>();
  /** Stored responses to requests with an Idempotency-Key. */
  readonly idempotency: IdempotencyStore;
  readonly events: EventLog;

  constructor(file: string) {
    this.db = openSqlite(file, { cacheKiB: 256 });
    this.db.exec(`PRAGMA synchronous = NORMAL;
      CREATE TABLE IF NOT EXISTS tasks (upid TEXT PRIMARY KEY, node TEXT NOT NULL, pid INTEGER NOT NULL,
        pstart INTEGER NOT NULL, starttime INTEGER NOT NULL, endtime INTEGER, type TEXT NOT NULL, id TEXT NOT NULL,
        user TEXT NOT NULL, status TEXT, method TEXT NOT NULL) STRICT;
      CREATE INDEX IF NOT EXISTS tasks_by_start ON tasks (starttime);
      CREATE INDEX IF NOT EXISTS tasks_running_first ON tasks (endtime IS NULL, starttime);
      CREATE INDEX IF NOT EXISTS tasks_running ON tasks (upid) WHERE endtime IS NULL;
      CREATE TABLE IF NOT EXISTS status_texts (upid TEXT PRIMARY KEY, text TEXT NOT NULL) STRICT;
      CREATE TABLE IF NOT EXISTS task_guests (upid TEXT NOT NULL, vmid INTEGER NOT NULL,
        PRIMARY KEY (upid, vmid)) STRICT, WITHOUT ROWID;
      CREATE TABLE IF NOT EXISTS locks (name TEXT PRIMARY KEY, owner TEXT NOT NULL, pid INTEGER NOT NULL,
        pstart INTEGER NOT NULL) STRICT;
      CREATE TABLE IF NOT EXISTS undos (upid TEXT NOT NULL, seq INTEGER PRIMARY KEY AUTOINCREMENT,
        name TEXT NOT NULL, args TEXT NOT NULL) STRICT;
      CREATE INDEX IF NOT EXISTS undos_by_task ON undos (upid);
      CREATE TABLE IF NOT EXISTS cluster_log (uid INTEGER PRIMARY KEY AUTOINCREMENT, time INTEGER NOT NULL,
        pri INTEGER NOT NULL, tag TEXT NOT NULL, pid INTEGER NOT NULL, user TEXT NOT NULL, msg TEXT NOT NULL) STRICT;`);
    this.idempotency = new IdempotencyStore(this.db);
    this.events = new EventLog(this.db);
  }

  /** Deleting a backup is a task, so tasks must start even after the space reserve has been used up. */
  preallocate(): void {
    guarded('the preallocation of node.db', () => this.db.preallocate())();
  }

  insertTask(row: TaskRow, method: string): void {
    const { upid, node, pid, pstart, starttime, type, id, user } = row;
    this.sql<SqlValue[]>(
      'INSERT INTO tasks (upid, node, pid, pstart, starttime, type, id, user, method) VALUES (?,?,?,?,?,?,?,?,?)',
    ).run(upid, node, pid, pstart, starttime, type, id, user, method);
  }

  addTaskGuests(upid: string, vmids: readonly number[]): void {
    this.sql<[string, string]>('INSERT OR IGNORE INTO task_guests SELECT ?, value FROM json_each(?)').run(
      upid,
      JSON.stringify(vmids),
    );
  }

  /** Records the end of a task. If the task has already ended, keeps its status and returns false. */
  endTask(upid: string, status: AnyText, endtime: number): boolean {
    const ended = this.sql<SqlValue[]>(
      'UPDATE tasks SET endtime = ?, status = ? WHERE upid = ? AND endtime IS NULL',
    );
    if (ended.run(endtime, String(status), upid) === 0) return false;
    if (status instanceof Text)
      this.sql<[string, string]>('INSERT OR REPLACE INTO status_texts (upid, text) VALUES (?,?)').run(
        upid,
        JSON.stringify(status),
      );
    return true;
  }

  /** Marks the inline tasks of a previous daemon process as ended. */
  endInline(status: string, endtime: number): void {
    this.sql<SqlValue[]>(
      'UPDATE tasks SET endtime = ?, status = ? WHERE endtime IS NULL AND substr(method, 1, length(?)) = ?',
    ).run(endtime, status, inlinePrefix, inlinePrefix);
  }

  task(upid: string): TaskRow | undefined {
    const row = this.sql<[string], Row>(`SELECT ${columns} FROM tasks WHERE upid = ?`).get(upid);
    return row && toTask(row);
  }

  running(): TaskRow[] {
    return this.sql<[], Row>(
      `SELECT ${columns} FROM tasks WHERE endtime IS NULL ORDER BY starttime DESC, rowid DESC`,
    )
      .all()
      .map(toTask);
  }

  list(filter: TaskFilter): { rows: TaskRow[]; total: number } {
    const { sql, values } = conditions(filter);
    const [total] = this.sql<SqlValue[], [number]>(`SELECT count(*) FROM tasks ${sql}`).get(...values) ?? [0];
    const limit = filter.limit === 0 ? -1 : (filter.limit ?? 50);
    // An index provides each of the two orders, so that SQLite stops at the limit.
    const runningFirst = filter.source === 'all' ? 'endtime IS NULL DESC,' : '';
    const rows = this.sql<SqlValue[], Row>(
      `SELECT ${columns} FROM tasks ${sql} ORDER BY ${runningFirst} starttime DESC, rowid DESC LIMIT ? OFFSET ?`,
    ).all(...values, rowCount(limit), rowCount(filter.start ?? 0));
    return { rows: rows.map(toTask), total };
  }

  /**
   * Removes the finished tasks that are neither among the newest `keep` of all tasks, nor among the newest
   * `keepPerType` successful or unsuccessful ones of their type. Returns their UPIDs. The caller must delete the logs.
   */
  trim(keep: number, keepPerType: number): string[] {
    const upids = this.sql<[number, number], [string]>(
      `SELECT upid FROM tasks WHERE rowid <= (SELECT max(rowid) FROM tasks) - ? AND rowid IN (
         SELECT seq FROM (
           SELECT rowid AS seq, row_number() OVER (PARTITION BY type, status = 'OK' ORDER BY rowid DESC) AS position
           FROM tasks WHERE endtime IS NOT NULL)
         WHERE position > ?)`,
    )
      .all(keep, keepPerType)
      .flat();
    this.removeTasks(upids);
    return upids;
  }

  removeTasks(upids: readonly string[]): void {
    if (upids.length === 0) return;
    this.db.transaction(() => {
      for (const upid of upids) {
        this.sql<[string]>('DELETE FROM tasks WHERE upid = ?').run(upid);
        this.sql<[string]>('DELETE FROM status_texts WHERE upid = ?').run(upid);
        this.sql<[string]>('DELETE FROM task_guests WHERE upid = ?').run(upid);
      }
    });
  }

  /** Appends a line to the cluster log and deletes all but the newest `keep` lines. */
  addLogLine({ time, pri, tag, pid, user, msg }: Omit<LogLine, 'uid'>, keep: number): void {
    this.db.transaction(() => {
      this.sql<SqlValue[]>(
        'INSERT INTO cluster_log (time, pri, tag, pid, user, msg) VALUES (?,?,?,?,?,?)',
      ).run(time, pri, tag, pid, user, msg);
      this.sql<[number]>('DELETE FROM cluster_log WHERE uid <= (SELECT max(uid) FROM cluster_log) - ?').run(
        keep,
      );
    });
  }

  /**
   * Returns up to `max` lines, newest first. If `user` is given, returns only the lines of that user and
   * their API tokens.
   */
  logLines(max: number, user?: string): LogLine[] {
    const sql = user === undefined ? '' : `WHERE ${isOwner}`;
    const values = user === undefined ? [] : [user, user, user];
    return this.sql<SqlValue[], [number, number, number, string, number, string, string]>(
      `SELECT uid, time, pri, tag, pid, user, msg FROM cluster_log ${sql} ORDER BY uid DESC LIMIT ?`,
    )
      .all(...values, rowCount(max))
      .map(([uid, time, pri, tag, pid, owner, msg]) => ({ uid, time, pri, tag, pid, user: owner, msg }));
  }

  addUndo(upid: string, undo: UndoRecord): void {
    this.sql<[string, string, string]>('INSERT INTO undos (upid, name, args) VALUES (?,?,?)').run(
      upid,
      undo.name,
      JSON.stringify(undo.args),
    );
  }

  amendUndos(upid: string, { name, args }: UndoRecord): void {
    this.sql<[string, string, string]>(
      'UPDATE undos SET args = json_patch(args, ?) WHERE upid = ? AND name = ?',
    ).run(JSON.stringify(args), upid, name);
  }

  /** Replaces each undo record with the result of `convert`. A task whose records all stay the same is not touched. */
  convertUndos(convert: (undo: UndoRecord) => UndoRecord[]): void {
    this.db.transaction(() => {
      const rows = this.sql<[], [string, string, string]>(
        'SELECT upid, name, args FROM undos ORDER BY seq',
      ).all();
      for (const task of new Set(rows.map(([upid]) => upid))) {
        const stored = rows.flatMap(([upid, name, args]) =>
          upid === task ? { name, args: JSON.parse(args) as UndoRecord['args'] } : [],
        );
        const converted = stored.flatMap(convert);
        if (JSON.stringify(converted) === JSON.stringify(stored)) continue;
        this.clearUndos(task);
        for (const undo of converted) this.addUndo(task, undo);
      }
    });
  }

  /** Returns the newest undo record of a task, or undefined if none is left. */
  newestUndo(upid: string): NumberedUndo | undefined {
    const row = this.sql<[string], [number, string, string]>(
      'SELECT seq, name, args FROM undos WHERE upid = ? ORDER BY seq DESC LIMIT 1',
    ).get(upid);
    return row && { seq: row[0], name: row[1], args: JSON.parse(row[2]) as UndoRecord['args'] };
  }

  removeUndo(seq: number): void {
    this.sql<[number]>('DELETE FROM undos WHERE seq = ?').run(seq);
  }

  updateUndo(seq: number, upid: string, args: UndoRecord['args']): void {
    this.sql<SqlValue[]>('UPDATE undos SET upid = ?, args = ? WHERE seq = ?').run(
      upid,
      JSON.stringify(args),
      seq,
    );
  }

  /** UPIDs of the tasks that have deferred undos, newest first. */
  deferredTasks(): string[] {
    return this.sql<[string], [string]>(
      'SELECT upid FROM undos WHERE upid GLOB ? GROUP BY upid ORDER BY max(seq) DESC',
    )
      .all(`${deferredPrefix}*`)
      .map(([key]) => key.slice(deferredPrefix.length));
  }

  undoArgs(upid: string): UndoRecord['args'][] {
    return this.sql<[string], [string]>('SELECT args FROM undos WHERE upid = ?')
      .all(upid)
      .map(([args]) => JSON.parse(args) as UndoRecord['args']);
  }

  /** Returns the arguments of all undo records with this name, across all tasks. */
  undosNamed(name: string): UndoRecord['args'][] {
    return this.sql<[string], [string]>('SELECT args FROM undos WHERE name = ?')
      .all(name)
      .map(([args]) => JSON.parse(args) as UndoRecord['args']);
  }

  /** Atomically replaces all undo records of a task with `next`. */
  replaceUndos(upid: string, next: UndoRecord, afterSeq = 0): void {
    this.db.transaction(() => {
      this.clearUndos(upid, afterSeq);
      this.addUndo(upid, next);
    });
  }

  atomically(work: () => void): void {
    this.db.transaction(work);
  }

  clearUndos(upid: string, afterSeq = 0): void {
    this.sql<[string, number]>('DELETE FROM undos WHERE upid = ? AND seq > ?').run(upid, afterSeq);
  }

  /**
   * Tries to acquire a lock. Returns undefined on success, or the current holder if its process is alive. A
   * lock held by a dead process is taken over.
   */
  lock(name: string, owner: LockOwner): LockOwner | undefined {
    const livingHolder = () => {
      const holder = this.lockHolder(name);
      return holder && isAlive(holder.pid, holder.pstart) ? holder : undefined;
    };
    // Waiters poll frequently, so take the database write lock only if the lock appears to be free.
    const seen = livingHolder();
    if (seen) return seen;
    return this.db.transaction(() => {
      const holder = livingHolder();
      if (holder) return holder;
      this.sql<SqlValue[]>('INSERT OR REPLACE INTO locks (name, owner, pid, pstart) VALUES (?,?,?,?)').run(
        name,
        owner.owner,
        owner.pid,
        owner.pstart,
      );
      return undefined;
    });
  }

  unlock(name: string, owner: string): void {
    this.sql<[string, string]>('DELETE FROM locks WHERE name = ? AND owner = ?').run(name, owner);
  }

  unlockAll(owner: string): void {
    this.sql<[string]>('DELETE FROM locks WHERE owner = ?').run(owner);
  }

  lockNames(prefix: string): string[] {
    return this.sql<[string], [string]>('SELECT name FROM locks WHERE name GLOB ?')
      .all(`${prefix}*`)
      .map(([name]) => name);
  }

  lockHolder(name: string): LockOwner | undefined {
    const row = this.sql<[string], [string, number, number]>(
      'SELECT owner, pid, pstart FROM locks WHERE name = ?',
    ).get(name);
    return row && { owner: row[0], pid: row[1], pstart: row[2] };
  }

  /** Returns a prepared statement, cached by its SQL text. */
  private sql<Parameters extends readonly SqlValue[], Row extends readonly SqlValue[] = []>(
    text: string,
  ): SqliteStatement<Parameters, Row> {
    const cached = this.statements.get(text) as SqliteStatement<Parameters, Row> | undefined;
    if (cached) return cached;
    const statement = this.db.prepare<Parameters, Row>(text);
    this.statements.set(text, statement);
    return statement;
  }

  close(): void {
    this.db.close();
  }
}

/** SQL condition that matches a user or one of their API tokens. Bind the user to all three placeholders. */
const isOwner = "(user = ? OR substr(user, 1, length(?) + 1) = ? || '!')";

/** Successful replication runs would displace all other tasks of a guest. Their ID is `VMID-N`. */
const concernsGuest = `(id = ? OR CASE type WHEN 'replicate' THEN id GLOB ? AND status <> 'OK'
  ELSE EXISTS (SELECT 1 FROM task_guests WHERE task_guests.upid = tasks.upid AND vmid = ?) END)`;

function conditions(filter: TaskFilter): { sql: string; values: SqlValue[] } {
  const parts: string[] = [];
  const values: SqlValue[] = [];
  const add = (sql: string, ...more: SqlValue[]) => {
    parts.push(sql);
    values.push(...more);
  };
  const source = filter.source ?? 'archive';
  if (source !== 'all') add(source === 'active' ? 'endtime IS NULL' : 'endtime IS NOT NULL');
  const { vmid } = filter;
  if (vmid !== undefined && filter.withJobs) add(concernsGuest, String(vmid), `${vmid}-*`, vmid);
  else if (vmid !== undefined) add('id = ?', String(vmid));
  if (filter.user !== undefined) add('instr(lower(user), lower(?)) > 0', filter.user);
  if (filter.owner !== undefined) add(isOwner, filter.owner, filter.owner, filter.owner);
  if (filter.typefilter !== undefined) add('type = ?', filter.typefilter);
  if (filter.since !== undefined) add('starttime >= ?', filter.since);
  if (filter.until !== undefined) add('starttime <= ?', filter.until);
  if (filter.errors) add("status IS NOT NULL AND status <> 'OK' AND status NOT LIKE 'WARNINGS:%'");
  if (filter.statusfilter && filter.statusfilter.length > 0) {
    const sql = filter.statusfilter
      .map((status) => (Object.hasOwn(statusConditions, status) ? statusConditions[status] : '0'))
      .join(' OR ');
    add(`(${sql})`);
  }
  return { sql: parts.length > 0 ? `WHERE ${parts.join(' AND ')}` : '', values };
}

const statusConditions: Readonly<Record<string, string>> = {
  ok: "status = 'OK'",
  warning: "status LIKE 'WARNINGS:%'",
  error: "(status <> 'OK' AND status NOT LIKE 'WARNINGS:%' AND status <> 'unexpected status')",
  unknown: "(status IS NULL OR status = 'unexpected status')",
};

function toTask(row: Row): TaskRow {
  const [upid, node, pid, pstart, starttime, endtime, type, id, user, status, text] = row;
  const texts = text === null ? {} : { texts: { status: JSON.parse(text) as WireText } };
  const end = endtime === null ? {} : { endtime, status: status ?? 'unexpected status', ...texts };
  return { upid, node, pid, pstart, starttime, type, id, user, ...end };
}

/** Clients ask for all rows with a huge limit, but SQLite rejects a LIMIT or OFFSET that exceeds 63 bits. */
const rowCount = (count: number): number => Math.min(count, Number.MAX_SAFE_INTEGER);
