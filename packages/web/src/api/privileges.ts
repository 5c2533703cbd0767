/** What the user may do with single objects, as far as the server says it. It decides what is offered, not what is allowed. */
import { accessPermissions } from '@ryokan/api/methods/access/access.ts';
import { useCallback } from 'react';
import { useCall } from './query.ts';
import type { Guest } from './rows.ts';
import { session } from './session.ts';

/** Privileges by path; 1 where they hold below the path too. */
export type PermissionTable = Readonly<Record<string, Readonly<Record<string, 0 | 1>>>>;

/** The nearest path that is listed decides: itself, or one above whose privileges propagate. */
export function isGranted(table: PermissionTable, path: string, privilege: string): boolean {
  const own = table[path];
  if (own) return privilege in own;
  for (let at = path; at !== '/'; ) {
    at = at.slice(0, at.lastIndexOf('/')) || '/';
    const above = table[at];
    if (above) return above[privilege] === 1;
  }
  return false;
}

export type Can = (path: string, privilege: string) => boolean;

/** Until the answer is there, everything is offered: buttons must not appear late. */
export function useCan(): Can {
  const isRoot = session()?.username === 'root@pam';
  const { data } = useCall(accessPermissions, {}, { enabled: !isRoot, staleTime: 60_000 });
  return useCallback(
    (path, privilege) => isRoot || data === undefined || isGranted(data, path, privilege),
    [isRoot, data],
  );
}

/** A guest's own path, or that of its pool. */
export const canOnGuest = (can: Can, guest: Guest, privilege: string): boolean =>
  can(`/vms/${guest.vmid}`, privilege) || (guest.pool !== undefined && can(`/pool/${guest.pool}`, privilege));
