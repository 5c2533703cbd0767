/** Queries the `history` table across documents. */
import type { SqliteDatabase } from '../../host/sqlite.ts';
import type { HistoryIndex } from '../store.ts';
import { actionIdSql } from './schema.ts';

function prepareStatements(database: SqliteDatabase) {
  return {
    // The recursion jumps from one path to the next. DISTINCT would visit every version.
    paths: database.prepare<[string], [string]>(
      `SELECT name FROM (WITH RECURSIVE paths (name) AS (
         SELECT min(path) FROM history
         UNION ALL SELECT (SELECT min(path) FROM history WHERE path > name) FROM paths WHERE name IS NOT NULL)
       SELECT name FROM paths) WHERE name GLOB ?`,
    ),
    times: database.prepare<[string], [number, number]>('SELECT revision, time FROM history WHERE path = ?'),
    upTo: database.prepare<[string, number], [number, number, string, string | null]>(
      'SELECT revision, time, author, text FROM history WHERE path = ? AND revision <= ? ORDER BY revision DESC LIMIT 2',
    ),
    newest: database.prepare<[number, number, number], [string, number, number]>(
      `SELECT path, revision, time FROM history WHERE time <= ?2 AND time >=
         (SELECT min(time) FROM (SELECT time FROM history WHERE time BETWEEN ?1 AND ?2 ORDER BY time DESC LIMIT ?3))`,
    ),
    actionRevisions: database.prepare<[string | null, string, number], [number]>(
      `SELECT revision FROM history INDEXED BY history_of_actions
       WHERE action IS NOT NULL AND instr(action, ?2) AND author = coalesce(?1, author) ORDER BY revision DESC LIMIT ?3`,
    ),
    actionWrites: database.prepare<[string], [number, string, number, string, string]>(
      `SELECT revision, path, time, author, action FROM history INDEXED BY history_of_action_ids
       WHERE action IS NOT NULL AND ${actionIdSql} IN
         (SELECT ${actionIdSql} FROM history WHERE revision IN (SELECT value FROM json_each(?)))
       ORDER BY revision DESC, path DESC`,
    ),
  };
}

export function historyIndexOf(database: SqliteDatabase): HistoryIndex {
  let prepared: ReturnType<typeof prepareStatements> | undefined;
  const statements = () => {
    prepared ??= prepareStatements(database);
    return prepared;
  };
  return {
    paths: (pattern = '*') => statements().paths.all(pattern).flat(),
    times: (path) => statements().times.all(path),
    upTo: (path, last) =>
      statements()
        .upTo.all(path, last)
        .map(([revision, time, author, text]) => ({ revision, time, author, text })),
    newest: (fromMs, toMs, count) => statements().newest.all(fromMs, toMs, count),
    actionRevisions: ({ author = null, containing = '', limit = -1 }) =>
      statements().actionRevisions.all(author, containing, limit).flat(),
    actionWrites: (revisions) =>
      statements()
        .actionWrites.all(JSON.stringify(revisions))
        .map(([revision, path, time, author, action]) => ({ revision, path, time, author, action })),
  };
}
