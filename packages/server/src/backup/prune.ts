/** Applies retention rules to the backups on a storage and removes the expired ones. */

import { textOf } from '@ryokan/api/errors.ts';
import { type Mark, markBackups, type Retention, type RetentionCandidate } from '@ryokan/api/retention.ts';
import { isDeduplicated, isRenamedBackup, parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestType } from '../guests/core/guest-store.ts';
import type { StorageManager, Volume } from '../storage/manager.ts';
import type { TaskContext } from '../tasks/task.ts';
import { guestTypeOf } from './restore/source.ts';

export interface PruneFilter {
  readonly type?: GuestType | undefined;
  readonly vmid?: number | undefined;
}

export interface MarkedBackup extends RetentionCandidate {
  readonly mark: Mark;
  /** Why the backup cannot be read. */
  readonly unreadable?: string | undefined;
}

/**
 * Returns the backups with their retention marks, newest first. A guest with an unreadable backup keeps all of
 * its backups, because the unreadable one might take the place of the last good one.
 */
export async function markedBackups(
  storages: StorageManager,
  storage: string,
  retention: Retention,
  { type, vmid }: PruneFilter = {},
): Promise<MarkedBackup[]> {
  const all = (
    await storages.list(storage, { content: 'backup', ...(vmid === undefined ? {} : { vmid }) })
  ).map((volume) => ({ ...backupOf(volume), unreadable: volume.unreadable }));
  const wanted = all.filter(
    (candidate) =>
      (type === undefined || candidate.type === type) && (vmid === undefined || candidate.vmid === vmid),
  );
  wanted.sort((a, b) => b.ctime - a.ctime);
  const marks = markBackups(wanted, retention);
  const uncertain = new Set(wanted.filter(({ unreadable }) => unreadable).map((backup) => backup.vmid));
  return wanted.map((backup, index) => {
    const mark = marks[index] ?? 'keep';
    return { ...backup, mark: mark === 'remove' && uncertain.has(backup.vmid) ? 'keep' : mark };
  });
}

/**
 * Removes the backups that retention does not keep, oldest first. If a removal fails, it logs a warning and
 * continues.
 */
export async function pruneBackups(
  storages: StorageManager,
  storage: string,
  retention: Retention,
  filter: PruneFilter,
  task: Pick<TaskContext, 'log' | 'warn' | 'signal'>,
): Promise<void> {
  const marked = await markedBackups(storages, storage, retention, filter);
  for (const { volid, unreadable } of marked)
    if (unreadable)
      task.warn(
        msg(
          'backup.pruneUnreadable',
        )`No backup of this guest is pruned, because '${volid}' cannot be read: ${unreadable}. Repair the storage or remove that backup`,
      );
  for (const { volid } of marked.filter(({ mark }) => mark === 'remove').reverse()) {
    task.signal.throwIfAborted();
    try {
      await storages.remove(volid);
      task.log(msg('backup.removed')`removed backup '${volid}'`);
    } catch (error) {
      task.warn(msg('backup.notRemoved')`backup '${volid}' could not be removed: ${textOf(error)}`);
    }
  }
}

/** Derives a backup's guest from its name. The guest is unknown if the start of the name has been changed. */
function backupOf({ volid, vmid, ctime = 0, immutableUntil = 0, ...volume }: Volume): RetentionCandidate {
  const isProtected = volume.protected || immutableUntil * 1000 > Date.now();
  const { name } = parseVolumeId(volid);
  const named = /^backup\/vzdump-(qemu|lxc)-/.exec(name)?.[1] as GuestType | undefined;
  const type = isDeduplicated(name) ? guestTypeOf(name) : named;
  return vmid === undefined || type === undefined
    ? { volid, ctime, protected: isProtected }
    : { volid, type, vmid, ctime, protected: isProtected, renamed: isRenamedBackup(name) };
}
