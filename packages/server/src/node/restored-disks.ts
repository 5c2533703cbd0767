/**
 * Keeps a restored config from attaching the wrong disks. A migration gives each copied disk the first free name on
 * the target node, so a name in the backup may now belong to another disk of the guest, or to none.
 */
import { messageOf } from '@ryokan/api/errors.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { guestOwner, readGuest, salvageGuest, usedVmids } from '../guests/core/guest-store.ts';
import { epochOf } from '../guests/core/ha-start.ts';
import { identityOf, isSameGuest } from '../guests/core/identity.ts';
import { volumesIn } from '../guests/core/owned-volumes.ts';
import { guestDrivers } from '../guests/drivers.ts';
import type { Logger } from '../host/log.ts';

/**
 * Keeps the present config of each guest whose disks were renamed by a move since the backup. `store` has the backup,
 * and `replaced` the config from before the restore.
 */
export async function keepConfigsOfRenamedDisks(
  { store, log }: { readonly store: ConfigStore; readonly log: Logger },
  replaced: ConfigStore,
): Promise<void> {
  for (const vmid of usedVmids(store)) {
    try {
      if (await keepIfRenamed(store, replaced, vmid))
        log.info({ vmid }, 'a guest has moved with its disks since the backup and keeps its present config');
    } catch (error) {
      // One damaged guest config must not stop the restore.
      log.warn({ vmid, reason: messageOf(error) }, 'the disks of a restored guest could not be checked');
    }
  }
}

async function keepIfRenamed(store: ConfigStore, replaced: ConfigStore, vmid: number): Promise<boolean> {
  const [former, owner] = [guestOwner(store, vmid), guestOwner(replaced, vmid)];
  if (!owner || former?.type !== owner.type || epochOf(replaced, vmid) <= epochOf(store, vmid)) return false;
  const { path, file } = salvageGuest(store, former.type, former.node, vmid);
  const present = readGuest(replaced, owner.type, owner.node, vmid);
  if (!isSameGuest(identityOf(file.properties), identityOf(present.file.properties))) return false;
  const { config } = guestDrivers[owner.type];
  const volumes = volumesIn(present.file.properties, config);
  const changed = volumesIn(file.properties, config).filter(
    ({ key, volid }) => !volumes.some((other) => other.key === key && other.volid === volid),
  );
  // A guest that is back on its node has swapped names if both the key and the name of a disk are still in use.
  const isSwapped = changed.some(
    ({ key, volid }) =>
      volumes.some((other) => other.key === key) &&
      volumes.some((other) => other.volid === volid && !config.unusedKeys.includes(other.key)),
  );
  if (former.node === owner.node ? !isSwapped : changed.length === 0) return false;
  const text = replaced.get(present.path)?.text ?? '';
  await store.commit([], [{ path, text }], { author: 'restore-config' });
  return true;
}
