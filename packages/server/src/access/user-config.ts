/**
 * `user.cfg` stores users, API tokens, groups, pools, custom roles and the ACL in the Proxmox VE text format.
 * Each line is one record, with colon-separated fields and comma-separated lists.
 *
 *     user:<user@realm>:<enable>:<expire>:<firstname>:<lastname>:<email>:<comment>:<keys>:
 *     token:<user@realm>!<id>:<expire>:<privsep>:<comment>:
 *     group:<id>:<users>:<comment>:
 *     pool:<id>:<comment>:<vmids>:<storages>:<networks>:
 *     role:<id>:<privileges>:
 *     acl:<propagate>:<path>:<users, @groups, tokens>:<roles>:
 *
 * Times are in seconds since the epoch, and 0 means never. Unparsable lines grant nothing but are written
 * back unchanged, so that content from a newer version survives an edit.
 */
import { editDistance } from '@ryokan/api/nearest.ts';
import { builtinRoles, type Privilege, privileges } from '@ryokan/api/privileges.ts';
import { checkFormat, splitList } from '@ryokan/api/schema/formats.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { fileLines, type LineProblem, normalizeBoolean } from '../config-store/documents/file-text.ts';
import { boundedCache } from '../util/bounded-cache.ts';
import { normalizeAclPath } from './acl-path.ts';

interface Extensible {
  /** Fields that later versions of Proxmox VE append to the line. They have no effect and are written back. */
  laterFields?: string;
}

export interface Token extends Extensible {
  expire: number;
  /**
   * If true, the token has its own permissions, limited to those of its user. If false, it has all of its
   * user's permissions.
   */
  privsep: boolean;
  comment: string;
}

export interface User extends Extensible {
  enable: boolean;
  expire: number;
  firstname: string;
  lastname: string;
  email: string;
  comment: string;
  /** Reference to second factors. `x` means that they are stored in priv/tfa.cfg. */
  keys: string;
  /** Keyed by the part of the token ID after `!`. */
  tokens: Map<string, Token>;
}

export interface Group extends Extensible {
  users: Set<string>;
  comment: string;
}

export interface Pool extends Extensible {
  comment: string;
  vms: Set<number>;
  storages: Set<string>;
  /** See pool-networks.ts. */
  networks?: readonly string[];
}

/** Maps each role to its propagate flag. */
export type RoleFlags = Map<string, boolean>;

/** The ACL entries on one path, keyed by user ID, group ID and full token ID. */
export interface AclNode {
  users: Map<string, RoleFlags>;
  groups: Map<string, RoleFlags>;
  tokens: Map<string, RoleFlags>;
}

export interface UserConfig {
  users: Map<string, User>;
  groups: Map<string, Group>;
  pools: Map<string, Pool>;
  /** Custom roles only. Use `rolePrivileges` to include the built-in roles. */
  roles: Map<string, Set<Privilege>>;
  /** Privileges of custom roles that this version does not know. They grant nothing and are written back. */
  unknownPrivileges: Map<string, Set<string>>;
  acl: Map<string, AclNode>;
  /** The `laterFields` of roles, by role ID, and of access rules, by `ruleKey`. */
  laterFields: Map<string, string>;
  /** Unparsable lines, kept verbatim. */
  unknown: string[];
  problems: LineProblem[];
}

/** Deep read-only version of a type, used for values shared through the cache. */
export type View<T> = T extends LineProblem
  ? T
  : T extends Map<infer K, infer V>
    ? ReadonlyMap<K, View<V>>
    : T extends Set<infer V>
      ? ReadonlySet<V>
      : T extends object
        ? { readonly [K in keyof T]: View<T[K]> }
        : T;

export type UserConfigView = View<UserConfig>;

export const ruleKey = (path: string, subject: string, role: string): string => `${path}:${subject}:${role}`;

export const rootUser = 'root@pam';

export function newUser(fields: Partial<User> = {}): User {
  const text = { firstname: '', lastname: '', email: '', comment: '', keys: '' };
  return { enable: true, expire: 0, ...text, tokens: new Map(), ...fields };
}

/** Returns the privileges of a built-in or custom role, or undefined if the role does not exist. */
export function rolePrivileges(config: UserConfigView, role: string): ReadonlySet<Privilege> | undefined {
  return builtin.get(role) ?? config.roles.get(role);
}

