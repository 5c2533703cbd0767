/** Finds the users to whom a single guest or storage is entrusted. The names that they choose are not trusted by others. */
import type { Privilege } from '@ryokan/api/privileges.ts';
import { privilegesOnPath } from './permissions.ts';
import type { UserConfigView } from './user-config.ts';

/** Each of these lets a user choose the name or the content of a guest. */
const guestControl: readonly Privilege[] = [
  'VM.Allocate',
  'VM.Config.Options',
  'VM.Config.Network',
  'VM.Config.Disk',
];

const cache = new WeakMap<UserConfigView, Map<string, readonly string[]>>();

/** Omits the users who hold a privilege on all objects of the kind, because they could change any other one too. */
function delegatesOf(
  config: UserConfigView,
  branch: string,
  id: string | number,
  privileges: readonly Privilege[],
): readonly string[] {
  const path = `${branch}/${id}`;
  const known = cache.get(config) ?? new Map<string, readonly string[]>();
  cache.set(config, known);
  const holds = (user: string, on: string) => {
    const { set } = privilegesOnPath(config, user, on);
    return privileges.some((privilege) => set.has(privilege));
  };
  const key = `${path} ${privileges}`;
  const users =
    known.get(key) ?? [...config.users.keys()].filter((user) => holds(user, path) && !holds(user, branch));
  known.set(key, users);
  return users;
}

export const guestDelegates = (config: UserConfigView, vmid: number): readonly string[] =>
  delegatesOf(config, '/vms', vmid, guestControl);

/** Like `guestDelegates`, plus the users who can change files inside the guest. */
export const guestOperators = (config: UserConfigView, vmid: number): readonly string[] =>
  delegatesOf(config, '/vms', vmid, [...guestControl, 'VM.Console']);

/** Returns the users who can put images and container templates on the storage. */
export const storageDelegates = (config: UserConfigView, storage: string): readonly string[] =>
  delegatesOf(config, '/storage', storage, ['Datastore.AllocateTemplate']);
