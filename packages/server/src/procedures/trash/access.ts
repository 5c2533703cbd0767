/**
 * Decides who may see, restore and delete an entry: those who could have made it. Permissions on its former VMID do
 * not count, because another guest may have that VMID now.
 */
import type { TrashKind } from '@ryokan/api/methods/storage/trash.ts';
import type { Privilege } from '@ryokan/api/privileges.ts';
import { readUserConfig } from '../../access/access-documents.ts';
import type { Caller } from '../../access/caller.ts';
import { privilegesOnPath } from '../../access/permissions.ts';
import { copyUserConfig } from '../../access/user-config.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { guestOwner } from '../../guests/core/guest-store.ts';
import { currentIdentity, isSameGuest, vmidWithUid } from '../../guests/core/identity.ts';
import type { TrashEntry } from '../../storage/trash/entries.ts';
import { storageOf } from '../../storage/trash/trash.ts';
import { applyAccess } from './links.ts';

/** Any one of them is enough. */
const privilegesOf: Readonly<Record<TrashKind, readonly Privilege[]>> = {
  guest: ['VM.Allocate'],
  disk: ['VM.Config.Disk'],
  restore: ['VM.Allocate', 'VM.Backup'],
  rollback: ['VM.Snapshot', 'VM.Snapshot.Rollback'],
};

/** Returns the VMID that the entry's guest has now, or undefined if the guest does not exist. */
export function presentVmid(store: ConfigStore, { guest }: TrashEntry): number | undefined {
  if (!guest) return undefined;
  const { vmid, uid, fingerprint, type } = guest;
  const identity = currentIdentity(store, vmid);
  if (identity && isSameGuest(identity, { uid, fingerprint }) && guestOwner(store, vmid)?.type === type)
    return vmid;
  return uid === undefined ? undefined : vmidWithUid(store, uid);
}

/** Returns the entries that the caller may use. */
export function entriesFor(store: ConfigStore, caller: Caller, entries: readonly TrashEntry[]): TrashEntry[] {
  if (caller.isRoot) return [...entries];
  // Each removed guest gets its pool and permissions back in a copy of the config, under a VMID that no guest can have.
  const config = copyUserConfig(readUserConfig(store));
  const standIn = (index: number) => 1_000_000_000 + index;
  for (const [index, { links }] of entries.entries()) if (links) applyAccess(config, links, standIn(index));
  return entries.filter((entry, index) => {
    if (entry.kind === 'guest')
      return privilegesOnPath(config, caller.user, `/vms/${standIn(index)}`).set.has('VM.Allocate');
    const managesStorages = entry.volumes.every((volume) =>
      caller.can(`/storage/${storageOf(volume)}`, ['Datastore.Allocate']),
    );
    if (entry.kind === 'disk' && managesStorages) return true;
    const vmid = presentVmid(store, entry);
    if (vmid === undefined)
      return caller.canEverywhere(privilegesOf[entry.kind], true) && entry.guest !== undefined;
    return caller.can(`/vms/${vmid}`, privilegesOf[entry.kind], true);
  });
}
