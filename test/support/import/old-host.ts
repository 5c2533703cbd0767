/** Builds the root file system of a failed Proxmox VE host for tests. */
import { copyFile, mkdir, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { openSqlite } from '../../../packages/server/src/host/sqlite.ts';

/** Writes the database as a power failure leaves it, with all `files` only in its log. Returns its path. */
export async function writeConfigDb(
  root: string,
  files: Readonly<Record<string, string>>,
  extraSql = '',
): Promise<string> {
  const path = join(root, 'var/lib/pve-cluster/config.db');
  await mkdir(dirname(path), { recursive: true });
  const db = openSqlite(join(root, 'live.db'));
  db.exec(`PRAGMA synchronous = OFF;
    CREATE TABLE tree (inode INTEGER PRIMARY KEY, parent, version, writer, mtime, type, name TEXT, data BLOB);
    INSERT INTO tree VALUES (0, 0, 1, 0, 1700000000, 8, '__version__', NULL);
    PRAGMA wal_checkpoint(TRUNCATE)`);
  const insert = db.prepare<[number, number, number, string, Uint8Array | null]>(
    'INSERT INTO tree VALUES (?, ?, 1, 0, 1700000000, ?, ?, ?)',
  );
  const inodes = new Map([['.', 0]]);
  const add = (name: string, text?: string): number => {
    const parent = inodes.get(dirname(name)) ?? add(dirname(name));
    const inode = inodes.size;
    inodes.set(name, inode);
    insert.run(inode, parent, text === undefined ? 4 : 8, basename(name), text ? Buffer.from(text) : null);
    return inode;
  };
  for (const [name, text] of Object.entries(files)) add(name, text);
  db.exec(extraSql);
  for (const suffix of ['', '-wal']) await copyFile(db.file + suffix, path + suffix);
  db.close();
  // SQLite would remove the log at some later garbage collection.
  for (const suffix of ['', '-wal', '-shm']) await rm(db.file + suffix, { force: true });
  return path;
}

/** Creates an image on the old storage `local`, and returns its path. */
export async function createOldImage(root: string, name: string, ...options: string[]): Promise<string> {
  const path = join(root, 'var/lib/vz/images', name);
  await mkdir(dirname(path), { recursive: true });
  await run('qemu-img', [
    'create',
    '-q',
    '-f',
    name.endsWith('.raw') ? 'raw' : 'qcow2',
    ...options,
    path,
    '1M',
  ]);
  return path;
}
