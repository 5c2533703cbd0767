/** Backs up `config.db` once a day and before a different version of Ryokan first opens it. */

import { existsSync } from 'node:fs';
import { rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { every } from '../host/every.ts';
import { ensureDir, readTextIfPresent, writeFileAtomic } from '../host/files.ts';
import type { Logger } from '../host/log.ts';
import type { DataPaths } from '../host/paths.ts';
import { openSqlite, sqliteCode } from '../host/sqlite.ts';
import { recordUnexpected } from '../host/unexpected-errors.ts';
import { isInFuture } from '../util/future-time.ts';
import {
  assertConfigDbIntact,
  assertNewNode,
  backupName,
  configBackups,
  lostConfigError,
} from './backup-files.ts';

/** Number of backups to keep for each reason. */
const retainedBackups: Readonly<Record<string, number>> = { daily: 14, upgrade: 6 };
const day = 24 * 3600 * 1000;
/** Interval for checking whether a daily backup is due. */
const checkIntervalMs = 3600 * 1000;

/**
 * Checks the store before the daemon opens it. Throws with recovery advice if the store is missing or
 * corrupt. Takes a backup if the store was last opened by a version other than `build`.
 */
export async function prepareConfigDb(paths: DataPaths, build: string, log: Logger): Promise<void> {
  assertConfigDbIntact(paths);
  const isNew = !existsSync(paths.configDb);
  if (!isNew) checkIntegrity(paths);
  const versionFile = join(paths.configBackups, 'version');
  if (readTextIfPresent(versionFile) === build) return;
  try {
    await ensureDir(paths.configBackups, { mode: 0o700 });
    if (!isNew) await backUp(paths, 'upgrade');
    await writeFileAtomic(versionFile, build, { mode: 0o600 });
  } catch (err) {
    // Start anyway, so that users can still log in when the disk is full.
    log.error({ err }, 'the configuration could not be backed up before the upgrade');
  }
}

/** Checks the whole file. Corruption would otherwise go unnoticed until the affected data is read. */
function checkIntegrity(paths: DataPaths): void {
  let verdict: string | undefined;
  let tables = 0;
  try {
    const database = openSqlite(paths.configDb);
    try {
      verdict = database.prepare<[], [string]>('PRAGMA quick_check(1)').all()[0]?.[0];
      tables = database.prepare<[], [number]>('SELECT count(*) FROM sqlite_schema').all()[0]?.[0] ?? 0;
    } finally {
      database.close();
    }
  } catch (error) {
    // Lock and permission errors do not indicate corruption.
    if (!isDamage(error)) throw error;
    throw lostConfigError(paths, msg`[config.databaseIsDamaged] ${paths.configDb} is damaged`, error);
  }
  if (verdict !== 'ok')
    throw lostConfigError(
      paths,
      msg`[config.damagedBecause] ${paths.configDb} is damaged (${verdict?.replace(/\s+/g, ' ') ?? ''})`,
    );
  // This happens, for example, if the file was copied without its write-ahead log.
  if (tables === 0) assertNewNode(paths, 'has no content');
}

const isDamage = (error: unknown): boolean => {
  const code = sqliteCode(error instanceof RyokanError ? error.cause : error);
  return code === 'SQLITE_CORRUPT' || code === 'SQLITE_NOTADB';
};

/** Takes a backup once a day while the node runs. Returns a function that stops the timer. */
export function backUpDaily(paths: DataPaths, log: Logger): () => Promise<void> {
  const name = 'the backup of the configuration';
  const backUpIfDue = async () => {
    const now = Date.now();
    const newest = configBackups(paths.configBackups).find(({ time }) => !isInFuture(time.getTime(), now));
    const ageMs = newest && now - newest.time.getTime();
    if (ageMs !== undefined && ageMs < day) return;
    await backUp(paths, 'daily').catch((error: unknown) => {
      // A full or read-only disk has its own finding, so only a lasting failure raises another one.
      if (ageMs === undefined || ageMs < 3 * day) throw error;
      recordUnexpected(error, name);
    });
  };
  return every(name, checkIntervalMs, backUpIfDue, { immediately: true, log }).stop;
}

/**
 * Takes the daily backup early, after the node has entered or left a cluster. `restore-config` picks the newest
 * backup, and the earlier ones no longer fit the node. A failure is only a warning, because the change is complete.
 */
export async function backUpNewMembership(paths: DataPaths, task: { warn(text: Text): void }): Promise<void> {
  try {
    await backUp(paths, 'daily');
  } catch (error) {
    task.warn(
      msg`[cluster.newConfigNotBackedUp] The new configuration could not be backed up: ${textOf(error)}. Check the free space of the data folder; the node tries again within a day`,
    );
  }
}

/**
 * Takes a consistent backup while the store is in use, and prunes the oldest backups with the same reason.
 */
export async function backUp(paths: DataPaths, reason: string): Promise<string> {
  const folder = paths.configBackups;
  await ensureDir(folder, { mode: 0o700 });
  const path = join(folder, backupName(new Date(), reason));
  const unfinished = `${path}.new`;
  const database = openSqlite(paths.configDb);
  try {
    await database.backup(unfinished);
    await rename(unfinished, path);
  } finally {
    database.close();
    await rm(unfinished, { force: true });
  }
  const old = configBackups(folder).filter((backup) => backup.reason === reason);
  for (const backup of old.slice(retainedBackups[reason] ?? 1)) await rm(backup.path, { force: true });
  return path;
}
