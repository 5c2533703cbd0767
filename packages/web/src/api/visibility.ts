/** The server omits from these lists what the user may not see, so an empty list does not mean that nothing exists. */
import { type PlainKey, useT } from '../i18n/index.ts';
import { isGranted, isGrantedOnAll, usePermissionTable } from './privileges.ts';

/** For each list: its name, the ACL path of its objects, and the privileges of which each reveals an object. */
const filteredLists = {
  guests: ['unseen.guests', '/vms', 'VM.Audit'],
  jobs: ['unseen.jobs', '/vms', 'VM.Audit'],
  guestBackups: ['unseen.backups', '/vms', 'VM.Backup'],
  backups: ['unseen.backups', '/storage', 'Datastore.AllocateSpace', 'Datastore.Allocate'],
  storages: ['unseen.storages', '/storage', 'Datastore.Audit', 'Datastore.AllocateSpace'],
  files: ['unseen.files', '/storage', 'Datastore.Audit', 'Datastore.AllocateSpace'],
  volumes: ['unseen.volumes', '/storage', 'Datastore.Allocate'],
  bridges: ['unseen.bridges', '/sdn/zones/localnetwork', 'SDN.Use', 'SDN.Audit'],
  pools: ['unseen.pools', '/pool', 'Pool.Audit'],
  mappings: ['unseen.mappings', '/mapping', 'Mapping.Audit', 'Mapping.Use', 'Mapping.Modify'],
  tasks: ['unseen.tasks', '/nodes', 'Sys.Audit'],
  failedTasks: ['unseen.failedTasks', '/nodes', 'Sys.Audit'],
  events: ['unseen.events', '/nodes', 'Sys.Audit'],
  groups: ['unseen.groups', '/access/groups', 'Sys.Audit', 'User.Modify', 'Group.Allocate'],
  tokens: ['unseen.tokens', '/access/groups', 'User.Modify'],
  permissions: ['unseen.permissions', '/access', 'Sys.Audit'],
} as const satisfies Record<string, readonly [PlainKey, string, string, ...string[]]>;

export type FilteredList = keyof typeof filteredLists;

/**
 * Returns what to say about an empty list if the user may see only a part of it, otherwise undefined. `id`
 * restricts the list to one node, storage or guest.
 */
export function useUnseen(
  list: FilteredList | undefined,
  id?: string | number,
): { title: string; advice: string; text: string } | undefined {
  const t = useT();
  const table = usePermissionTable();
  if (list === undefined || table === undefined) return undefined;
  const [name, parent, ...privileges] = filteredLists[list];
  const path = id === undefined ? parent : `${parent}/${id}`;
  const seesAll =
    id === undefined
      ? isGrantedOnAll(table, path, privileges)
      : privileges.some((privilege) => isGranted(table, path, privilege));
  if (seesAll) return undefined;
  const title = t('unseen.title', { objects: t(name) });
  const advice = t('unseen.advice', { privilege: privileges[0], path });
  return { title, advice, text: t('unseen.text', { title, advice }) };
}
