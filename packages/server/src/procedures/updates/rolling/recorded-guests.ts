/** Recognizes the guests of an update. It can be resumed days later, when a VMID may belong to another guest. */
import type { ConfigStore } from '../../../config-store/store.ts';
import { guestOwner, guestPath } from '../../../guests/core/guest-store.ts';
import { currentIdentity, type GuestIdentity, isSameGuest } from '../../../guests/core/identity.ts';
import type { GuestMove, RecordedMove } from './record.ts';

/** The config is missing for a moment while an editor replaces it. */
function identityIfKnown(store: ConfigStore, vmid: number): GuestIdentity | undefined {
  const owner = guestOwner(store, vmid);
  return owner && store.get(guestPath(owner.type, owner.node, vmid)) && currentIdentity(store, vmid);
}

export const withIdentity = (store: ConfigStore, move: GuestMove): RecordedMove => ({
  ...move,
  identity: identityIfKnown(store, move.vmid),
});

/** Returns whether another guest has taken the VMID of the recorded one. */
export function isReplaced(store: ConfigStore, { vmid, type, identity }: RecordedMove): boolean {
  if ((guestOwner(store, vmid)?.type ?? type) !== type) return true;
  const current = identityIfKnown(store, vmid);
  return identity !== undefined && current !== undefined && !isSameGuest(identity, current);
}
