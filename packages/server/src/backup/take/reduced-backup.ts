/**
 * Repeats a backup that does not fit without the volumes that are only included by default, so that the guest keeps
 * getting the backup that the user has asked for. Such a reduced backup never displaces the last copy of those volumes.
 */

import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestDisk } from '../../guests/core/driver.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { backupState, updateBackupState } from '../core/guest-state.ts';
import type { BackupGuest } from '../core/job-selection.ts';
import type { BackupSettings } from '../core/options.ts';
import type { BackupServices } from '../core/services.ts';
import { withBackup } from '../core/source.ts';
import type { WriteRequest } from '../core/strategy.ts';
import { backupStrategies, strategyFor } from '../strategies.ts';
import type { Destination } from './destination/destination.ts';

export interface WrittenBackup {
  /** The ID that the destination has given to the backup. */
  readonly id: string;
  /** Config keys of the optional volumes that were left out. */
  readonly omitted: readonly string[];
}

/** The refusal of a quota names its pool. */
const lacksSpace = (error: unknown): boolean =>
  error instanceof RyokanError &&
  (error.code === 'no-space' || (error.code === 'state' && error.context.pool !== undefined));

/** Leaves out the optional volumes that are unavailable, and the largest remaining one each time the backup does not fit. */
export async function writeWhatFits(
  services: BackupServices,
  destination: Destination,
  request: WriteRequest,
  task: TaskContext,
): Promise<WrittenBackup> {
  const { guest, settings } = request;
  const { included, optional = [] } = backupStrategies[guest.type].writer.coverage(guest.config.properties);
  const omitted: string[] = [];
  // A backup without any volume is worthless.
  const mayOmit = () => included.length - omitted.length > 1;
  const remaining: (GuestDisk & { readonly bytes: number })[] = [];
  for (const { key, volid } of optional) {
    try {
      const { used, size } = await services.storage.info(volid);
      remaining.push({ key, volid, bytes: used || size });
    } catch (error) {
      if (!mayOmit()) throw error;
      omitted.push(key);
      task.warn(
        msg`[backup.volumeUnavailable] ${key}: the volume '${volid}' is NOT backed up, because it is unavailable: ${textOf(error)}`,
      );
    }
  }
  remaining.sort((a, b) => a.bytes - b.bytes);
  for (;;) {
    // Data that has been written to a pipe cannot be discarded.
    const largest = mayOmit() && settings.destination.kind !== 'pipe' ? remaining.pop() : undefined;
    const attempt = largest && task.nested?.();
    try {
      return { id: await destination.write({ ...request, omitted }, task), omitted };
    } catch (error) {
      if (!largest || !attempt || task.signal.aborted || !lacksSpace(error)) throw error;
      await attempt.rollBack();
      await request.hooks.afterResume();
      const { key, volid, bytes } = largest;
      omitted.push(key);
      task.warn(
        msg`[backup.volumeDoesNotFit] ${key}: the volume '${volid}' (${readableSize(bytes)}) is NOT backed up, because the backup does not fit with it. Make space, or set backup=0 on the mount point. The cause: ${textOf(error)}`,
      );
      await destination.freeSpace?.(task);
    }
  }
}

/**
 * Exempts the newest backup of each omitted volume from retention, until a complete backup succeeds on the same
 * storage. Returns false if that is not possible, in which case nothing may be pruned.
 */
export async function keepLastCopies(
  services: BackupServices,
  guest: BackupGuest,
  { destination }: BackupSettings,
  omitted: readonly string[],
  task: TaskContext,
): Promise<boolean> {
  if (destination.kind !== 'storage') return omitted.length === 0;
  const { [destination.storage]: before, ...others } =
    backupState(services.store, guest.vmid).lastCopies ?? {};
  if (omitted.length === 0 && before === undefined) return true;
  try {
    const volids = await findLastCopies(services, destination.storage, guest, omitted, task.signal);
    const lastCopies = volids.length === 0 ? others : { ...others, [destination.storage]: volids };
    await updateBackupState(services.store, guest.vmid, { lastCopies });
    for (const volid of volids)
      task.log(msg`[backup.lastCopyKept] keeping '${volid}', the last backup of a volume that was left out`);
    return true;
  } catch (error) {
    task.signal.throwIfAborted();
    task.warn(
      msg`[backup.lastCopyUnknown] no older backups are removed, because they may have the only copy of a volume: ${textOf(error)}`,
    );
    return false;
  }
}

async function findLastCopies(
  { storage: storages }: BackupServices,
  storage: string,
  { vmid }: BackupGuest,
  omitted: readonly string[],
  signal: AbortSignal,
): Promise<string[]> {
  const missing = new Set(omitted);
  const found: string[] = [];
  const backups = missing.size === 0 ? [] : await storages.list(storage, { content: 'backup', vmid });
  for (const { volid } of backups.toSorted((a, b) => (b.ctime ?? 0) - (a.ctime ?? 0))) {
    if (missing.size === 0) break;
    const disks = await withBackup(storages, volid, async (source) => {
      const { restorer } = strategyFor(source);
      return restorer.disksWithData(restorer.parseConfig((await restorer.readConfig(source, signal)) ?? ''));
    });
    if (disks.filter(({ key }) => missing.delete(key)).length > 0) found.push(volid);
  }
  return found;
}
