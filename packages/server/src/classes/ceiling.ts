/**
 * Limits what a teacher can get through a class. Guests are created with her own permissions and under the quota of her
 * pool. Accounts, private networks and ports are created by the node, so they need a ceiling that allows them.
 */
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import type { classDelegate } from '@ryokan/api/methods/guests/classes.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { editAccess, readUserConfig } from '../access/access-documents.ts';
import type { Caller } from '../access/caller.ts';
import { aclNode, entriesOf, rolePrivileges } from '../access/user-config.ts';
import { requireGroup, requireUser } from '../access/users.ts';
import type { ConfigStore } from '../config-store/store.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { applyQuotaChange, readQuotas, updateQuota, withParents } from '../guests/core/quota/quotas.ts';
import { bridgeAclPath } from '../network/bridge-access.ts';
import { type ClassPlan, classPools, parentOf, readClass, type StoredClass } from './documents.ts';

export const teacherRole = 'PVETeacher';
const defaultMaxMembers = 50;

/** A privilege on the class must propagate to the pools of its members. */
const anyMemberPath = (pool: string): string => `/pool/${pool}/member`;
const holds = (caller: Caller, pool: string, privilege: 'Pool.Allocate' | 'Pool.Teach'): boolean =>
  caller.can(`/pool/${pool}`, [privilege]) && caller.can(anyMemberPath(pool), [privilege]);

export const managesPools = (caller: Caller, pool: string): boolean => holds(caller, pool, 'Pool.Allocate');
export const teaches = (caller: Caller, pool: string): boolean => holds(caller, pool, 'Pool.Teach');

const classPaths = (pool: string) => [`/pool/${pool}`, anyMemberPath(pool)];
const classPrivileges = ['Pool.Teach', 'Pool.Allocate'] as const;

export const managesClass = (caller: Caller, pool: string): boolean =>
  classPaths(pool).every((path) => caller.can(path, classPrivileges, true));

export function authorizeClass(caller: Caller, pool: string): void {
  for (const path of classPaths(pool)) caller.authorize(path, classPrivileges, true);
}

/** Whoever grants the members' role, or knows their passwords, must already have what they can do. */
export function authorizeMemberRole(store: ConfigStore, caller: Caller, pool: string, role: string): void {
  const privileges = rolePrivileges(readUserConfig(store), role);
  if (!privileges) throw new ParameterError({ role: msg`[access.noRole] role '${role}' does not exist` });
  if (caller.can(anyMemberPath(pool), ['Permissions.Modify'])) return;
  // NoAccess has no privileges, but revokes all others.
  caller.authorize(anyMemberPath(pool), role === 'NoAccess' ? ['Permissions.Modify'] : [...privileges]);
}

/** Returns the ceilings of the class's pool and of its parent. All of them apply. */
function ceilingsOf(store: ConfigStore, pool: string) {
  const quotas = readQuotas(store);
  return withParents(pool).flatMap((id) => {
    const ceiling = quotas.get(id)?.ceiling;
    return ceiling ? [{ pool: id, ...ceiling }] : [];
  });
}

const forbidden = (text: Text) => new RyokanError('forbidden', text);

