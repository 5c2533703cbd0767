/** Reconciles the accounts, pools, quotas and roles of all members. Each shared document is written only once. */
import { randomInt } from 'node:crypto';
import { RyokanError } from '@ryokan/api/errors.ts';
import { quotaResources } from '@ryokan/api/schema/pools/quota.ts';
import { msg } from '@ryokan/api/text.ts';
import { type AccessState, editAccess, readUserConfig } from '../access/access-documents.ts';
import { hashPassword } from '../access/auth/password.ts';
import { authorizePrivilegeChange } from '../access/delegation.ts';
import { splitUserId } from '../access/realms/realm.ts';
import { aclNode, entriesOf, newUser, type UserConfig, type UserConfigView } from '../access/user-config.ts';
import { removeUserFrom } from '../access/users.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { endOf, readQuotas, withParents } from '../guests/core/quota/quotas.ts';
import { mapConcurrent } from '../util/map-concurrent.ts';
import { unusedName } from '../util/text/unused-name.ts';
import {
  type ClassPlan,
  editQuotas,
  type Member,
  type StoredClass,
  saveMember,
  savePlan,
} from './documents.ts';
import { isTemplateId } from './images.ts';
import { hasLostAccount, isCreatedAccount, presentMembers } from './ownership.ts';
import { accountTaken, takenUserIds } from './preview.ts';
import type { ClassRun } from './run.ts';

/** A former member keeps this role, which gives no access to guests. See `hasLostAccount`. */
export const baseRole = 'PVEPoolUser';

/** Without the characters that look alike on paper. */
const letters = 'abcdefghjkmnpqrstuvwxyz';
const digits = '23456789';

/** Each group starts with a letter, so that no spreadsheet takes the password for a number or a date. */
export function newPassword(): string {
  const pick = (characters: string) => characters[randomInt(characters.length)];
  const group = () => [letters, ...Array(3).fill(letters + digits)].map(pick).join('');
  return [group(), group(), group()].join('-');
}

/** Stores a record for each user. Nothing else is created yet, so that all that follows is recorded first. */
export async function recordMembers(
  { services: { store }, task }: ClassRun,
  target: StoredClass,
  users: readonly string[],
): Promise<void> {
  const { pool, plan } = target;
  const { pools, acl } = readUserConfig(store);
  const quotas = readQuotas(store);
  const ids = new Set(target.members.map(({ id }) => id));
  // An existing pool may contain the guests of a user with a similar name.
  const isTaken = (id: string) =>
    ids.has(id) ||
    pools.has(`${pool}/${id}`) ||
    quotas.has(`${pool}/${id}`) ||
    acl.has(`/pool/${pool}/${id}`);
  const names = new Map(plan.roster?.map(({ user, name }) => [user, name]));
  const added = users.map((user): Member => {
    const stem =
      splitUserId(user)
        .name.match(/[A-Za-z0-9]+/g)
        ?.join('-') ?? 'member';
    const id = unusedName(stem, isTaken);
    ids.add(id);
    const password = plan.keepsLogin && !names.has(user) ? undefined : newPassword();
    return {
      id,
      pool: `${pool}/${id}`,
      record: { user, name: names.get(user), password, roles: [], guests: [] },
    };
  });
  await mapConcurrent(added.length, 2, async (index) => {
    const member = added[index];
    if (!member) return;
    task.signal.throwIfAborted();
    task.progress(index / added.length, msg`[class.preparingAccounts] preparing the accounts`);
    const { user, password } = member.record;
    const hash = password !== undefined && names.has(user) ? await hashPassword(password) : undefined;
    await saveMember(store, member, { hash }, task.user);
  });
  target.members = [...target.members, ...added];
}

/** Returns the outermost of the pool and its parents whose end date overrides a later one of the class. */
export const poolEndingBefore = (store: ConfigStore, pool: string, end: number): string | undefined =>
  withParents(pool).find((id) => endOf(readQuotas(store), [id]) < end);

export const endsEarlier = (pool: string) =>
  msg`[class.endBeyondPool] pool '${pool}' ends before that date. An administrator can change its end date with 'pveum quota set'`;

