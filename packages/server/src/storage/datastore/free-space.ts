/** Runs garbage collection on a deduplicated storage after backups have been removed. */

import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { textOf } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { StorageManager } from '../core/manager.ts';
import { riskLine } from './integrity/risks.ts';

export const discardedText = (name: string, storage: string): Text =>
  msg`[backup.abandonedDiscarded] discarded the backup '${name}' on storage '${storage}', which was interrupted and never finished`;

export async function collectStorageGarbage(
  storages: StorageManager,
  storage: string,
  task: Pick<TaskContext, 'log' | 'warn' | 'signal'>,
  { isForced = false } = {},
): Promise<void> {
  const notice = setTimeout(
    () => task.log(msg`[backup.spaceFreeing] freeing the space of removed backups on storage '${storage}'`),
    1000,
  );
  try {
    const { datastore } = await storages.driver(storage);
    if (!datastore?.collect) return;
    const {
      chunks,
      bytes,
      waitsFor,
      discarded = [],
      leftToServer,
    } = await datastore.collect(task.signal, isForced);
    // Only a storage that receives deduplicated backups fills up if the server no longer exists.
    if (leftToServer !== undefined)
      task[datastore.isTarget ? 'warn' : 'log'](
        msg`[backup.spaceLeftToServer] no space was freed on storage '${storage}', because '${leftToServer}' is a datastore of Proxmox Backup Server. Run garbage collection on that server. If no server uses the directory any more, delete the file '.lock' in it, and prune a storage that has this directory for its backups`,
      );
    for (const name of discarded) task.log(discardedText(name, storage));
    if (chunks > 0) task.log(msg`[backup.spaceFreed] freed ${readableSize(bytes)} on storage '${storage}'`);
    // In a bucket that keeps old versions, the freed space stays billed.
    const risks = chunks > 0 ? await datastore.risks?.().catch(() => undefined) : undefined;
    for (const risk of risks ?? []) if (risk.kind === 'versions') task.log(riskLine(risk, storage));
    if (waitsFor.length > 0)
      task.log(
        msg`[backup.spaceWaits] space on storage '${storage}' is freed after the running backups: ${waitsFor.join(', ')}`,
      );
  } catch (error) {
    task.signal.throwIfAborted();
    task.warn(
      msg`[backup.spaceNotFreed] the space of removed backups on storage '${storage}' could not be freed: ${textOf(error)}`,
    );
  } finally {
    clearTimeout(notice);
  }
}

/**
 * Frees pending space in a directory before a backup needs it. A bucket is left alone, because the backup can reuse
 * what an interrupted one has uploaded. Problems are left to the backup and the collection after it to report.
 */
export async function collectBeforeBackup(
  storages: StorageManager,
  storage: string,
  task: Pick<TaskContext, 'log' | 'signal'>,
): Promise<void> {
  const driver = await storages.driver(storage).catch(() => undefined);
  if (!driver?.capabilities.localPath) return;
  await collectStorageGarbage(storages, storage, {
    signal: task.signal,
    log: (line) => task.log(line),
    warn() {},
  });
}
