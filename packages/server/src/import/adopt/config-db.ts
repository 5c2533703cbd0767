/**
 * Reads /var/lib/pve-cluster/config.db, the SQLite database behind /etc/pve in Proxmox VE. Its table `tree` has one row
 * per file or directory (src/pmxcfs/database.c in pve-cluster). Recent changes are only in the write-ahead log.
 */
import { copyFile, mkdtemp, realpath, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { errorCode } from '../../host/files.ts';
import { openSqlite, type SqliteDatabase } from '../../host/sqlite.ts';

export interface ConfigDb {
  /** Contents by path below /etc/pve. */
  readonly files: ReadonlyMap<string, string>;
  /** Time of the last change, in seconds since the epoch. */
  readonly time: number;
  readonly hasWal: boolean;
}

/** Twice the amount of data that Proxmox VE allows in /etc/pve. */
const maxBytes = 256 * 1024 ** 2;
/** DT_REG of readdir(3). */
const regularFile = 8;
const maxDepth = 64;

const invalid = () =>
  new RyokanError('parameter', msg`[adopt.invalidDatabase] it is damaged or has another format`);

/** Opens a private copy in `tempFolder`, because SQLite writes to a database when it recovers the log. */
export async function readConfigDb(path: string, tempFolder: string): Promise<ConfigDb> {
  const folder = await mkdtemp(join(tempFolder, 'config-db-'));
  try {
    const copy = join(folder, 'config.db');
    const hasWal = await copyWithWal(await realpath(path), copy);
    return { ...readCopy(copy), hasWal };
  } catch (cause) {
    throw new RyokanError(
      'parameter',
      msg`[adopt.unreadableDatabase] cannot read '${path}' as the config.db of Proxmox VE: ${textOf(cause)}`,
      { cause, context: { key: 'path' } },
    );
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/** Returns true if the database has a log. */
async function copyWithWal(path: string, copy: string): Promise<boolean> {
  const stamps = () => Promise.all([stampOf(path), stampOf(`${path}-wal`)]);
  const before = await stamps();
  const hasWal = before[1] !== undefined;
  await copyFile(path, copy);
  if (hasWal) await copyFile(`${path}-wal`, `${copy}-wal`);
  if (String(before) === String(await stamps())) return hasWal;
  throw new RyokanError(
    'state',
    msg`[adopt.databaseInUse] it is being changed, so its host may still be running`,
  );
}

async function stampOf(path: string): Promise<string | undefined> {
  const stats = await stat(path).catch((error: unknown) => {
    if (errorCode(error) === 'ENOENT') return undefined;
    throw error;
  });
  if (stats && (!stats.isFile() || stats.size > maxBytes)) throw invalid();
  return stats && `${stats.size} ${stats.mtimeMs}`;
}

function readCopy(copy: string): Omit<ConfigDb, 'hasWal'> {
  let db: SqliteDatabase;
  try {
    db = openSqlite(copy);
  } catch (error) {
    // The error of `openSqlite` names the copy and gives advice for the node's own databases.
    throw error instanceof RyokanError ? (error.cause ?? error) : error;
  }
  try {
    const value = (sql: string) => db.prepare<[], [string | number]>(sql).get()?.[0];
    // A view or a generated column could compute without end.
    const isIntact =
      value("SELECT type FROM pragma_table_list('tree')") === 'table' &&
      value("SELECT max(hidden) FROM pragma_table_xinfo('tree')") === 0 &&
      value('PRAGMA quick_check(tree)') === 'ok';
    if (!isIntact) throw invalid();
    return { files: filesIn(db), time: Number(value('SELECT max(CAST(mtime AS INTEGER)) FROM tree')) };
  } finally {
    db.close();
  }
}

function filesIn(db: SqliteDatabase): Map<string, string> {
  const rows = db
    .prepare<[], [inode: number, parent: number, type: number, name: string, data: Uint8Array | null]>(
      'SELECT inode, parent, type, CAST(name AS TEXT), CAST(data AS BLOB) FROM tree WHERE inode != 0',
    )
    .all();
  const entries = new Map(rows.map(([inode, parent, , name]) => [inode, { parent, name }]));
  const pathOf = (inode: number, depth: number): string => {
    const entry = entries.get(inode);
    if (!entry || depth > maxDepth) throw invalid();
    return entry.parent === 0 ? entry.name : `${pathOf(entry.parent, depth + 1)}/${entry.name}`;
  };
  const files = new Map<string, string>();
  for (const [inode, , type, , data] of rows) {
    if (type !== regularFile) continue;
    const path = pathOf(inode, 0);
    if (files.has(path)) throw invalid();
    files.set(path, data?.length ? Buffer.from(data).toString() : '');
  }
  return files;
}
