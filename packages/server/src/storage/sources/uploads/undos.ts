/** Undo step that cleans up after failed uploads and downloads. */
import { lstat, readdir, realpath, rm, rmdir } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { textArg, type UndoTable } from '../../../tasks/undo.ts';
import { removeWithSubvolumes } from '../../tools/btrfs.ts';
import { stagingPrefix } from './staging.ts';

/** Removes an incomplete file. Arguments: `{ path }`, plus `isUserFolder: 1` if it is outside the storages. */
export const stagedFileUndo = 'storage.staged-file';

/** Registers the undo step. `spool` is the directory for received files. */
export function registerStorageUndos(table: UndoTable, spool: string): void {
  table.onLocal(stagedFileUndo, async (args) => {
    const path = textArg(args, 'path');
    if (!(await isUnfinished(path, spool))) throw new Error(`${path} is no unfinished file`);
    await removeWithLinks(path);
    // The guest's image directory may have been created just for this file.
    const folder = dirname(path);
    if (!args.isUserFolder && /^[1-9]\d{2,8}$/.test(basename(folder))) await rmdir(folder).catch(() => {});
  });
}

/**
 * Returns true for a staged or spooled file. Undo records are trusted, but without this check a wrong path
 * could delete any file.
 */
async function isUnfinished(path: string, spool: string): Promise<boolean> {
  if (basename(path).startsWith(stagingPrefix)) return true;
  const [folder, spoolPath] = await Promise.all([realpath(dirname(path)), realpath(spool)]);
  return folder === spoolPath;
}

/**
 * Removes an incomplete file along with its hard links in the same directory. Such a link exists if the task
 * died after linking the file to its volume name.
 */
async function removeWithLinks(path: string): Promise<void> {
  const stats = await lstat(path).catch(() => undefined);
  if (!stats) return;
  if (stats.nlink > 1) {
    for (const name of await readdir(dirname(path))) {
      const other = join(dirname(path), name);
      if (other !== path && (await lstat(other)).ino === stats.ino) await rm(other);
    }
  }
  await removeWithSubvolumes(path);
}
