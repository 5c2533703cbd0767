/** Reports lost data and risky settings of a storage in the log of the task that has written backups to it. */
import { textOf } from '@ryokan/api/errors.ts';
import { formatVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { listOf } from '../../../host/health-check.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { StorageManager } from '../../core/manager.ts';
import type { NewBackup } from '../datastore.ts';
import { riskLine } from './risks.ts';

type Storages = Pick<StorageManager, 'driver'>;
type Task = Pick<TaskContext, 'log' | 'warn' | 'signal'>;

/** Call at the end of a run of backups or copies. Rejects only if the task is aborted. */
export async function checkBackupStorage(storages: Storages, storage: string, task: Task): Promise<void> {
  // The backups have already reported a storage that is unavailable.
  const datastore = (await storages.driver(storage).catch(() => undefined))?.datastore;
  if (!datastore) return;
  await reportLostData(storages, storage, task, false);
  // Old versions endanger no backup, and are reported when space is freed.
  for (const risk of (await datastore.risks?.().catch(() => undefined)) ?? [])
    if (risk.kind !== 'versions') task.warn(riskLine(risk, storage));
}

/** Call after a backup has finished and before retention, which must not count the backups that share a loss. */
export async function checkAfterLoss(
  storages: Storages,
  storage: string,
  backup: Pick<NewBackup, 'hasFoundLoss'>,
  task: Task,
): Promise<void> {
  if (!backup.hasFoundLoss) return;
  task.log(
    msg`[backup.baseIncomplete] data of the previous backup was missing from storage '${storage}', so this backup has stored all that it needs again`,
  );
  await reportLostData(storages, storage, task, true);
}

async function reportLostData(
  storages: Storages,
  storage: string,
  task: Task,
  isForced: boolean,
): Promise<void> {
  const notice = setTimeout(
    () =>
      task.log(
        msg`[backup.lossChecking] checking that storage '${storage}' still has the data of all backups`,
      ),
    1000,
  );
  const volumes = (names: readonly string[]) =>
    listOf(names.map((name) => formatVolumeId(storage, `backup/${name}`)));
  try {
    const { datastore } = await storages.driver(storage);
    const result = await datastore?.findLostData?.({ signal: task.signal, isForced });
    if (!result) return;
    const { found, known, repaired, unchecked } = result;
    if (found.length > 0)
      task.warn(
        msg`[backup.lossFound] These backups are damaged, because some of their data is missing from the storage: ${volumes(found)}. Find out what has deleted it, then back up their guests again`,
      );
    if (known.length > 0)
      task.log(msg`[backup.lossKnown] these backups are still damaged: ${volumes(known)}`);
    if (repaired.length > 0)
      task.log(msg`[backup.lossRepaired] these backups have all of their data again: ${volumes(repaired)}`);
    const [first] = unchecked;
    if (first)
      task.warn(
        msg`[backup.lossUnchecked] It is unknown whether these backups still have all of their data: ${volumes(unchecked.map(({ name }) => name))}. The cause: ${textOf(first.error)}`,
      );
  } catch (error) {
    task.signal.throwIfAborted();
    task.warn(
      msg`[backup.lossCheckFailed] It is unknown whether storage '${storage}' still has the data of all backups: ${textOf(error)}`,
    );
  } finally {
    clearTimeout(notice);
  }
}
