/** Runs garbage collection on a deduplicated storage after backups have been removed. */
import { textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { readableSize } from '../../util/readable-size.ts';
import type { StorageManager } from '../manager.ts';

export async function collectStorageGarbage(
  storages: StorageManager,
  storage: string,
  task: Pick<TaskContext, 'log' | 'warn' | 'signal'>,
): Promise<void> {
  const { datastore } = await storages.driver(storage);
  if (!datastore?.isTarget || !datastore.collect) return;
  try {
    const { chunks, bytes, waitsFor, discarded = [] } = await datastore.collect(task.signal);
    for (const name of discarded)
      task.log(
        msg(
          'backup.abandonedDiscarded',
        )`discarded the backup '${name}' on storage '${storage}', which was interrupted and never finished`,
      );
    if (chunks > 0) task.log(msg('backup.spaceFreed')`freed ${readableSize(bytes)} on storage '${storage}'`);
    if (waitsFor.length > 0)
      task.log(
        msg(
          'backup.spaceWaits',
        )`space on storage '${storage}' is freed after the running backups: ${waitsFor.join(', ')}`,
      );
  } catch (error) {
    task.signal.throwIfAborted();
    task.warn(
      msg(
        'backup.spaceNotFreed',
      )`the space of removed backups on storage '${storage}' could not be freed: ${textOf(error)}`,
    );
  }
}
