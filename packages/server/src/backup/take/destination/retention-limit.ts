/** Enforces the retention of a run that must not prune. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { keepsAll } from '@ryokan/api/retention.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../../guests/core/guest-services.ts';
import type { BackupGuest } from '../../core/job-selection.ts';
import type { BackupSettings } from '../../core/options.ts';
import { BackupOwners } from '../../keep/backup-owner.ts';
import { inspectBackups } from '../../keep/inspection.ts';
import type { BackupStorages } from '../../keep/prune.ts';
import { markedBackups } from '../../keep/prune.ts';

/**
 * Throws before any work is done if a new backup would exceed the retention limit while `remove=0` prevents
 * pruning.
 */
export async function assertBelowRetentionLimit(
  { storage, store }: Pick<GuestServices, 'store'> & { readonly storage: BackupStorages },
  id: string,
  { type, vmid }: BackupGuest,
  settings: BackupSettings,
  signal: AbortSignal,
): Promise<void> {
  const { retention, remove } = settings;
  if (remove || keepsAll(retention)) return;
  const { 'keep-all': _all, ...counts } = retention;
  const maxBackups = Object.values(counts).reduce<number>((sum, count) => sum + Number(count ?? 0), 0);
  const present = await markedBackups(storage, id, {}, { type, vmid });
  const owners = new BackupOwners({ storage, store }, signal);
  const counted = [];
  for (const { volid, ctime, mark, version } of present)
    if (mark === 'keep' && !(await owners.isOfOtherGuest({ volid, vmid, ctime, version })))
      counted.push({ volid, version });
  if (counted.length < maxBackups) return;
  // The backups of other jobs have limits of their own.
  const { origins } = await inspectBackups(storage, id, counted, { signal });
  const ofOthers = [...origins.values()].filter((origin) => origin && origin.job !== settings.origin.job);
  if (counted.length - ofOthers.length < maxBackups) return;
  throw new RyokanError(
    'state',
    msg`[backup.tooMany] There is a max backup limit of ${maxBackups} enforced by the retention settings, and remove=0 keeps older backups from being removed. Remove one, or back up without remove=0`,
  );
}