/** A limit or an end date that was changed for one member is kept. */
export async function applyQuotas(
  { services: { store }, task }: ClassRun,
  target: StoredClass,
): Promise<void> {
  const { plan } = target;
  const { applied = { limits: {} } }: Pick<ClassPlan, 'applied'> = plan;
  const config = readUserConfig(store);
  const present = new Set(presentMembers(config, target).values());
  await editQuotas(store, task.user, (quotas) => {
    for (const member of target.members) {
      const known = quotas.get(member.pool);
      if (!known && !present.has(member)) continue;
      const limits = { ...known?.limits };
      for (const name of quotaResources)
        if (!known || limits[name] === applied.limits[name]) limits[name] = plan.limits[name];
      const end = !known || known.end === applied.end ? plan.end : known.end;
      // Otherwise the guests of a new user with the same name would be charged to this pool.
      const owner = hasLostAccount(config, member) ? undefined : member.record.user;
      quotas.set(member.pool, { ...known, limits, end, owner });
    }
  });
  const { end } = plan;
  const earlier =
    end === undefined || end === applied.end ? undefined : poolEndingBefore(store, target.pool, end);
  if (earlier !== undefined) task.warn(endsEarlier(earlier));
  if (end !== undefined && end !== applied.end && end * 1000 <= Date.now())
    task.warn(
      msg`[class.endHasPassed] The end date of the class has passed, so its members cannot start their guests.`,
    );
  await savePlan(store, target, { applied: { limits: plan.limits, end: plan.end } }, task.user);
}

/** Copies the class into the quotas, where `pveum quota list` reads it. */
export function publishInQuotas({ services: { store }, task }: ClassRun, target: StoredClass): Promise<void> {
  const { group, role, limits, images } = target.plan;
  return editQuotas(store, task.user, (quotas) => {
    const templates = images.filter(isTemplateId).map(Number);
    const plan = group === undefined ? undefined : { group, role, limits, templates };
    quotas.set(target.pool, { ...quotas.get(target.pool), plan });
    for (const { pool, record } of target.members) {
      const clones = record.guests.filter(({ image }) => isTemplateId(image));
      const quota = quotas.get(pool);
      if (quota && group !== undefined)
        quotas.set(pool, {
          ...quota,
          clones: Object.fromEntries(clones.map(({ image, vmid }) => [image, vmid])),
          clonesWithKeys: clones.filter(({ hasKeys }) => hasKeys).map(({ vmid }) => vmid),
        });
    }
  });
}

const groupComment = (pool: string): string => `Accounts of class ${pool}`;

/** The comment tells the class's group from one that was later created under the same name. */
export const ownGroupOf = ({ groups }: UserConfigView, { pool, plan }: StoredClass): string | undefined =>
  groups.get(plan.ownGroup ?? '')?.comment === groupComment(pool) ? plan.ownGroup : undefined;

/** Returns true if another class takes its members from the group. Such a group outlasts the class that created it. */
export const isGroupOfOtherClass = (store: ConfigStore, { pool }: StoredClass, group: string): boolean =>
  [...readQuotas(store)].some(([id, { plan }]) => id !== pool && plan?.group === group);

function freeGroupId({ groups, acl }: UserConfigView, pool: string): string {
  const stem = `class-${pool.replaceAll('/', '-')}`;
  const isTaken = (id: string) =>
    groups.has(id) ||
    acl.has(`/access/groups/${id}`) ||
    [...acl.values()].some((node) => node.groups.has(id));
  return unusedName(stem, isTaken);
}

/**
 * Gives the present members their account, pool and roles, and takes the roles from former members. Returns the members
 * who get nothing, because someone else has taken their login.
 */
