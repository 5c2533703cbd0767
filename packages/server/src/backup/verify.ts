/** Verifies deduplicated backups by reading all of their chunks. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { verifyBackup } from '../storage/datastore/verify.ts';
import type { StorageManager } from '../storage/manager.ts';
import type { TaskContext } from '../tasks/task.ts';
import { withStoredBackup } from './restore/source.ts';

/** Returns the damaged parts of a backup. `progressNote` is shown next to the progress of the task. */
export function findDamagedParts(
  storages: StorageManager,
  volid: string,
  task: TaskContext,
  progressNote?: string,
): Promise<readonly string[]> {
  const { upid, signal } = task;
  const onProgress = (fraction: number) => task.progress(fraction, progressNote);
  return withStoredBackup(storages, volid, (backup) => verifyBackup(backup, { upid, signal, onProgress }));
}

export async function assertBackupIntact(
  storages: StorageManager,
  volume: string,
  task: TaskContext,
): Promise<void> {
  const damaged = await findDamagedParts(storages, volume, task);
  if (damaged.length === 0) return task.log(msg('backup.complete')`'${volume}' is complete`);
  throw new RyokanError(
    'failed',
    msg(
      'backup.verifyFailed',
    )`the backup '${volume}' is damaged (${damaged.join(', ')}). Use another one, and back the guest up again`,
  );
}
