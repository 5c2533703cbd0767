/**
 * Restores a node from its config backup. This module must not use the database, because
 * `./ryokan restore-node` runs before a node is started.
 */

import { existsSync, readFileSync, statSync } from 'node:fs';
import { mkdir, readdir, realpath, rename, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { markNodeRestored, markRestored } from '../../../config-store/backup-files.ts';
import { catalog } from '../../../config-store/catalog/catalog.ts';
import { readDirOrEmpty } from '../../../host/files.ts';
import { readMounts } from '../../../host/mount-table.ts';
import type { DataPaths } from '../../../host/paths.ts';
import { run } from '../../../host/process/exec.ts';
import { stagingPath } from '../../../storage/sources/uploads/staging.ts';
import { idOfRecoveryKey, recoveryKeyIdOf, unsealFile } from './sealed-file.ts';

const replacedFolder = 'before-restore';
/** Volumes, installed drivers, and the files of processes that outlive the daemon stay in place. */
const keptEntries = [replacedFolder, 'storage', 'drivers', 'run', 'lost+found'];

/** Returns true for a data directory, also one whose restore was interrupted. */
export const isNodeFolder = (folder: string): boolean =>
  ['node.json', replacedFolder].some((name) => existsSync(join(folder, name)));

/** Searches the raw files, which needs no database and works if they are damaged. Removed guests count too. */
export const hasHadGuests = ({ configDb }: DataPaths): boolean =>
  [configDb, `${configDb}-wal`].some(
    (file) => existsSync(file) && readFileSync(file).includes(catalog.guestClaim.prefix),
  );

/** Returns the names of the copies next to `copy` that are of the same node and were written later. */
export function newerCopies(copy: string): string[] {
  const prefix = `${basename(copy).split('.', 1)[0]}.`;
  const timeOf = (name: string) =>
    statSync(join(dirname(copy), name), { throwIfNoEntry: false })?.mtimeMs ?? 0;
  return readDirOrEmpty(dirname(copy)).filter(
    (name) => name.startsWith(prefix) && name.endsWith('.sealed') && timeOf(name) > timeOf(basename(copy)),
  );
}

/** Returns the file that `key` opens. The first backup run of a reinstalled node renames the copy of its predecessor. */
export function copyForKey(copy: string, key: string): string {
  const id = idOfRecoveryKey(key);
  const preserved = copy.replace(/\.sealed$/, `.${id}.sealed`);
  return existsSync(preserved) && recoveryKeyIdOf(readFileSync(copy)) !== id ? preserved : copy;
}

/**
 * Recreates a node's data directory from a copy. Rejects without a change if the key is wrong. Otherwise it calls
 * `stopNode`, moves the files of the present node aside, if there are any, and returns their new folder.
 */
export async function restoreNodeCopy(
  copy: string,
  key: string,
  folder: string,
  stopNode?: () => Promise<unknown>,
): Promise<string | undefined> {
  await mkdir(folder, { recursive: true, mode: 0o711 });
  const archive = stagingPath(folder);
  try {
    await unsealFile(copy, archive, key);
    await stopNode?.();
    const replaced = await moveAside(await realpath(folder), basename(archive));
    await markRestored(folder);
    await markNodeRestored(folder);
    await run('tar', ['--extract', '--gzip', `--file=${archive}`, `--directory=${folder}`]);
    return replaced;
  } finally {
    await rm(archive, { force: true });
  }
}

/** Moves the entries and not the folder, which may be a mount point. */
async function moveAside(folder: string, archive: string): Promise<string | undefined> {
  const mounts = await readMounts();
  const hasMount = (name: string) =>
    mounts.some(({ point }) => `${point}/`.startsWith(`${join(folder, name)}/`));
  const names = (await readdir(folder)).filter(
    (name) => name !== archive && !keptEntries.includes(name) && !hasMount(name),
  );
  if (names.length === 0) return undefined;
  const target = join(folder, replacedFolder, new Date().toISOString().replace(/[-:.]/g, ''));
  await mkdir(target, { recursive: true, mode: 0o700 });
  for (const name of names) await rename(join(folder, name), join(target, name));
  return target;
}
