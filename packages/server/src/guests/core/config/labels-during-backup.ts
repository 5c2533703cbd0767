/** Saves notes, tags and the display name while a backup holds the guest lock. See `despiteLabelChanges` for the backup's side. */
import { digestMismatch, RyokanError } from '@ryokan/api/errors.ts';
import type { GuestServices } from '../guest-services.ts';
import { type GuestType, readGuest, writeGuest } from '../guest-store.ts';
import type { ConfigChange } from './config-file.ts';
import { changesOnlyLabels } from './labels.ts';

const maxAttempts = 5;

/** Resolves to false, without a change, unless a backup has locked the guest and only labels change. */
export async function saveLabelsDuringBackup(
  { store, settings }: Pick<GuestServices, 'store' | 'settings'>,
  type: GuestType,
  vmid: number,
  { change, digest, author }: { change: ConfigChange; digest?: string | undefined; author: string },
): Promise<boolean> {
  if (!changesOnlyLabels(change)) return false;
  for (let attempt = 1; ; attempt++) {
    const guest = readGuest(store, type, settings.node, vmid);
    if (guest.file.properties.lock !== 'backup') return false;
    if (digest !== undefined && digest !== guest.digest) throw digestMismatch();
    const kept = Object.entries(guest.file.properties).filter(([key]) => !change.delete.includes(key));
    const properties = { ...Object.fromEntries(kept), ...change.set };
    try {
      await writeGuest(store, guest, { ...guest.file, properties }, author);
      return true;
    } catch (error) {
      if (!(error instanceof RyokanError && error.code === 'conflict') || attempt === maxAttempts)
        throw error;
    }
  }
}
