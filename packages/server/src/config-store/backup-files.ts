/**
 * Manages the backup files of `config.db`: naming, restoring, and recovery advice when the store is missing
 * or corrupt. This module must not use SQLite because `./ryokan up` and `./ryokan restore-config` call it
 * before the node is running.
 */

import { closeSync, existsSync, openSync, readSync, statSync } from 'node:fs';
import { copyFile, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { readDirOrEmpty, readTextIfPresent, syncFolder, writeFileAtomic } from '../host/files.ts';
import { clusterFiles, type DataPaths } from '../host/paths.ts';

export interface ConfigBackup {
  readonly path: string;
  /** Creation time from the file name, in UTC. */
  readonly time: Date;
  /** Either `daily`, or `upgrade` for a backup taken on the first start of a different version. */
  readonly reason: string;
}

const namePattern = /^config-(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z-(\w+)\.db$/;

export const backupName = (time: Date, reason: string): string =>
  `config-${time.toISOString().replace(/[-:]|\.\d+/g, '')}-${reason}.db`;

/** Lists the backups, newest first. Returns an empty list if the directory does not exist. */
export function configBackups(folder: string): ConfigBackup[] {
  return readDirOrEmpty(folder)
    .flatMap((name) => {
      const [, year, month, day, hour, minute, second, reason = ''] = namePattern.exec(name) ?? [];
      if (year === undefined) return [];
      const time = new Date(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`);
      return [{ path: join(folder, name), time, reason }];
    })
    .sort((backup, other) => other.time.getTime() - backup.time.getTime());
}

/**
 * Throws if `config.db` is not a SQLite file, or if it is missing or empty on a node that has run before.
 * Opening a missing file would create an empty store, and the node would start without its guests, users and
 * passwords.
 */
export function assertConfigDbIntact(paths: DataPaths): void {
  const size = statSync(paths.configDb, { throwIfNoEntry: false })?.size;
  if (size === undefined || size === 0)
    return assertNewNode(
      paths,
      size === 0 ? msg`[config.isEmpty] is empty` : msg`[config.isMissing] is missing`,
    );
  if (!isSqliteFile(paths.configDb))
    throw lostConfigError(
      paths,
      msg`[config.isNotSqlite] ${paths.configDb} is damaged: not a SQLite database`,
    );
}

/**
 * Throws if the node has run before. Called when the store has no content. `problem` describes the store's
 * state for the error message.
 */
export function assertNewNode(paths: DataPaths, problem: AnyText): void {
  const evidence = priorUseEvidence(paths);
  if (evidence !== undefined)
    throw lostConfigError(paths, msg`[config.lostBut] ${paths.configDb} ${problem}, but ${evidence}`);
}

/**
 * Describes evidence that a node has already used this data directory, or returns undefined if there is none.
 */
function priorUseEvidence(paths: DataPaths): AnyText | undefined {
  if (configBackups(paths.configBackups).length > 0) return msg`[config.hasBackups] there are backups of it`;
  if ((statSync(paths.nodeDb, { throwIfNoEntry: false })?.size ?? 0) > 0)
    return msg`[config.hasRun] a node has already used this folder`;
  const images = readDirOrEmpty(join(paths.storage, 'images'));
  return images.length > 0 ? msg`[config.hasDisks] there are disk images of guests` : undefined;
}

/** Builds the error for a missing or corrupt store, including recovery instructions. */
export function lostConfigError(paths: DataPaths, problem: AnyText, cause?: unknown): RyokanError {
  const [newest] = configBackups(paths.configBackups);
  const advice = newest
    ? msg`[config.newestBackup] The newest backup is from ${timeText(newest.time)}; 'ryokan restore-config --data ${paths.root}' restores it`
    : msg`[config.noBackup] There is no backup in ${paths.configBackups}. Restore a copy of config.db from elsewhere, or choose another --data folder for a new node`;
  return new RyokanError(
    'failed',
    msg`[config.lost] ${problem}. The node does not start, so that nothing is overwritten. ${advice}`,
    {
      context: { file: paths.configDb },
      cause,
    },
  );
}

export const timeText = (time: Date): string => `${time.toISOString().slice(0, 16).replace('T', ' ')} UTC`;

/**
 * Replaces `config.db` with a backup. The old file is renamed, and its new path is returned (undefined if
 * there was no old file). The node must be stopped.
 */
export async function restoreConfig(paths: DataPaths, backup: string): Promise<string | undefined> {
  if (!isSqliteFile(backup))
    throw new RyokanError('parameter', msg`[config.notBackup] ${backup} is not a backup of config.db`);
  const fresh = `${paths.configDb}.restoring`;
  await copyFile(backup, fresh);
  // The latest changes of a file that was in use during a crash are only in its write-ahead log.
  const hasLog = existsSync(`${backup}-wal`);
  if (hasLog) await copyFile(`${backup}-wal`, `${fresh}-wal`);
  if (existsSync(clusterFiles(paths).cert)) await writeFileAtomic(memberMark(paths), '');
  const aside = `${paths.configDb}.replaced-${backupName(new Date(), 'x').slice(7, 23)}`;
  await markRestored(paths.root, aside);
  let replaced: string | undefined;
  // Move the write-ahead log first. SQLite would otherwise replay it into the restored database.
  for (const ending of ['-wal', '-shm', '']) {
    if (!statSync(`${paths.configDb}${ending}`, { throwIfNoEntry: false })) continue;
    await rename(`${paths.configDb}${ending}`, `${aside}${ending}`);
    replaced = aside;
  }
  if (hasLog) await rename(`${fresh}-wal`, `${paths.configDb}-wal`);
  await rename(fresh, paths.configDb);
  await syncFolder(paths.root);
  return replaced;
}

/** Exists from any restore until a start has cancelled the pending deletions. See procedures/restore/documents.ts. */
const restoreMark = (root: string): string => join(root, 'restored-config');

export const markRestored = (root: string, replaced = ''): Promise<void> =>
  writeFileAtomic(restoreMark(root), [...replacedSinceStart(root), replaced].join('\n'));
/** Returns the files that hold the configs which restores have replaced since the last start, oldest first. */
export const replacedSinceStart = (root: string): string[] =>
  (readTextIfPresent(restoreMark(root)) ?? '').split('\n').filter(Boolean);
/** Returns the time of the latest restore in ms since the epoch. Throws unless `isRestored` is true. */
export const restoredAt = (root: string): number => statSync(restoreMark(root)).mtimeMs;
export const isRestored = (root: string): boolean => existsSync(restoreMark(root));
export const removeRestoreMark = (root: string): Promise<void> => rm(restoreMark(root), { force: true });

/** Stays for good in a data folder that `restore-node` has created, because the original node may still exist. */
const nodeMark = (root: string): string => join(root, 'restored-node');

export const markNodeRestored = (root: string): Promise<void> =>
  writeFileAtomic(nodeMark(root), String(Date.now()));
/** Returns the time of `restore-node` in ms since the epoch, or undefined for an original node. */
export const nodeRestoredAt = (root: string): number | undefined =>
  // Reports ask once per guest, and the exception for a missing file costs far more than the test.
  (statSync(nodeMark(root), { throwIfNoEntry: false }) && Number(readTextIfPresent(nodeMark(root)))) ||
  undefined;

/** Exists from a restore on a cluster member until a start has checked that the backup has a cluster. */
const memberMark = (paths: DataPaths): string => join(paths.root, 'restored-member');

export const isRestoredOnMember = (paths: DataPaths): boolean => existsSync(memberMark(paths));
export const removeMemberMark = (paths: DataPaths): Promise<void> => rm(memberMark(paths), { force: true });

const clusterMark = (paths: DataPaths): string => join(paths.root, 'restored-cluster');

/**
 * Marks the restored backup as the config for the whole cluster. cluster/restored-cluster.ts applies it on
 * the next start. `replaced` is the file that holds the previous config.
 */
export const markForCluster = (paths: DataPaths, replaced = ''): Promise<void> =>
  writeFileAtomic(clusterMark(paths), replaced);
export const replacedByRestore = (paths: DataPaths): string | undefined =>
  readTextIfPresent(clusterMark(paths)) || undefined;
export const isForCluster = (paths: DataPaths): boolean => existsSync(clusterMark(paths));
export const removeClusterMark = (paths: DataPaths): Promise<void> => rm(clusterMark(paths), { force: true });

const sqliteHeader = 'SQLite format 3\0';

function isSqliteFile(path: string): boolean {
  const file = openSync(path, 'r');
  try {
    const buffer = Buffer.alloc(sqliteHeader.length);
    readSync(file, buffer, 0, buffer.length, 0);
    return buffer.toString('latin1') === sqliteHeader;
  } finally {
    closeSync(file);
  }
}
