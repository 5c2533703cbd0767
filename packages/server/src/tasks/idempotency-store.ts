/** Stores the responses to requests with an Idempotency-Key in node.db, by user and key. */
import type { SqliteDatabase } from '../host/sqlite.ts';

export interface IdempotencyRecord {
  /** Fingerprint of the request, used to detect a different request with the same key. */
  readonly fingerprint: string;
  /** Response body. Undefined if the request never finished or its response must not be stored. */
  readonly body: string | undefined;
  readonly state: 'begun' | 'answered';
}

/** The oldest keys are evicted when a user exceeds this limit. */
const maxKeysPerUser = 1000;

export class IdempotencyStore {
  constructor(private readonly db: SqliteDatabase) {
    db.exec(`CREATE TABLE IF NOT EXISTS answers (user TEXT NOT NULL, key TEXT NOT NULL, fingerprint TEXT NOT NULL,
      time INTEGER NOT NULL, state TEXT NOT NULL, body TEXT, PRIMARY KEY (user, key)) STRICT`);
  }

  /** Returns the entry for the key, unless it is older than `oldest` (in seconds). */
  find(user: string, key: string, oldest: number): IdempotencyRecord | undefined {
    const row = this.db
      .prepare<[string, string, number], [string, string | null, IdempotencyRecord['state']]>(
        'SELECT fingerprint, body, state FROM answers WHERE user = ? AND key = ? AND time >= ?',
      )
      .get(user, key, oldest);
    return row && { fingerprint: row[0], body: row[1] ?? undefined, state: row[2] };
  }

  /**
   * Records the start of a request at `time` (in seconds). Also deletes entries older than `oldest` and keys
   * beyond the user's limit.
   */
  begin(user: string, key: string, fingerprint: string, time: number, oldest: number): void {
    this.db.transaction(() => {
      this.db.prepare<[number]>('DELETE FROM answers WHERE time < ?').run(oldest);
      this.db
        .prepare<[string, number]>(
          `DELETE FROM answers WHERE rowid IN (SELECT rowid FROM answers WHERE user = ? ORDER BY time DESC LIMIT -1 OFFSET ?)`,
        )
        .run(user, maxKeysPerUser - 1);
      this.db
        .prepare<[string, string, string, number]>(
          `INSERT OR REPLACE INTO answers (user, key, fingerprint, time, state) VALUES (?,?,?,?,'begun')`,
        )
        .run(user, key, fingerprint, time);
    });
  }

  /**
   * Records the response to replay for this key, even after a restart. `body` is undefined if the response
   * must not be stored.
   */
  complete(user: string, key: string, body: string | undefined): void {
    this.db
      .prepare<[string | null, string, string]>(
        `UPDATE answers SET state = 'answered', body = ? WHERE user = ? AND key = ?`,
      )
      .run(body ?? null, user, key);
  }

  forget(user: string, key: string): void {
    this.db.prepare<[string, string]>('DELETE FROM answers WHERE user = ? AND key = ?').run(user, key);
  }
}
