/**
 * Adds completed files to a `dir` storage. Files are moved if possible, and copied if they are on another
 * file system.
 */
import { lstat, rename, rm } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { type FileContent, isSafeFileName, tryParseFileName } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { moveIntoStaging, stagingPath } from '../../sources/uploads/staging.ts';
import { stagedFileUndo } from '../../sources/uploads/undos.ts';
import { claim, exists, finalizeFile, makeFolder } from './dir-files.ts';
import { type DirLayout, folderMode } from './dir-layout.ts';

/**
 * File mode for each content type. Disk images and backups contain guest data and are private. The others are
 * world-readable.
 */
const modes: Readonly<Record<FileContent, number>> = {
  iso: 0o644,
  vztmpl: 0o644,
  snippets: 0o644,
  backup: 0o600,
  import: 0o600,
};

/**
 * The part of the task context that is used while adopting a file. storage/drivers/network/network-folder.ts
 * forwards only these members to its helper process.
 */
export type AdoptingTask = Pick<TaskContext, 'signal' | 'progress' | 'undo'>;

/** Implements `StorageDriver.adopt`. On failure, the source file is left in its original location. */
export async function adoptFile(
  layout: DirLayout,
  content: FileContent,
  fileName: string,
  sourcePath: string,
  task?: AdoptingTask,
): Promise<string> {
  const name = `${content}/${fileName}`;
  if (!isSafeFileName(fileName) || !tryParseFileName(content, fileName)) {
    throw new RyokanError(
      'parameter',
      msg`[storage.fileName] '${fileName}' is not a valid file name for content type '${content}'`,
    );
  }
  const path = layout.filePath(content, fileName);
  const folder = layout.folder(content);
  await makeFolder(layout.root, folder, folderMode(content));
  if (await lstat(path).catch(() => undefined)) throw exists(name);
  const staged = stagingPath(folder);
  task?.undo(stagedFileUndo, { path: staged });
  const moved = await moveIntoStaging(sourcePath, staged, {
    ...(task ? { signal: task.signal } : {}),
    onProgress: (fraction) => task?.progress(fraction, msg`[task.copying] copying`),
  });
  try {
    await finalizeFile(staged, modes[content], process.getuid?.() === 0 ? { uid: 0, gid: 0 } : undefined);
    if (!(await claim(staged, path))) throw exists(name);
  } catch (error) {
    if (moved) await rename(staged, sourcePath);
    else await rm(staged, { force: true });
    throw error;
  }
  if (!moved) await rm(sourcePath, { force: true });
  return name;
}
