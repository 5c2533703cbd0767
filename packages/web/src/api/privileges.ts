/**
 * Checks the user's privileges on individual objects, as reported by the server. These checks only control
 * what the UI offers and do not enforce access.
 */
import { accessPermissions } from '@ryokan/api/methods/access/access.ts';
import { useCallback, useEffect, useState } from 'react';
import { useCall } from './query.ts';
import type { Guest } from './rows.ts';
import { noticePrivileges, session } from './session.ts';

/** Privileges by path. A value of 1 means that the privilege propagates to child paths. */
export type PermissionTable = Readonly<Record<string, Readonly<Record<string, 0 | 1>>>>;

/**
 * Checks a privilege against the nearest listed path, which is either `path` itself or an ancestor. Only
 * propagating privileges are inherited from an ancestor.
 */
export function isGranted(table: PermissionTable, path: string, privilege: string): boolean {
  const own = table[path];
  if (own) return privilege in own;
  for (let at = path; at !== '/';) {
    at = at.slice(0, at.lastIndexOf('/')) || '/';
    const ancestor = table[at];
    if (ancestor) return ancestor[privilege] === 1;
  }
  return false;
}

/** Checks that each object below `parent` has one of the privileges. A name `?` represents a hidden object. */
export function isGrantedOnAll(
  table: PermissionTable,
  parent: string,
  privileges: readonly string[],
): boolean {
  const exceptions = Object.keys(table).filter(
    (path) => path.startsWith(`${parent}/`) || (path.endsWith('/?') && parent.startsWith(path.slice(0, -1))),
  );
  // No object is named `*`, so only a privilege that propagates applies to it.
  return [`${parent}/*`, ...exceptions].every((path) =>
    privileges.some((privilege) => isGranted(table, path, privilege)),
  );
}

/** Checks `SDN.Use` on a bridge or one of its VLANs. A node does not report the zone of a VNet, so any zone counts. */
export function mayUseBridge(
  table: PermissionTable,
  { iface, type }: { iface: string; type: string },
): boolean {
  const listed = Object.keys(table);
  const sdnZones = listed.flatMap((path) => /^\/sdn\/zones\/(?!localnetwork\b)([^/]+)/.exec(path)?.[1] ?? []);
  return (type === 'vnet' ? ['*', ...sdnZones] : ['localnetwork'])
    .map((zone) => `/sdn/zones/${zone}/${iface}`)
    .flatMap((bridge) => [bridge, ...listed.filter((path) => path.startsWith(`${bridge}/`))])
    .some((path) => isGranted(table, path, 'SDN.Use'));
}

const noticedTables = new WeakSet<object>();

const noticeTable = (table: PermissionTable) =>
  noticePrivileges(new Set(Object.values(table).flatMap(Object.keys)));

/** Returns undefined while the permissions are loading, and for root@pam, who needs none. */
export function usePermissionTable(): PermissionTable | undefined {
  const isRoot = session()?.username === 'root@pam';
  const { data } = useCall(accessPermissions, { denied: true }, { enabled: !isRoot, staleTime: 60_000 });
  useEffect(() => {
    if (!data || noticedTables.has(data)) return;
    noticedTables.add(data);
    void noticeTable(data);
  }, [data]);
  return isRoot ? undefined : data;
}

/** Returns false while the permissions are loading, for requests that must not be sent on the chance of a refusal. */
export function useIsPermissionKnown(): boolean {
  const isRoot = session()?.username === 'root@pam';
  return (
    !useCall(accessPermissions, { denied: true }, { enabled: !isRoot, staleTime: 60_000 }).isPending || isRoot
  );
}

/** Returns false until the session's summary of privileges includes those that were granted after the login. */
export function useIsSummaryCurrent(): boolean {
  const [isKnown, table] = [useIsPermissionKnown(), usePermissionTable()];
  const [compared, setCompared] = useState<PermissionTable>();
  useEffect(() => void (table && noticeTable(table).then(() => setCompared(table))), [table]);
  return isKnown && compared === table;
}

/** Returns the paths that are listed with the privilege, including those of objects that the user may not audit. */
export function usePathsWith(privilege: string): string[] {
  return Object.entries(usePermissionTable() ?? {}).flatMap(([path, held]) =>
    privilege in held ? path : [],
  );
}

/** Checks for one of the privileges on any path. Like `useCan`, it is true until the permissions have loaded. */
export function useCanAnywhere(...privileges: readonly string[]): boolean {
  return isHeldAnywhere(usePermissionTable(), privileges);
}

export const isHeldAnywhere = (table: PermissionTable | undefined, privileges: readonly string[]): boolean =>
  !table || Object.values(table).some((held) => privileges.some((privilege) => privilege in held));

/** The privilege to allocate guests, storages or pools also allows granting permissions on them. */
export const useMayGrant = () =>
  useCanAnywhere('Permissions.Modify', 'VM.Allocate', 'Datastore.Allocate', 'Pool.Allocate');

export type Can = (path: string, privilege: string) => boolean;

/**
 * Returns a privilege check. It grants everything until the permissions have loaded, so that buttons do not
 * appear late.
 */
export function useCan(): Can {
  const data = usePermissionTable();
  return useCallback((path, privilege) => data === undefined || isGranted(data, path, privilege), [data]);
}

/** Checks a privilege on the guest or on its pool. */
export const canOnGuest = (can: Can, guest: Pick<Guest, 'vmid' | 'pool'>, privilege: string): boolean =>
  can(`/vms/${guest.vmid}`, privilege) || (guest.pool !== undefined && can(`/pool/${guest.pool}`, privilege));
