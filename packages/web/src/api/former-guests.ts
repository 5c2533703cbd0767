/** A backup's name has only a VMID, which may belong to another guest by now. */
import { backupFormerGuests } from '@ryokan/api/methods/backup/backup.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useQueries } from '@tanstack/react-query';
import { localized } from '../i18n/messages.ts';
import { queryOf } from './query.ts';
import type { Volume } from './volumes.ts';

/**
 * Returns a function that names the removed guest that a backup belongs to. It returns undefined for a backup of the
 * present guest, and the bare VMID for as long as the server has not said which it is.
 */
export function useFormerGuests(
  backups: readonly Pick<Volume, 'volid'>[],
  node: string,
  vmid?: number,
): (backup: Pick<Volume, 'volid' | 'vmid'>) => { name: string; isKnown: boolean } | undefined {
  const storageOf = ({ volid }: Pick<Volume, 'volid'>) => volid.slice(0, volid.indexOf(':'));
  const storages = [...new Set(backups.map(storageOf))];
  const results = useQueries({
    queries: storages.map((storage) => ({
      ...queryOf(backupFormerGuests, { node, storage, ...(vmid === undefined ? {} : { vmid }) }),
      staleTime: 0,
      gcTime: 0,
      retry: false,
    })),
  });
  const entries = new Map(results.flatMap(({ data = [] }) => data.map((entry) => [entry.volid, entry])));
  return (backup) => {
    const entry = entries.get(backup.volid);
    if (entry) return { name: localized(textIn(entry, 'guest') ?? ''), isKnown: true };
    const isAnswered = results[storages.indexOf(storageOf(backup))]?.isSuccess;
    return isAnswered ? undefined : { name: String(backup.vmid), isKnown: false };
  };
}
