/** Who may check and update a guest. */
import { execPrivileges } from '@ryokan/api/methods/guests/guest-exec.ts';
import { readUserConfig } from '../access/access-documents.ts';
import type { Caller } from '../access/caller.ts';
import { guestOperators } from '../access/delegates.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { type GuestType, requireGuestOwner } from '../guests/core/guest-store.ts';

export const mayUpdate = (caller: Caller, { type, vmid }: { type: GuestType; vmid: number }): boolean =>
  caller.can(`/vms/${vmid}`, execPrivileges[type]);

/** The first check keeps an unauthorized user from learning whether the guest exists. */
export function authorizeUpdate(store: ConfigStore, caller: Caller, vmid: number): void {
  caller.authorize(`/vms/${vmid}`, ['VM.Console']);
  for (const privilege of execPrivileges[requireGuestOwner(store, vmid).type])
    caller.authorize(`/vms/${vmid}`, [privilege]);
}

/**
 * Returns true if another user can choose the guest's images. A pull with the registry logins and the network access
 * of `user` could then hand her a private image.
 */
export const hasForeignImages = (store: ConfigStore, vmid: number, user: string): boolean =>
  guestOperators(readUserConfig(store), vmid).some((other) => other !== user.split('!')[0]);