/** Throws unless the caller may go from the plan `before` to that of `next`, and add that many members. */
export function authorizeGrowth(
  services: GuestServices,
  caller: Caller,
  before: ClassPlan | undefined,
  { pool, plan }: StoredClass,
  newMembers: number,
): void {
  const isTeacher = teaches(caller, pool);
  const ceilings = isTeacher ? ceilingsOf(services.store, pool) : [];
  const allows = (test: (ceiling: (typeof ceilings)[number]) => boolean | undefined) =>
    ceilings.length > 0 && ceilings.every(test);
  const { group } = plan;
  if (group !== undefined && !(isTeacher && group === before?.group)) {
    // A teacher changes the permissions of the group's users, so it is not enough that she can see them.
    const privileges = managesPools(caller, pool) ? (['Sys.Audit'] as const) : [];
    if (!allows(({ groups }) => groups?.includes(group)))
      caller.authorize(`/access/groups/${group}`, [...privileges, 'User.Modify', 'Group.Allocate'], true);
  }
  const ownPermission = {
    'own-networks': caller.can('/sdn', ['SDN.Allocate']),
    'forward-ssh': caller.can(`/nodes/${plan.node}`, ['Sys.Modify']),
  };
  for (const option of ['own-networks', 'forward-ssh'] as const) {
    const grows = plan[option] && (!before?.[option] || (ceilings.length > 0 && newMembers > 0));
    if (grows && !ownPermission[option] && !allows((ceiling) => ceiling[option]))
      throw forbidden(
        msg`[class.optionNotDelegated] the option '${option}' is not delegated to you. Ask an administrator to allow it with 'ryokan class delegate'`,
      );
  }
  const createsUsers =
    caller.can('/access/realm/pve', ['Realm.AllocateUser']) && caller.can('/access/groups', ['User.Modify']);
  if (newMembers === 0 || createsUsers) return;
  if (group === undefined && ceilings.length === 0)
    throw forbidden(
      msg`[class.noCeiling] you may not create accounts in '${pool}'. Ask an administrator to allow members with 'ryokan class delegate'`,
    );
  for (const ceiling of ceilings) {
    const total = membersBelow(services, ceiling.pool) + newMembers;
    if (total > ceiling.members)
      throw forbidden(
        msg`[class.tooManyMembers] the classes in '${ceiling.pool}' may have ${ceiling.members} members, but this would need ${total}. Remove former members, or ask an administrator to raise the limit`,
      );
  }
}

function membersBelow(services: GuestServices, parent: string): number {
  return classPools(services.store)
    .filter((pool) => withParents(pool).includes(parent))
    .reduce((sum, pool) => sum + (readClass(services, pool)?.members.length ?? 0), 0);
}

/** Stores the ceiling and the quota of a pool, and then gives the teacher her role on it. */
export async function delegatePool(
  { store, storage: storages }: GuestServices,
  { poolid, teacher, storage, bridge, ...request }: ParamsOf<typeof classDelegate>,
  author: string,
): Promise<void> {
  assertHoldsMembers(store, poolid);
  if (storage !== undefined) storages.config(storage);
  const removed = splitList(request.delete ?? '');
  const change = { ...request, delete: removed.filter((name) => name !== 'groups').join(',') };
  applyQuotaChange({}, change);
  await editAccess(store, author, ({ config }) => {
    if (teacher !== undefined) requireUser(config, teacher);
    for (const group of request.groups ?? []) requireGroup(config, group);
    const pool = config.pools.get(poolid) ?? {
      comment: '',
      vms: new Set<number>(),
      storages: new Set<string>(),
    };
    if (storage !== undefined) pool.storages.add(storage);
    if (bridge !== undefined)
      pool.networks = [...new Set([...(pool.networks ?? []), poolNetworkOf(store, bridge)])].sort();
    config.pools.set(poolid, pool);
  });
  await updateQuota(store, poolid, author, ({ ceiling, ...quota }) => ({
    ...applyQuotaChange(quota, change),
    ceiling: {
      members: request.members ?? ceiling?.members ?? defaultMaxMembers,
      groups: request.groups ?? (removed.includes('groups') ? undefined : ceiling?.groups),
      'own-networks': request['own-networks'] ?? ceiling?.['own-networks'],
      'forward-ssh': request['forward-ssh'] ?? ceiling?.['forward-ssh'],
    },
  }));
  if (teacher !== undefined)
    await editAccess(store, author, ({ config }) => {
      entriesOf(aclNode(config, `/pool/${poolid}`).users, teacher).set(teacherRole, true);
    });
}

export const poolNetworkOf = (store: ConfigStore, bridge: string): string =>
  bridgeAclPath(store, bridge).replace('/sdn/zones/', 'vnet/');

/** Throws unless the pool exists or can be created, and can contain the pools of members. */
export function assertHoldsMembers(store: ConfigStore, pool: string): void {
  if (pool.split('/').length > 2)
    throw new ParameterError({
      poolid: msg`[quota.tooDeep] a pool on the third level cannot contain other pools`,
    });
  const parent = parentOf(pool);
  if (parent !== '' && !readUserConfig(store).pools.has(parent))
    throw new ParameterError({
      poolid: msg`[access.noParentPool] parent '${parent}' of pool '${pool}' does not exist`,
    });
}
