/**
 * Keeps a restored config from attaching the wrong disks. A migration gives each copied disk the first free name on
 * the target node, so a name in the backup may now belong to another disk of the guest, or to none. A disk that was
 * moved to another storage or format leaves an outdated source behind, or none. A new guest with the VMID of a
 * destroyed one gets the same disk names.
 */
import { extname } from 'node:path';
import { messageOf } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { guestDocumentPaths } from '../../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import type { ConfigRules } from '../../guests/core/driver.ts';
import {
  guestOwner,
  readGuest,
  remoteMigrationPath,
  salvageGuest,
  usedVmids,
} from '../../guests/core/guest-store.ts';
import { epochOf } from '../../guests/core/ha-start.ts';
import { identityOf, isSameGuest } from '../../guests/core/identity.ts';
import { attachedVolumesIn, volumesIn } from '../../guests/core/owned-volumes.ts';
import { guestDrivers } from '../../guests/drivers.ts';
import type { Logger } from '../../host/log.ts';
import { areDifferentGuests } from '../../replication/jobs.ts';

/**
 * Keeps the present config of each guest whose disks were renamed by a migration or moved since the backup,, that has
 * reused a VMID, or that has left for another cluster. `store` has the backup, and `replaced` the config from before
 * the restore.
 */
export async function keepConfigsOfRenamedDisks(
  { store, log }: { readonly store: ConfigStore; readonly log: Logger },
  replaced: ConfigStore,
  running: ReadonlySet<number>,
  vmids: Iterable<number> = usedVmids(store),
): Promise<void> {
  for (const vmid of vmids) {
    try {
      if (await keepIfReused(store, replaced, vmid))
        log.warn(
          { vmid },
          'a VMID belongs to another guest since the backup, which keeps its present config',
        );
      else if (await keepIfEmigrated(store, replaced, vmid))
        log.warn({ vmid }, 'a guest was migrated to another cluster since the backup, so it stays locked');
      else if (await keepIfRenamed(store, replaced, vmid, running.has(vmid)))
        log.info(
          { vmid },
          'the disks of a guest have moved since the backup, so it keeps its present config',
        );
    } catch (error) {
      // One damaged guest config must not stop the restore.
      log.warn({ vmid, reason: messageOf(error) }, 'the disks of a restored guest could not be checked');
    }
  }
}

/** Under the config of the destroyed guest, the new one would look disposable, and a destroy would remove its disks. */
async function keepIfReused(store: ConfigStore, replaced: ConfigStore, vmid: number): Promise<boolean> {
  const [former, owner] = [guestOwner(store, vmid), guestOwner(replaced, vmid)];
  if (!former || !owner) return false;
  const { path, file } = salvageGuest(store, former.type, former.node, vmid);
  const present = readGuest(replaced, owner.type, owner.node, vmid);
  const isOther = areDifferentGuests(
    identityOf(file.properties).uid,
    identityOf(present.file.properties).uid,
  );
  if (!(isOther || former.type !== owner.type) || present.revision <= (store.get(path)?.revision ?? 0))
    return false;
  const paths = new Set([path, ...guestDocumentPaths(owner.node, vmid)]);
  const writes = [...paths].map((kept) => ({ path: kept, text: replaced.get(kept)?.text ?? null }));
  await store.commit([], writes, { author: 'restore-config' });
  return true;
}

/** The lock of the original is all that keeps a guest from running in both clusters. */
async function keepIfEmigrated(store: ConfigStore, replaced: ConfigStore, vmid: number): Promise<boolean> {
  const [former, owner] = [guestOwner(store, vmid), guestOwner(replaced, vmid)];
  const marker = replaced.get(remoteMigrationPath(vmid));
  if (!marker || !owner || former?.type !== owner.type) return false;
  const { path } = salvageGuest(store, former.type, former.node, vmid);
  const present = readGuest(replaced, owner.type, owner.node, vmid);
  if (present.file.properties.lock !== 'migrate' || present.revision <= (store.get(path)?.revision ?? 0))
    return false;
  const writes = [
    { path, text: replaced.get(present.path)?.text ?? '' },
    { path: marker.path, text: marker.text },
  ];
  await store.commit([], writes, { author: 'restore-config' });
  return true;
}

async function keepIfRenamed(
  store: ConfigStore,
  replaced: ConfigStore,
  vmid: number,
  isRunning: boolean,
): Promise<boolean> {
  const [former, owner] = [guestOwner(store, vmid), guestOwner(replaced, vmid)];
  if (!owner || former?.type !== owner.type) return false;
  const { path, file } = salvageGuest(store, former.type, former.node, vmid);
  const present = readGuest(replaced, owner.type, owner.node, vmid);
  const [before, now] = [file.properties, present.file.properties];
  if (!isSameGuest(identityOf(before), identityOf(now))) return false;
  const { config } = guestDrivers[owner.type];
  // The replaced config is older than the backup if this node had been out of touch with the cluster.
  const isMoved =
    present.revision > (store.get(path)?.revision ?? 0) && hasMovedDisk(config, before, now, isRunning);
  const isRenamed =
    epochOf(replaced, vmid) > epochOf(store, vmid) &&
    hasRenamedDisk(config, before, now, former.node === owner.node);
  if (!isMoved && !isRenamed) return false;
  const text = replaced.get(present.path)?.text ?? '';
  await store.commit([], [{ path, text }], { author: 'restore-config' });
  return true;
}

function hasRenamedDisk(
  rules: ConfigRules,
  before: ConfigProperties,
  now: ConfigProperties,
  isOnSameNode: boolean,
): boolean {
  const volumes = volumesIn(now, rules);
  const changed = volumesIn(before, rules).filter(
    ({ key, volid }) => !volumes.some((other) => other.key === key && other.volid === volid),
  );
  if (!isOnSameNode) return changed.length > 0;
  // A guest that is back on its node has swapped names if both the key and the name of a disk are still in use.
  return changed.some(
    ({ key, volid }) =>
      volumes.some((other) => other.key === key) &&
      volumes.some((other) => other.volid === volid && !rules.unusedKeys.includes(other.key)),
  );
}

/**
 * A move always changes the storage or the format of a disk. For a running guest, any other volume counts, because a live
 * migration would open the volume in the config and continue on its data.
 */
function hasMovedDisk(
  rules: ConfigRules,
  before: ConfigProperties,
  now: ConfigProperties,
  isRunning: boolean,
): boolean {
  const placeOf = (volid: string) =>
    isRunning ? volid : `${parseVolumeId(volid).storage} ${extname(volid)}`;
  const disks = attachedVolumesIn(now, rules);
  return attachedVolumesIn(before, rules).some(({ key, volid }) =>
    disks.some((other) => other.key === key && placeOf(other.volid) !== placeOf(volid)),
  );
}