const builtin = new Map(Object.entries(builtinRoles).map(([role, privs]) => [role, new Set(privs)]));

export const isBuiltinRole = (role: string): boolean => builtin.has(role);

const knownPrivileges: ReadonlySet<string> = new Set(privileges);

export const isPrivilege = (text: string): text is Privilege => knownPrivileges.has(text);

/** Returns the ACL node for `path`, creating it if necessary. */
export function aclNode(config: UserConfig, path: string): AclNode {
  const found = config.acl.get(path);
  if (found) return found;
  const node: AclNode = { users: new Map(), groups: new Map(), tokens: new Map() };
  config.acl.set(path, node);
  return node;
}

/** Splits `user@realm!id` into user and token name. Returns undefined if the text is not a token ID. */
export function splitTokenId(text: string): { user: string; token: string } | undefined {
  const at = text.lastIndexOf('!');
  if (at < 0 || checkFormat('pve-tokenid', text) !== undefined) return undefined;
  return { user: text.slice(0, at), token: text.slice(at + 1) };
}

/**
 * Line kinds in dependency order. They are parsed in this order because a line may refer to a record further
 * down in the file.
 */
const kinds = ['user', 'token', 'role', 'group', 'pool', 'acl'] as const;

/**
 * Never throws. Invalid content grants nothing and is reported in `problems`. The result always contains
 * root@pam.
 */
export function parseUserConfig(text: string): UserConfig {
  const config: UserConfig = {
    users: new Map([[rootUser, newUser()]]),
    groups: new Map(),
    pools: new Map(),
    roles: new Map(),
    unknownPrivileges: new Map(),
    acl: new Map(),
    laterFields: new Map(),
    unknown: [],
    problems: [],
  };
  const lines = fileLines(text).flatMap((raw, index) => {
    const [kind = '', ...fields] = raw.split(':').map((field) => field.trim());
    return raw.trim() === '' ? [] : [{ raw, kind, fields, line: index + 1 }];
  });
  for (const kind of kinds) {
    for (const { raw, fields, line } of lines.filter((candidate) => candidate.kind === kind)) {
      const report: Report = (reason, isTolerated = false) =>
        config.problems.push({ line, reason, isTolerated });
      const problem = readers[kind](config, fields, report);
      if (problem === undefined) continue;
      config.unknown.push(raw);
      report(problem, problem === unknownPath);
    }
  }
  for (const { raw, kind, fields, line } of lines) {
    if (kinds.some((known) => known === kind)) continue;
    config.unknown.push(raw);
    if (kind.startsWith('#')) continue;
    const isTolerated = fields.length > 0 && isLaterKind(kind);
    config.problems.push({
      line,
      reason: msg`[config.accessUnknownLine] unknown kind of line`,
      isTolerated,
    });
  }
  return config;
}

/** Returns true if a later version may have added this kind of line, and false for a likely misspelling. */
const isLaterKind = (kind: string): boolean =>
  /^[a-z][a-z0-9_-]*$/.test(kind) && kinds.every((known) => editDistance(kind, known) > 1);

function extension(later: readonly string[]): Extensible {
  const laterFields = later.slice(0, later.findLastIndex((field) => field !== '') + 1).join(':');
  return laterFields === '' ? {} : { laterFields };
}

/** Returns a mutable deep copy, which is much cheaper than parsing the text again. */
export function copyUserConfig(config: UserConfigView): UserConfig {
  const copyOf = <V, C>(map: ReadonlyMap<string, V>, copy: (value: V) => C): Map<string, C> => {
    const result = new Map<string, C>();
    for (const [key, value] of map) result.set(key, copy(value));
    return result;
  };
  const flags = (entries: ReadonlyMap<string, View<RoleFlags>>) =>
    copyOf(entries, (roleFlags) => new Map(roleFlags));
  return {
    users: copyOf(config.users, (user) => ({
      ...user,
      tokens: copyOf(user.tokens, (token) => ({ ...token })),
    })),
    groups: copyOf(config.groups, (group) => ({ ...group, users: new Set(group.users) })),
    pools: copyOf(config.pools, ({ vms, storages, ...texts }) => ({
      ...texts,
      vms: new Set(vms),
      storages: new Set(storages),
    })),
    roles: copyOf(config.roles, (privs) => new Set(privs)),
    unknownPrivileges: copyOf(config.unknownPrivileges, (privs) => new Set(privs)),
    acl: copyOf(config.acl, ({ users, groups, tokens }) => ({
      users: flags(users),
      groups: flags(groups),
      tokens: flags(tokens),
    })),
    laterFields: new Map(config.laterFields),
    unknown: [...config.unknown],
    problems: [...config.problems],
  };
}

