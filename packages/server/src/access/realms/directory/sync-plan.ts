/**
 * Computes the changes that a directory sync makes to users and groups. The code does no I/O, so a preview
 * and a real sync produce the same result.
 */

import { type AnyText, msg, type Text } from '@ryokan/api/text.ts';
import type { AccessState } from '../../access-documents.ts';
import { newUser, type User, type UserConfig } from '../../user-config.ts';
import { groupOf, type LocalGroup, sanitizeNameForLog, userIdOf } from '../../user-name.ts';
import { removeUserFrom } from '../../users.ts';
import type { DirectoryContent, DirectoryUser } from './read.ts';
import { type SyncedProperty, syncedProperties } from './settings.ts';

export interface SyncOptions {
  readonly scope: 'users' | 'groups' | 'both';
  readonly enableNew: boolean;
  /**
   * Whether to remove users and groups that are no longer in the directory (`removeEntries`) and their ACL
   * rules (`removeAcl`).
   */
  readonly removeEntries: boolean;
  readonly removeAcl: boolean;
  /** Whether to clear user properties that the directory does not provide. */
  readonly removeProperties: boolean;
  /** Names of all realms. Needed to tell that group `x-a-corp` belongs to realm a-corp, not to corp. */
  readonly realms: readonly string[];
}

export interface SyncChange {
  readonly kind: 'user' | 'group';
  readonly action: 'create' | 'update' | 'disable' | 'remove' | 'remove-acl';
  readonly id: string;
  /** Names of the changed properties, or the number of members added and removed. */
  readonly detail?: string;
}

export interface SyncResult {
  readonly changes: readonly SyncChange[];
  readonly warnings: readonly AnyText[];
}

export const noUserFound = (realm: string): Text =>
  msg`[access.syncFoundNoUser] realm '${realm}': no user was found, so nothing was changed; check base_dn, filter, user_classes and the permissions of bind_dn`;

/** Updates `state` to match the directory and returns the changes. A result without usable users changes nothing. */
export function applySync(
  state: AccessState,
  realm: string,
  content: DirectoryContent,
  options: SyncOptions,
): SyncResult {
  const sync = new Sync(state, realm, options);
  sync.readUsers(content.users);
  if (!sync.hasUsers)
    return { changes: [], warnings: [...content.warnings, ...sync.warnings, noUserFound(realm)] };
  if (options.scope !== 'groups') sync.users(content.deletedNames);
  if (options.scope !== 'users') sync.groups(content.groups);
  return { changes: sync.changes, warnings: [...content.warnings, ...sync.warnings] };
}

class Sync {
  readonly changes: SyncChange[] = [];
  readonly warnings: AnyText[] = [];
  private readonly config: UserConfig;
  /** Directory users with a valid local name, keyed by user ID. */
  private readonly found = new Map<string, DirectoryUser>();
  private readonly idByDn = new Map<string, string>();
  private readonly idByName = new Map<string, string>();

  constructor(
    private readonly state: AccessState,
    private readonly realm: string,
    private readonly options: SyncOptions,
  ) {
    this.config = state.config;
  }

  readUsers(users: readonly DirectoryUser[]): void {
    for (const user of users) {
      const named = userIdOf(user.name, this.realm);
      if ('problem' in named) {
        this.warnings.push(
          msg`[access.syncBadName] user '${sanitizeNameForLog(user.name)}' was skipped: ${named.problem}`,
        );
      } else if (this.found.has(named.id)) {
        this.warnings.push(
          msg`[access.syncDuplicate] user '${named.id}' exists twice in the directory; '${sanitizeNameForLog(user.dn)}' was skipped`,
        );
      } else {
        this.found.set(named.id, user);
        this.idByDn.set(comparableDn(user.dn), named.id);
        this.idByName.set(user.name, named.id);
      }
    }
  }

  get hasUsers(): boolean {
    return this.found.size > 0;
  }

  users(deletedNames: readonly string[]): void {
    for (const [id, { properties }] of this.found) {
      const known = this.config.users.get(id);
      if (known) this.updateUser(id, known, properties);
      else {
        const user = newUser({ enable: this.options.enableNew });
        this.setProperties(id, user, properties);
        this.config.users.set(id, user);
        this.changes.push({ kind: 'user', action: 'create', id });
      }
    }
    const vanished = this.namesOf('users').filter(
      (id) => id.endsWith(`@${this.realm}`) && !this.found.has(id),
    );
    for (const id of vanished) this.removeVanished('user', id);
    // Tokens and sessions do not ask the directory, so they would outlive the account.
    for (const id of deletedNames.map((name) => `${name}@${this.realm}`)) {
      const user = this.config.users.get(id);
      if (!user?.enable) continue;
      user.enable = false;
      this.changes.push({ kind: 'user', action: 'disable', id });
    }
  }

  private updateUser(id: string, user: User, properties: ReadonlyMap<SyncedProperty, string>): void {
    const before = { ...user };
    if (this.options.removeProperties) {
      const empty = { firstname: '', lastname: '', email: '', comment: '' };
      Object.assign(user, empty, { expire: 0 });
    }
    this.setProperties(id, user, properties);
    const differing = syncedProperties.filter((property) => user[property] !== before[property]);
    if (differing.length === 0) return;
    this.changes.push({ kind: 'user', action: 'update', id, detail: differing.join(', ') });
  }

