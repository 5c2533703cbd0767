/**
 * Evaluates the permission rule of an API method. This runs before parameter validation, so parameters are
 * untrusted. A rule denies access if a parameter that it needs is missing or malformed.
 */

import { showValue } from '@ryokan/api/check-value.ts';
import { forbidden, ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import type { Permission } from '@ryokan/api/method.ts';
import type { Privilege } from '@ryokan/api/privileges.ts';
import { checkFormat, splitList } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import type { UserDirectory } from '../access/access-control.ts';
import { normalizeAclPath } from '../access/acl-path.ts';
import { siteOfUser } from '../sites/partners.ts';
import type { Call } from './handler-table.ts';

type Params = Readonly<Record<string, unknown>>;

/** The subset of `Call` that permission rules need. */
export type Caller = Pick<Call, 'user' | 'isRoot' | 'can' | 'authorize'>;

/**
 * Checks that the caller satisfies the rule. Throws RyokanError 'forbidden' with the message that clients
 * expect if not, and 'not-found' if the target user does not exist. Throws ParameterError if a parameter that
 * the rule needs is missing or is not a valid path segment.
 */
export function authorize(
  permission: Permission,
  params: Params,
  caller: Caller,
  users: UserDirectory,
): void {
  if (caller.isRoot) return;
  if ('user' in permission) authorizeUserKind(permission.user, caller);
  else if ('perm' in permission) authorizePrivileges(permission, params, caller);
  else if ('modifyPath' in permission)
    authorizePermissionChange(fillPath(permission.modifyPath, params), caller);
  else if ('self' in permission) authorizeSelf(userParam(permission.self, params), caller, users);
  else if ('realmOf' in permission) {
    const user = userParam(permission.realmOf, params);
    caller.authorize(`/access/realm/${user.slice(user.lastIndexOf('@') + 1)}`, permission.privs);
  } else if ('userGroup' in permission) authorizeUserGroup(permission, params, caller, users);
  else if ('and' in permission) for (const part of permission.and) authorize(part, params, caller, users);
  else authorizeAny(permission.or, params, caller, users);
}

export function isAuthorized(...args: Parameters<typeof authorize>): boolean {
  try {
    authorize(...args);
    return true;
  } catch (error) {
    if (!(error instanceof RyokanError)) throw error;
    return false;
  }
}

function authorizeUserKind(kind: Extract<Permission, { user: string }>['user'], { user }: Caller): void {
  if (kind === 'site') siteOfUser(user);
  if (kind === 'root')
    throw new RyokanError('forbidden', msg`[access.rootOnly] Permission check failed (user != root@pam)`);
}

type Perm = Extract<Permission, { readonly perm: string }>;

function authorizePrivileges(rule: Perm, params: Params, caller: Caller): void {
  if (rule.ifParam !== undefined && isMissing(params[rule.ifParam])) throw refused();
  const path = fillPath(rule.perm, params);
  if (rule.any) {
    if (!caller.can(path, rule.privs, true)) throw forbidden(path, rule.privs);
    return;
  }
  // The error names only the first missing privilege, not every privilege that the method requires.
  for (const priv of rule.privs) if (!caller.can(path, [priv])) throw forbidden(path, [priv]);
}

/** Under these path prefixes, the allocate privilege also allows granting permissions. */
const allocatePrivileges: readonly (readonly [start: string, priv: Privilege])[] = [
  ['/storage/', 'Datastore.Allocate'],
  ['/vms/', 'VM.Allocate'],
  ['/pool/', 'Pool.Allocate'],
];

/** Returns whether the caller may grant permissions on this path. */
export function canModifyPath(path: string, caller: Pick<Caller, 'can'>): boolean {
  return caller.can(path, modifyPrivileges(path), true);
}

function modifyPrivileges(path: string): Privilege[] {
  const own = allocatePrivileges.filter(([start]) => path.startsWith(start)).map(([, priv]) => priv);
  return ['Permissions.Modify', ...own];
}

/** Throws unless the caller may grant permissions on this path. */
export function authorizePermissionChange(path: string, caller: Pick<Caller, 'can'>): void {
  if (!canModifyPath(path, caller)) throw forbidden(path, modifyPrivileges(path));
}

/**
 * Throws unless the caller is `user`. An API token does not count as the user who owns it, so a token cannot
 * act on that user's account.
 */
function authorizeSelf(user: string, caller: Caller, users: UserDirectory): void {
  assertUserExists(user, users);
  if (caller.user !== user) throw refused();
}

type UserGroup = Extract<Permission, { readonly userGroup: string }>;

/**
 * Privileges on `/access/groups` apply to all users. A caller with privileges on specific groups may only
 * manage the members of those groups and may only add users to those groups.
 */
function authorizeUserGroup(rule: UserGroup, params: Params, caller: Caller, users: UserDirectory): void {
  const user = userParam(rule.userGroup, params);
  const isNew = rule.groups === 'create';
  if (!isNew) assertUserExists(user, users);
  if (caller.can('/access/groups', rule.privs, true)) return;
  const manages = (group: string) => caller.can(`/access/groups/${group}`, rule.privs, true);
  if (rule.groups !== undefined) {
    const wanted = groupsParam(params);
    if (isNew && wanted.length === 0) throw forbidden('/access/groups', rule.privs);
    for (const group of wanted) {
      if (!manages(group)) throw forbidden(`/access/groups/${group}`, rule.privs);
    }
  }
  if (!isNew && !users.groupsOf(user).some(manages)) throw forbidden('/access/groups', rule.privs);
}

function groupsParam(params: Params): string[] {
  const value = params.groups;
  const groups = Array.isArray(value) ? value.map(String) : typeof value === 'string' ? splitList(value) : [];
  for (const group of groups) {
    if (checkFormat('pve-groupid', group) !== undefined)
      throw new ParameterError({ groups: msg`[access.invalidGroup] invalid group '${group}'` });
  }
  return groups;
}

/**
 * Succeeds if at least one rule is satisfied. A rule that cannot be evaluated (missing parameter) counts as
 * not satisfied.
 */
function authorizeAny(
  parts: readonly Permission[],
  params: Params,
  caller: Caller,
  users: UserDirectory,
): void {
  for (const part of parts) {
    try {
      return authorize(part, params, caller, users);
    } catch (error) {
      if (!(error instanceof RyokanError)) throw error;
      // If the target user does not exist, no other rule can succeed either, so report that error to the
      // caller.
      if (error.code === 'not-found') throw error;
    }
  }
  throw refused();
}

const refused = (): RyokanError =>
  new RyokanError('forbidden', msg`[access.permissionCheckFailed] Permission check failed`);

function assertUserExists(user: string, users: UserDirectory): void {
  if (!users.userExists(user))
    throw new RyokanError('not-found', msg`[access.noUser] no such user ('${user}')`);
}

function userParam(name: string, params: Params): string {
  const value = params[name];
  if (isMissing(value)) throw missing(name);
  if (typeof value === 'string' && checkFormat('pve-userid', value) === undefined) return value;
  throw new ParameterError({
    [name]: msg`[access.invalidUserName] invalid format - value does not look like a valid user name\n`,
  });
}

/** Substitutes parameters into a path template. Throws unless the result is a valid ACL path. */
function fillPath(template: string, params: Params): string {
  const filled = template.replace(/\{([^}]+)\}/g, (_, name: string) => {
    const value = params[name];
    // An empty value would resolve to the parent path, where the caller might have permissions.
    if (isMissing(value)) throw missing(name);
    if (typeof value !== 'string' && typeof value !== 'number') {
      throw new ParameterError({
        [name]: msg`[parameter.notText] type check ('string') failed - got '${showValue(value)}'`,
      });
    }
    return String(value);
  });
  const path = normalizeAclPath(filled);
  if (path !== undefined) return path;
  const name = /\{([^}]+)\}/.exec(template)?.[1] ?? 'path';
  throw new ParameterError({
    [name]: msg`[access.notAclPath] '${filled}' is not a path that permissions can be set on`,
  });
}

const isMissing = (value: unknown): boolean => value === undefined || value === null || value === '';

const missing = (name: string): ParameterError =>
  new ParameterError({ [name]: msg`[parameter.missing] property is missing and it is not optional` });
