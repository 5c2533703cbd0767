/** Who may check and update a guest. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { execPrivileges } from '@ryokan/api/methods/guests/guest-exec.ts';
import type { Privilege } from '@ryokan/api/privileges.ts';
import { readUserConfig } from '../access/access-documents.ts';
import type { Caller } from '../access/caller.ts';
import { guestOperators } from '../access/delegates.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { readGuest, requireGuestOwner } from '../guests/core/guest-store.ts';
import { hasImageOutsideCatalog } from '../launch/lxc/image-check.ts';
import type { SnapshotGuest } from '../snapshot-jobs/jobs.ts';

type Guest = Pick<SnapshotGuest, 'type' | 'vmid' | 'node' | 'file'>;

function requiredPrivileges({ type, vmid, node, file }: Guest): [path: string, Privilege][] {
  const required = execPrivileges[type].map((privilege): [string, Privilege] => [`/vms/${vmid}`, privilege]);
  if (hasImageOutsideCatalog(file.properties)) required.push([`/nodes/${node}`, 'Sys.AccessNetwork']);
  return required;
}

export const mayUpdate = (caller: Caller, guest: Guest): boolean =>
  requiredPrivileges(guest).every(([path, privilege]) => caller.can(path, [privilege]));

/** The first check keeps an unauthorized user from learning whether the guest exists. */
export function authorizeUpdate(store: ConfigStore, caller: Caller, vmid: number): void {
  caller.authorize(`/vms/${vmid}`, ['VM.Console']);
  const { type, node } = requireGuestOwner(store, vmid);
  const { file } = readGuest(store, type, node, vmid);
  for (const [path, privilege] of requiredPrivileges({ type, vmid, node, file }))
    caller.authorize(path, [privilege]);
}

/** A refusal describes the user and not the guest, so it is never stored in the state that all users see. */
export const isRefusal = (error: unknown): boolean =>
  error instanceof RyokanError && error.code === 'forbidden';

/**
 * Returns true if another user can choose the guest's images. A pull with the registry logins and the network access
 * of `user` could then hand her a private image.
 */
export const hasForeignImages = (store: ConfigStore, vmid: number, user: string): boolean =>
  guestOperators(readUserConfig(store), vmid).some((other) => other !== user.split('!')[0]);
