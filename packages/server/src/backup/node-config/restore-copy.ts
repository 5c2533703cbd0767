/**
 * Restores a node from its config backup. This module must not use the database, because
 * `./ryokan restore-node` runs before a node is started.
 */
import { mkdir, rm } from 'node:fs/promises';
import { markRestored } from '../../config-store/backup-files.ts';
import { run } from '../../host/process/exec.ts';
import { stagingPath } from '../../storage/uploads/staging.ts';
import { unsealFile } from './sealed-file.ts';

/**
 * Recreates a node's data directory from a copy. `folder` must be new or empty. Rejects if the key is wrong.
 */
export async function restoreNodeCopy(copy: string, key: string, folder: string): Promise<void> {
  await mkdir(folder, { recursive: true, mode: 0o711 });
  const archive = stagingPath(folder);
  try {
    await unsealFile(copy, archive, key);
    await markRestored(folder);
    await run('tar', ['--extract', '--gzip', `--file=${archive}`, `--directory=${folder}`]);
  } finally {
    await rm(archive, { force: true });
  }
}