/** Reports a part of a line that has no effect. */
type Report = (reason: Text, isTolerated?: boolean) => void;

/** Parses the fields of one line into the config. Returns an error message if the whole line is invalid. */
type Reader = (config: UserConfig, fields: readonly string[], report: Report) => Text | undefined;

const invalidExpiry = msg`[config.accessInvalidExpiry] invalid time of expiry`;
/** Proxmox VE keeps the rules on paths of other versions, such as /sdn/vnets. */
const unknownPath = msg`[config.accessUnknownPath] this version does not know the path, so the rule has no effect`;

/** The guests of the pools that have been read so far. Searching all pools for each guest would be quadratic. */
const pooledGuests = new WeakMap<UserConfig, Set<number>>();

/** Several lines for the same role, group or pool add up, as in Proxmox VE. */
const readers: Readonly<Record<'user' | 'token' | 'role' | 'group' | 'pool' | 'acl', Reader>> = {
  user(config, [id = '', enable, expire, firstname, lastname, email, comment, keys = '', ...later], report) {
    if (checkFormat('pve-userid', id) !== undefined) return msg`[config.accessInvalidUser] invalid user id`;
    const time = readTime(expire);
    if (time === undefined) return invalidExpiry;
    const isEnabled = readFlag(enable);
    if (isEnabled === undefined)
      report(msg`[config.accessInvalidEnable] invalid enable flag; the user is disabled`);
    config.users.set(
      id,
      newUser({
        enable: isEnabled ?? false,
        expire: time,
        firstname: decode(firstname),
        lastname: decode(lastname),
        email: email ?? '',
        comment: decode(comment),
        keys,
        ...extension(later),
      }),
    );
    return undefined;
  },

  token(config, [id = '', expire, privsep, comment, ...later]) {
    const parts = splitTokenId(id);
    const user = parts && config.users.get(parts.user);
    if (!parts || !user) return msg`[config.accessTokenWithoutUser] token of no known user`;
    const time = readTime(expire);
    if (time === undefined) return invalidExpiry;
    // Only an explicit 0 disables privilege separation, so that a corrupt field cannot widen the token's
    // permissions.
    user.tokens.set(parts.token, {
      expire: time,
      privsep: privsep !== '0',
      comment: decode(comment),
      ...extension(later),
    });
    return undefined;
  },

  role(config, [id = '', privs = '', ...later], report) {
    if (checkFormat('pve-roleid', id) !== undefined || id === '')
      return msg`[config.accessInvalidRole] invalid role id`;
    if (isBuiltinRole(id)) return msg`[config.accessBuiltinRole] a built-in role cannot be defined`;
    const known = splitList(privs).filter(isPrivilege);
    const unknown = splitList(privs).filter((priv) => !isPrivilege(priv));
    // Roles from other versions of Proxmox VE have privileges such as VM.Monitor.
    if (unknown.length > 0) {
      report(
        msg`[config.accessUnknownPrivilege] role '${id}': unknown privilege ${unknown.join(', ')}`,
        true,
      );
      config.unknownPrivileges.set(id, new Set([...(config.unknownPrivileges.get(id) ?? []), ...unknown]));
    }
    config.roles.set(id, new Set([...(config.roles.get(id) ?? []), ...known]));
    const { laterFields } = extension(later);
    if (laterFields) config.laterFields.set(id, laterFields);
    return undefined;
  },

  group(config, [id = '', users = '', comment, ...later], report) {
    if (checkFormat('pve-groupid', id) !== undefined || id === '')
      return msg`[config.accessInvalidGroup] invalid group id`;
    const group = config.groups.get(id) ?? { users: new Set(), comment: '' };
    for (const user of splitList(users)) {
      if (config.users.has(user)) group.users.add(user);
      else report(msg`[config.accessUnknownMember] group '${id}': there is no user '${user}'`, true);
    }
    config.groups.set(id, { ...group, comment: decode(comment) || group.comment, ...extension(later) });
    return undefined;
  },

  pool(config, [id = '', comment, vms = '', storages = '', networks = '', ...later], report) {
    if (checkFormat('pve-poolid', id) !== undefined || id === '')
      return msg`[config.accessInvalidPool] invalid pool id`;
    const pool: Pool = config.pools.get(id) ?? { comment: '', vms: new Set(), storages: new Set() };
    const pooled = pooledGuests.get(config) ?? new Set<number>();
    pooledGuests.set(config, pooled);
    const taken = new Set<number>();
    for (const vmid of splitList(vms)) {
      if (!/^0*[1-9]\d{2,8}$/.test(vmid))
        report(msg`[config.accessInvalidVmid] pool '${id}': '${vmid}' is not a VMID`);
      else (pooled.has(Number(vmid)) && !pool.vms.has(Number(vmid)) ? taken : pool.vms).add(Number(vmid));
    }
    for (const vmid of pool.vms) pooled.add(vmid);
    if (taken.size > 0)
      report(
        msg`[config.accessGuestInTwoPools] pool '${id}': guests of another pool: ${[...taken].join(', ')}`,
      );
    for (const storage of splitList(storages)) pool.storages.add(storage);
    config.pools.set(id, {
      ...pool,
      comment: decode(comment) || pool.comment,
      ...(networks ? { networks: [...new Set([...(pool.networks ?? []), ...splitList(networks)])] } : {}),
      ...extension(later),
    });
    return undefined;
  },

  acl(config, [flag, pathText = '', subjects = '', roles = '', ...later], report) {
    const path = normalizeAclPath(pathText);
    if (path === undefined)
      return /^[\w./-]+$/.test(pathText) ? unknownPath : msg`[config.accessInvalidPath] invalid path`;
    const propagate = readFlag(flag);
    if (propagate === undefined) return msg`[config.accessInvalidPropagate] invalid propagate flag`;
    const { laterFields } = extension(later);
    for (const role of splitList(roles)) {
      // Keep the rule even if its role does not exist. Without the rule, a broader rule on a parent path
      // would apply again.
      if (rolePrivileges(config, role) === undefined)
        report(msg`[config.accessUnknownRole] access rule on ${path}: there is no role '${role}'`);
      for (const name of splitList(subjects)) {
        aclEntries(config, path, name).set(role, propagate);
        if (laterFields) config.laterFields.set(ruleKey(path, name, role), laterFields);
      }
    }
    return undefined;
  },
};