export async function applyAccess(run: ClassRun, target: StoredClass): Promise<Member[]> {
  const { services, task } = run;
  const { store } = services;
  const current = readUserConfig(store);
  if (!current.pools.has(target.pool)) await savePlan(store, target, { ownsPool: true }, task.user);
  if (target.plan.roster?.length && !ownGroupOf(current, target))
    await savePlan(store, target, { ownGroup: freeGroupId(current, target.pool) }, task.user);
  const { plan } = target;
  const present = new Set(presentMembers(current, target).values());
  const rolesOf = (member: Member) => (present.has(member) ? [plan.role] : []);
  for (const member of target.members)
    await saveMember(
      store,
      member,
      { roles: [...new Set([...member.record.roles, ...rolesOf(member)])] },
      task.user,
    );
  const refused = await editAccess(store, task.user, (state) => {
    const { config, before } = state;
    if (!config.pools.has(target.pool)) config.pools.set(target.pool, emptyPool(plan.comment ?? ''));
    const withoutAccount = createAccounts(run, state, target, present);
    const changed = target.members.filter((member) => {
      if (withoutAccount.has(member) || hasLostAccount(before, member)) return false;
      const { pool, record } = member;
      if (!config.pools.has(pool) && !present.has(member)) return false;
      if (!config.pools.has(pool)) config.pools.set(pool, emptyPool(record.name || record.user));
      if (!present.has(member) && record.roles.length > 0) revokeGuestEntries(config, member);
      const roles = entriesOf(aclNode(config, `/pool/${pool}`).users, record.user);
      const held = [...roles.keys()].filter((role) => role !== baseRole);
      // An administrator has given this member another role.
      if (held.length > 0 && !held.some((role) => record.roles.includes(role))) return false;
      for (const role of record.roles) roles.delete(role);
      for (const role of [...rolesOf(member), baseRole]) roles.set(role, true);
      return true;
    });
    const after = { ...config };
    for (const { pool, record } of changed)
      authorizePrivilegeChange(before, after, task.user, record.user, `/pool/${pool}`);
    return [...withoutAccount];
  });
  for (const member of target.members) await saveMember(store, member, { roles: rolesOf(member) }, task.user);
  for (const { record } of refused) task.warn(accountTaken(record.user));
  return refused;
}

/** VM.Allocate lets a member grant herself a role on her guests, which would outlast her role on the pool. */
function revokeGuestEntries({ pools, acl }: UserConfig, { pool, record }: Member): void {
  for (const vmid of pools.get(pool)?.vms ?? []) acl.get(`/vms/${vmid}`)?.users.delete(record.user);
}

const emptyPool = (comment: string) => ({ comment, vms: new Set<number>(), storages: new Set<string>() });

/** Returns the members whose login is taken. */
function createAccounts(
  { services: { store } }: ClassRun,
  state: AccessState,
  target: StoredClass,
  present: ReadonlySet<Member>,
): Set<Member> {
  const { config, before, shadow, secrets } = state;
  const { pool, plan } = target;
  const refused = new Set<Member>();
  if (plan.ownGroup === undefined || (!plan.roster?.length && !config.groups.has(plan.ownGroup)))
    return refused;
  if (!plan.roster?.length && isGroupOfOtherClass(store, target, plan.ownGroup)) return refused;
  const group = config.groups.get(plan.ownGroup) ?? { comment: groupComment(pool), users: new Set<string>() };
  if (group.comment !== groupComment(pool)) {
    if (!plan.roster?.length) return refused;
    throw new RyokanError('exists', msg`[access.groupExists] group '${plan.ownGroup}' already exists`);
  }
  config.groups.set(plan.ownGroup, group);
  const taken = takenUserIds(before);
  const rows = new Map(plan.roster?.map((row) => [row.user, row]));
  for (const member of target.members) {
    const { user, hash } = member.record;
    const row = rows.get(user);
    const isCreated = isCreatedAccount(store, member);
    if (!row || !present.has(member)) {
      if (isCreated) group.users.delete(user);
    } else if (isCreated) group.users.add(user);
    else if (hash === undefined || taken.has(user)) refused.add(member);
    else {
      // An edit of user.cfg leaves the second factors and the token secrets of a deleted user behind.
      removeUserFrom(state, user, true);
      for (const token of secrets.keys()) if (token.startsWith(`${user}!`)) secrets.delete(token);
      config.users.set(user, newUser({ lastname: row.name }));
      shadow.set(splitUserId(user).name, hash);
      group.users.add(user);
    }
  }
  return refused;
}
