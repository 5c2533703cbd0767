/**
 * Lists this node's sessions for display: who logged in, from where, and when they were last active. The list
 * is stored in its own file and is purely informational. A ticket's validity depends only on its signature
 * and on `priv/sessions.cfg`.
 */
import { openSqlite, type SqliteDatabase, type SqlValue } from '../../host/sqlite.ts';
import { guarded } from '../../host/unexpected-errors.ts';

/** All times are in seconds since the epoch. */
export interface Session {
  readonly id: string;
  /** `user@realm`. */
  readonly user: string;
  /** Session generation, as recorded in the session's tickets. */
  readonly generation: number;
  /** Client address at login or at the last renewal. */
  readonly remote: string;
  /** The client's User-Agent, truncated to `maxAgent` characters. */
  readonly agent: string;
  /** Kind of second factor used, or an empty string if none. */
  readonly factor: string;
  readonly created: number;
  /** When the current ticket was issued. */
  readonly renewed: number;
  /** When the session was last used on this node. */
  readonly seen: number;
}

/** Maximum number of sessions to track. Scripts that log in for every call create many sessions. */
const maxSessions = 5000;
const maxAgent = 200;

type Row = [string, string, number, string, string, string, number, number];
const columns = 'id, user, generation, remote, agent, factor, created, renewed';

export class SessionRegistry {
  private readonly db: SqliteDatabase;
  private readonly sessions = new Map<string, { -readonly [K in keyof Session]: Session[K] }>();

  /**
   * Creates `file` if it does not exist. `life` is the time in seconds after which a ticket expires unless it
   * is renewed.
   */
  constructor(
    file: string,
    private readonly life: number,
  ) {
    this.db = openSqlite(file, { cacheKiB: 64 });
    // The list is only informational, so losing the latest writes on power loss is acceptable.
    this.db.exec(`PRAGMA synchronous = OFF;
      CREATE TABLE IF NOT EXISTS sessions (id TEXT PRIMARY KEY, user TEXT NOT NULL, generation INTEGER NOT NULL,
        remote TEXT NOT NULL, agent TEXT NOT NULL, factor TEXT NOT NULL, created INTEGER NOT NULL, renewed INTEGER NOT NULL) STRICT;`);
    const rows = this.db.prepare<[], Row>(`SELECT ${columns} FROM sessions ORDER BY renewed`).all();
    for (const [id, user, generation, remote, agent, factor, created, renewed] of rows)
      this.sessions.set(id, { id, user, generation, remote, agent, factor, created, renewed, seen: renewed });
  }

  begin(session: Omit<Session, 'created' | 'renewed' | 'seen'>, now: number): void {
    const agent = oneLine(session.agent).slice(0, maxAgent);
    const entry = { ...session, agent, created: now, renewed: now, seen: now };
    this.evictIfFull(now);
    this.sessions.set(session.id, entry);
    this.write(`INSERT OR REPLACE INTO sessions (${columns}) VALUES (?,?,?,?,?,?,?,?)`, [
      entry.id,
      entry.user,
      entry.generation,
      entry.remote,
      entry.agent,
      entry.factor,
      now,
      now,
    ]);
  }

  /** Records a ticket renewal. An unknown session, for example after the file was lost, is added as new. */
  renew(renewal: Omit<Session, 'created' | 'renewed' | 'seen'>, now: number): void {
    const { id, remote, generation } = renewal;
    const session = this.sessions.get(id);
    if (!session) return this.begin(renewal, now);
    Object.assign(session, { remote, generation, renewed: now, seen: now });
    this.write('UPDATE sessions SET remote = ?, generation = ?, renewed = ? WHERE id = ?', [
      remote,
      generation,
      now,
      id,
    ]);
  }

  /** Called on every request, so it only updates the in-memory entry. */
  touch(id: string, now: number): void {
    const session = this.sessions.get(id);
    if (session) session.seen = now;
  }

  get(id: string): Session | undefined {
    return this.sessions.get(id);
  }

  forget(id: string): void {
    if (this.sessions.delete(id)) this.write('DELETE FROM sessions WHERE id = ?', [id]);
  }

  /** Returns the sessions whose tickets have not expired, newest first. */
  list(now: number): Session[] {
    this.dropExpired(now);
    return [...this.sessions.values()].sort((a, b) => b.created - a.created);
  }

  close(): void {
    this.db.close();
  }

  /** Never throws, because the user must be able to log in to free a full disk. */
  private write(sql: string, values: SqlValue[]): void {
    guarded('the list of sessions', () => void this.db.prepare<SqlValue[]>(sql).run(...values))();
  }

  private evictIfFull(now: number): void {
    if (this.sessions.size < maxSessions) return;
    this.dropExpired(now);
    for (const id of this.sessions.keys()) {
      if (this.sessions.size < maxSessions) return;
      this.forget(id);
    }
  }

  private dropExpired(now: number): void {
    for (const { id, renewed } of [...this.sessions.values()])
      if (renewed + this.life <= now) this.forget(id);
  }
}

/** Removes control characters so that client-supplied text cannot inject terminal escapes or line breaks. */
const oneLine = (text: string): string => text.replace(/\p{Cc}+/gu, ' ').trim();
