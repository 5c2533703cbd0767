/**
 * Persists metrics in metrics.db. A point is written when its interval ends, and unfinished points are
 * written at shutdown. That amounts to about 50 small writes per guest per day. If the daemon is killed,
 * unwritten points are lost.
 */
import { openSqlite, type SqliteDatabase } from '../host/sqlite.ts';
import { frames, type Point, type SeriesArchive, type Timeframe } from './series.ts';

type Row = [time: number, count: number, sum: string, max: string];

export class MetricsArchive {
  private readonly db: SqliteDatabase;

  constructor(file: string) {
    this.db = openSqlite(file, { cacheKiB: 256 });
    // Metrics are not important enough to wait for fsync.
    this.db.exec(`PRAGMA synchronous = OFF;
      CREATE TABLE IF NOT EXISTS points (series TEXT NOT NULL, frame TEXT NOT NULL, time INTEGER NOT NULL,
        count INTEGER NOT NULL, sum TEXT NOT NULL, max TEXT NOT NULL, PRIMARY KEY (series, frame, time))
        STRICT, WITHOUT ROWID;`);
  }

  /** Returns the archive of one series, such as `node`, `guest/100` or `storage/local`. */
  series(name: string): SeriesArchive {
    return {
      load: (frame, count) => this.load(name, frame, count),
      save: (points) => this.db.transaction(() => this.save(name, points)),
    };
  }

  forget(name: string): void {
    this.db.prepare<[string]>('DELETE FROM points WHERE series = ?').run(name);
  }

  /** Removes the series without a point since that time, such as those of removed storages and migrated guests. */
  forgetIdle(sinceSeconds: number): void {
    // The recursion jumps from one series to the next. GROUP BY would read the whole file.
    const query = `WITH RECURSIVE names (name) AS (
        SELECT min(series) FROM points
        UNION ALL SELECT (SELECT min(series) FROM points WHERE series > name) FROM names WHERE name IS NOT NULL)
      DELETE FROM points WHERE series IN (
        SELECT name FROM names WHERE NOT EXISTS (SELECT 1 FROM points WHERE series = name AND time >= ?))`;
    this.db.prepare<[number]>(query).run(sinceSeconds);
  }

  close(): void {
    this.db.close();
  }

  private load(name: string, frame: Timeframe, limit: number): Point[] {
    const query =
      'SELECT time, count, sum, max FROM points WHERE series = ? AND frame = ? ORDER BY time DESC LIMIT ?';
    return this.db
      .prepare<[string, string, number], Row>(query)
      .all(name, frame, limit)
      .map(([time, count, sum, max]) => ({ time, count, sum: JSON.parse(sum), max: JSON.parse(max) }))
      .reverse();
  }

  private save(name: string, points: readonly (readonly [Timeframe, Point])[]): void {
    const insert = this.db.prepare<[string, string, number, number, string, string]>(
      'INSERT OR REPLACE INTO points (series, frame, time, count, sum, max) VALUES (?,?,?,?,?,?)',
    );
    const prune = this.db.prepare<[string, string, number]>(
      'DELETE FROM points WHERE series = ? AND frame = ? AND time <= ?',
    );
    for (const [frame, { time, count, sum, max }] of points) {
      insert.run(name, frame, time, count, JSON.stringify(sum), JSON.stringify(max));
      prune.run(name, frame, time - frames[frame].step * frames[frame].points);
    }
  }
}
