/** Decides on which guests a second site may report. A report locks and pauses guests, so it must not reach any other. */
import { once } from 'node:events';
import { backupState, storedTimes } from '../backup/core/guest-state.ts';
import { readBackupIdentity } from '../backup/keep/backup-identity.ts';
import type { ConfigStore } from '../config-store/store.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { reportOf, requirePartner, vmidsByUid } from './documents.ts';
import { listSharedBackups } from './shared-backups.ts';

/** The second site waits only a few seconds for the response to its report. */
const searchTimeoutMs = 6000;

/** Returns the uids of the guests that have a backup on a storage. `vmids` are the ones to look for first. */
export type BackupSearch = (storage: string, vmids: readonly number[]) => Promise<readonly string[]>;

/**
 * Returns those of `uids` that exist here and were shared with the site: by a failback, or by a backup on a shared storage.
 * A guest that was accepted once stays so, because the site keeps its standby when the backups are pruned.
 */
export async function sharedGuests(
  store: ConfigStore,
  site: string,
  uids: readonly string[],
  search: BackupSearch,
): Promise<Set<string>> {
  const { failback, storages } = requirePartner(store, site);
  if (failback) return new Set(uids.filter((uid) => failback.includes(uid)));
  const [byUid, accepted] = [vmidsByUid(store), new Set(reportOf(store, site).shared)];
  const present = [...new Set(uids)].filter((uid) => byUid.has(uid));
  const wasBackedUp = (uid: string) =>
    storedTimes(backupState(store, byUid.get(uid) ?? 0)).some(([storage]) => storages.includes(storage));
  const shared = new Set(present.filter((uid) => accepted.has(uid) || wasBackedUp(uid)));
  // A guest that was restored after a fire has backups, but no record of them.
  for (const storage of storages) {
    const open = present.filter((uid) => !shared.has(uid));
    if (open.length === 0) break;
    const vmids = open.flatMap((uid) => byUid.get(uid) ?? []);
    for (const uid of await search(storage, vmids)) if (open.includes(uid)) shared.add(uid);
  }
  return shared;
}

/** Reads the newest backup of each VMID. A read that times out is retried with the next report. */
export const backupSearch =
  (services: Pick<GuestServices, 'store' | 'paths' | 'storage'>): BackupSearch =>
  async (storage, vmids) => {
    const signal = AbortSignal.timeout(searchTimeoutMs);
    const uids: string[] = [];
    const read = async () => {
      const names = (await listSharedBackups(services, storage)).map(({ backup }) => backup).sort();
      const groups = [...Map.groupBy(names, (name) => Number(name.split('/')[1]))];
      groups.sort(([a], [b]) => Number(vmids.includes(b)) - Number(vmids.includes(a)));
      for (const [, backups] of groups) {
        signal.throwIfAborted();
        const volid = `${storage}:backup/${backups.at(-1)}`;
        const identity = await readBackupIdentity(services.storage, volid, signal).catch(() => undefined);
        if (identity?.uid !== undefined) uids.push(identity.uid);
      }
    };
    await Promise.race([read().catch(() => {}), once(signal, 'abort')]);
    return uids;
  };
