/** Defines the tables of `config.db` and checks that this version can use a given file. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { SqliteDatabase } from '../../host/sqlite.ts';

/** Increment this when a program that knows only the present schema can no longer use the file. */
export const schemaVersion = 1;

/**
 * SQLite compares text bytewise (BINARY collation), so the primary key sorts paths in byte order. Each
 * document's newest `history` row is kept, because the store's revision is the highest revision in that
 * table, and deletions are recorded only there. Only `forgetDeleted` removes the rows of old deletions.
 */
const tables = `
  CREATE TABLE IF NOT EXISTS documents (
    path TEXT PRIMARY KEY,
    text TEXT NOT NULL,
    revision INTEGER NOT NULL
  ) WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS history (
    revision INTEGER NOT NULL,
    path TEXT NOT NULL,
    time INTEGER NOT NULL,
    author TEXT NOT NULL,
    text TEXT,
    PRIMARY KEY (revision, path)
  ) WITHOUT ROWID;
  CREATE INDEX IF NOT EXISTS history_of_path ON history (path, revision);
  CREATE TABLE IF NOT EXISTS meta (key TEXT PRIMARY KEY, value TEXT NOT NULL) WITHOUT ROWID;
  INSERT OR IGNORE INTO meta VALUES ('schema', '${schemaVersion}');
`;

/**
 * Creates the tables in an empty database. Throws RyokanError if the file is not a config store or has a
 * newer schema.
 */
export function prepareSchema(database: SqliteDatabase): void {
  const names = database.prepare<[], [string]>("SELECT name FROM sqlite_schema WHERE type = 'table'").all();
  // Two processes may open a new file at once, hence IF NOT EXISTS.
  if (names.length === 0) database.transaction(() => database.exec(tables));
  else if (!names.some(([name]) => name === 'meta')) throw foreignDatabase(database.file);
  const found = database.prepare<[], [string]>("SELECT value FROM meta WHERE key = 'schema'").get();
  const version = Number(found?.[0]);
  if (!Number.isInteger(version)) throw foreignDatabase(database.file);
  if (version > schemaVersion)
    throw new RyokanError(
      'unsupported',
      msg`[config.newerFormat] '${database.file}' was written by a newer version of Ryokan (format ${version}, this version knows up to ${schemaVersion}). Install that version again`,
      { context: { file: database.file, version } },
    );
  addActionColumn(database);
}

/** The SQL expression for the ID in the column `action`. A query must repeat it exactly to use its index. */
export const actionIdSql = "iif(json_valid(action), action ->> 'id', NULL)";

/** The column and the indexes are optional, so a program that does not know them can still use the file. */
function addActionColumn(database: SqliteDatabase): void {
  const query = 'SELECT 1 FROM sqlite_schema WHERE name = ?';
  const exists = (name: string) => database.prepare<[string], [number]>(query).get(name) !== undefined;
  if (exists('history_of_times')) return;
  database.transaction(() => {
    if (!exists('history_of_actions')) database.exec('ALTER TABLE history ADD COLUMN action TEXT');
    database.exec(`
      CREATE INDEX IF NOT EXISTS history_of_actions ON history (revision, path, time, author, action)
        WHERE action IS NOT NULL;
      CREATE INDEX IF NOT EXISTS history_of_action_ids ON history (${actionIdSql}) WHERE action IS NOT NULL;
      CREATE INDEX IF NOT EXISTS history_of_times ON history (time);
    `);
  });
}

function foreignDatabase(file: string): RyokanError {
  return new RyokanError(
    'failed',
    msg`[config.foreignDatabase] '${file}' is a SQLite database, but not a configuration store. Restore the original file, or move this one away`,
    { context: { file } },
  );
}
