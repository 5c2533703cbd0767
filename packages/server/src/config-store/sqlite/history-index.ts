/** Queries the `history` table across documents. */
import type { SqliteDatabase } from '../../host/sqlite.ts';
import type { HistoryIndex } from '../store.ts';

function prepareStatements(database: SqliteDatabase) {
  return {
    paths: database.prepare<[], [string]>('SELECT DISTINCT path FROM history'),
    times: database.prepare<[string], [number, number]>('SELECT revision, time FROM history WHERE path = ?'),
    upTo: database.prepare<[string, number], [number, number, string, string | null]>(
      'SELECT revision, time, author, text FROM history WHERE path = ? AND revision <= ? ORDER BY revision DESC LIMIT 2',
    ),
    actionWrites: database.prepare<[], [number, string, number, string, string]>(
      `SELECT revision, path, time, author, action FROM history INDEXED BY history_of_actions
       WHERE action IS NOT NULL ORDER BY revision DESC`,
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
    paths: () => statements().paths.all().flat(),
    times: (path) => statements().times.all(path),
    upTo: (path, last) =>
      statements()
        .upTo.all(path, last)
        .map(([revision, time, author, text]) => ({ revision, time, author, text })),
    actionWrites: () =>
      statements()
        .actionWrites.all()
        .map(([revision, path, time, author, action]) => ({ revision, path, time, author, action })),
  };
}