  private setProperties(id: string, user: User, properties: ReadonlyMap<SyncedProperty, string>): void {
    for (const [property, value] of properties) {
      if (property === 'enable') user.enable = isTrue(value);
      else if (property === 'expire') user.expire = /^\d{1,11}$/.test(value) ? Number(value) : user.expire;
      else if (property === 'email' && !/^[^\s:]{1,254}$/.test(value))
        this.warnings.push(
          msg`[access.syncBadEmail] user '${id}': '${sanitizeNameForLog(value)}' was skipped because it is not an email address`,
        );
      else if (property === 'keys') user.keys = /^[0-9a-zA-Z!=]{0,4096}$/.test(value) ? value : user.keys;
      else user[property] = value.slice(0, 1024);
    }
  }

  groups(groups: DirectoryContent['groups']): void {
    const found = new Set<string>();
    for (const { name, memberDns, memberNames } of groups) {
      const group = groupOf(name, this.realm);
      if (!group) {
        this.warnings.push(
          msg`[access.syncBadGroup] group '${sanitizeNameForLog(name)}' was skipped: characters that a group name cannot have`,
        );
        continue;
      }
      const { id } = group;
      const ids = [
        ...memberDns.map((dn) => this.idByDn.get(comparableDn(dn))),
        ...memberNames.map((memberName) => this.idByName.get(memberName)),
      ];
      const members = ids.filter(
        (userId): userId is string => userId !== undefined && this.config.users.has(userId),
      );
      if (found.has(id))
        this.warnings.push(
          msg`[access.syncGroupTwice] group '${id}' exists twice in the directory; the second one was skipped`,
        );
      else this.setGroup(group, new Set(members));
      found.add(id);
    }
    const vanished = this.namesOf('groups').filter((id) => this.isOwnGroup(id) && !found.has(id));
    const removes = this.options.removeEntries || this.options.removeAcl;
    if (found.size > 0) for (const id of vanished) this.removeVanished('group', id);
    else if (removes && vanished.length > 0)
      this.warnings.push(
        msg`[access.syncFoundNoGroup] realm '${this.realm}': no group was found, so the groups were kept; check group_dn, group_filter and group_classes`,
      );
  }

  /** Returns the IDs of existing users or groups, plus IDs that appear only in ACL rules. */
  private namesOf(kind: 'users' | 'groups'): string[] {
    const withRules = [...this.config.acl.values()].flatMap((node) => [...node[kind].keys()]);
    return [...new Set([...this.config[kind].keys(), ...withRules])];
  }

  /** Removes the ACL rules of a user or group. Returns false if there were none. */
  private removeRules(kind: 'user' | 'group', id: string): boolean {
    let hadRules = false;
    for (const node of this.config.acl.values()) {
      hadRules = node[`${kind}s`].delete(id) || hadRules;
      for (const token of node.tokens.keys()) if (token.startsWith(`${id}!`)) node.tokens.delete(token);
    }
    return hadRules;
  }

  private removeVanished(kind: 'user' | 'group', id: string): void {
    const { removeEntries, removeAcl } = this.options;
    const hadRules = removeAcl && this.removeRules(kind, id);
    if (removeEntries && this.config[`${kind}s`].has(id)) {
      if (kind === 'user') removeUserFrom(this.state, id, !removeAcl);
      else this.config.groups.delete(id);
      this.changes.push({ kind, action: 'remove', id });
    } else if (hadRules) this.changes.push({ kind, action: 'remove-acl', id });
  }

  private isOwnGroup(id: string): boolean {
    const suffix = `-${this.realm}`;
    const belongsToOtherRealm = this.options.realms.some(
      (otherRealm) => otherRealm.endsWith(suffix) && id.endsWith(`-${otherRealm}`),
    );
    return id.endsWith(suffix) && !belongsToOtherRealm;
  }

  private setGroup({ id, comment }: LocalGroup, members: Set<string>): void {
    const name = comment && `${sanitizeNameForLog(comment)}: `;
    const known = this.config.groups.get(id);
    if (!known) {
      this.config.groups.set(id, { users: members, comment });
      this.changes.push({ kind: 'group', action: 'create', id, detail: `${name}+${members.size}` });
      return;
    }
    const isInRealm = (user: string) => user.endsWith(`@${this.realm}`);
    const added = [...members].filter((user) => !known.users.has(user));
    // Keep members from other realms, which were added manually.
    const removed = [...known.users].filter((user) => isInRealm(user) && !members.has(user));
    for (const user of added) known.users.add(user);
    for (const user of removed) known.users.delete(user);
    if (added.length + removed.length === 0) return;
    this.changes.push({
      kind: 'group',
      action: 'update',
      id,
      detail: `${name}+${added.length} -${removed.length}`,
    });
  }
}

/**
 * Normalizes a DN for comparison. Case and spaces around separators are insignificant for the common
 * attribute types (RFC 4517).
 */
const comparableDn = (dn: string): string =>
  dn
    .toLowerCase()
    .split(/([,=+])/)
    .map((part) => part.trim())
    .join('');

const isTrue = (value: string): boolean => !/^(0|false|no|off|)$/i.test(value.trim());