/** An empty field is false. Returns undefined for a string that is not a boolean. */
function readFlag(text = ''): boolean | undefined {
  const digits = normalizeBoolean(text);
  return /^\d*$/.test(digits) ? Number(digits) !== 0 : undefined;
}

/**
 * Returns the roles of `name` (`@group`, `user@realm` or `user@realm!token`) on a path. The subject does not
 * have to exist, because a directory sync may remove users and groups and restore them later.
 */
function aclEntries(config: UserConfig, path: string, name: string): RoleFlags {
  const node = aclNode(config, path);
  if (name.startsWith('@')) return entriesOf(node.groups, name.slice(1));
  return entriesOf(splitTokenId(name) ? node.tokens : node.users, name);
}

/** Returns the roles stored under `name`, creating an empty entry if necessary. */
export function entriesOf(entries: Map<string, RoleFlags>, name: string): RoleFlags {
  const found = entries.get(name);
  if (found) return found;
  const flags: RoleFlags = new Map();
  entries.set(name, flags);
  return flags;
}

function readTime(text: string | undefined): number | undefined {
  if (text === undefined || text === '') return 0;
  return /^\d{1,15}$/.test(text) ? Number(text) : undefined;
}

/** Decodes free text, which is stored as UTF-8 with non-ASCII characters and separators percent-encoded. */
function decode(text = ''): string {
  if (!text.includes('%')) return text;
  try {
    return decodeURIComponent(text.replace(/%(?![0-9a-fA-F]{2})/g, '%25'));
  } catch {
    // Invalid UTF-8. Return the encoded text instead of losing it.
    return text;
  }
}

/** A dry run compares the text before a change with the one after it. */
const parsedTexts = boundedCache<string, UserConfigView>(2);

/** Like `parseUserConfig`, for readers. A dry run, the checks of a commit and the requests after it share one result. */
export function viewOfUserConfig(text: string): UserConfigView {
  const config = parsedTexts.get(text) ?? parseUserConfig(text);
  parsedTexts.set(text, config);
  return config;
}
