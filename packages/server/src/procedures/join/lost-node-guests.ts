/** The guests of lost nodes that a node can recover from shared storages after a forced leave. */
import { msg, type Text } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner, salvageGuest, usedVmids } from '../../guests/core/guest-store.ts';
import { guestDrivers } from '../../guests/drivers.ts';
import { isShared } from '../../storage/core/config/storage-config.ts';

/** Returns the guests of other nodes that have disks, all of which are on shared storages. */
export function guestsOnSharedStorage({ store, settings, storage }: GuestServices): number[] {
  const isOnShared = ({ volid }: { readonly volid: string }) =>
    storage.configs().some((config) => volid.startsWith(`${config.storage}:`) && isShared(config));
  return [...usedVmids(store)].filter((vmid) => {
    const owner = guestOwner(store, vmid);
    if (!owner || owner.node === settings.node) return false;
    try {
      const { properties } = salvageGuest(store, owner.type, owner.node, vmid).file;
      const disks = guestDrivers[owner.type].config.disksOf(properties);
      return disks.length > 0 && disks.every(isOnShared);
    } catch {
      // The disks of an unreadable config are unknown, so it is kept.
      return true;
    }
  });
}

/** Tells the user how to recover each of these guests that is still in the config. */
export const keptGuestNotices = ({ store }: GuestServices, vmids: readonly number[]): Text[] =>
  vmids.flatMap((vmid) => {
    const node = guestOwner(store, vmid)?.node;
    if (node === undefined) return [];
    return msg`[cluster.recoverSharedAfterLeave] The configuration of guest ${vmid} stays on this node. To recover the guest from shared storage, make sure that all other nodes are powered off, then run 'pvecm recover-guests ${node} --powered-off 1'`;
  });
