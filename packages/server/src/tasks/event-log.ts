/** The HA decisions, cluster events and job results of this node, for the timeline. They are stored in a ring buffer in node.db. */
import type { SqliteDatabase, SqlValue } from '../host/sqlite.ts';
import { guarded } from '../host/unexpected-errors.ts';

export interface NewEvent {
  /** A `backup` or `snapshot` event is a job's result for one guest, and has failed if its severity is `error`. */
  readonly kind: 'ha' | 'cluster' | 'backup' | 'snapshot';
  readonly severity: 'info' | 'warning' | 'error';
  readonly text: string;
  /** VMIDs of the guests that the text names. */
  readonly guests: readonly number[];
}

export interface RecordedEvent extends NewEvent {
  readonly seq: number;
  /** Milliseconds since the epoch. */
  readonly time: number;
}

export interface EventFilter {
  readonly fromMs: number;
  readonly before: Pick<RecordedEvent, 'time' | 'seq'>;
  readonly kinds: readonly string[] | undefined;
  readonly vmid: number | undefined;
  readonly limit: number;
}

type Row = [seq: number, time: number, NewEvent['kind'], NewEvent['severity'], text: string, guests: string];

const maxEvents = 50_000;

function prepareStatements(db: SqliteDatabase) {
  db.exec(`CREATE TABLE IF NOT EXISTS events (seq INTEGER PRIMARY KEY AUTOINCREMENT, time INTEGER NOT NULL,
      kind TEXT NOT NULL, severity TEXT NOT NULL, text TEXT NOT NULL, guests TEXT NOT NULL) STRICT;
    CREATE INDEX IF NOT EXISTS events_by_time ON events (time);`);
  return {
    insert: db.prepare<SqlValue[]>(
      'INSERT INTO events (time, kind, severity, text, guests) VALUES (?,?,?,?,?)',
    ),
    trim: db.prepare(`DELETE FROM events WHERE seq <= (SELECT max(seq) FROM events) - ${maxEvents}`),
    list: db.prepare<SqlValue[], Row>(
      `SELECT seq, time, kind, severity, text, guests FROM events
       WHERE time >= ?1 AND (time, seq) < (?2, ?3) AND (?4 IS NULL OR instr(?4, kind) > 0) AND instr(guests, ?5) > 0
       ORDER BY time DESC, seq DESC LIMIT ?6`,
    ),
  };
}

export class EventLog {
  private prepared: ReturnType<typeof prepareStatements> | undefined;

  constructor(private readonly db: SqliteDatabase) {}

  /** Few workers use the table, so it is prepared on first use. */
  private get statements() {
    this.prepared ??= prepareStatements(this.db);
    return this.prepared;
  }

  /** Never throws, so that a full disk does not stop HA. */
  add({ kind, severity, text, guests }: NewEvent, timeMs = Date.now()): void {
    guarded('the event log', () => {
      const { insert, trim } = this.statements;
      this.db.transaction(() => {
        insert.run(timeMs, kind, severity, text, ` ${guests.join(' ')} `);
        trim.run();
      });
    })();
  }

  /** Returns the matching events, newest first. */
  list({ fromMs, before, kinds, vmid, limit }: EventFilter): RecordedEvent[] {
    return this.statements.list
      .all(
        fromMs,
        before.time,
        before.seq,
        kinds?.join() ?? null,
        vmid === undefined ? ' ' : ` ${vmid} `,
        limit,
      )
      .map(([seq, time, rowKind, severity, text, guests]) => ({
        seq,
        time,
        kind: rowKind,
        severity,
        text,
        guests: guests.split(' ').filter(Boolean).map(Number),
      }));
  }
}
