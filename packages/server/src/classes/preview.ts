/** Checks a roster file against a class and the existing accounts. */

import type { RosterOptions } from '@ryokan/api/schema/pools/roster.ts';
import { msg } from '@ryokan/api/text.ts';
import { readUserConfig } from '../access/access-documents.ts';
import type { UserConfigView } from '../access/user-config.ts';
import type { ConfigStore } from '../config-store/store.ts';
import type { StoredClass } from './documents.ts';
import { isCreatedAccount, plannedUsers } from './ownership.ts';
import { hashedLogin } from './roster/member.ts';
import { parseRoster, type RosterProblem } from './roster/parse-roster.ts';

/** Includes the names that only the ACL still has, because a new account would inherit those entries. */
export function takenUserIds({ users, acl }: UserConfigView): Set<string> {
  const subjects = [...acl.values()].flatMap((node) => [...node.users, ...node.tokens]);
  const named = subjects.flatMap(([subject, roles]) => (roles.size > 0 ? subject.replace(/!.*/, '') : []));
  return new Set([...users.keys(), ...named]);
}

export const accountTaken = (user: string) =>
  msg`[class.accountTaken] The account '${user}' already exists outside this class. Change the login, or set a login prefix`;

export async function previewRoster(
  store: ConfigStore,
  stored: StoredClass | undefined,
  file: RosterOptions & { readonly roster: string },
  prefix = stored?.plan['login-prefix'] ?? '',
) {
  const roster = await parseRoster(Buffer.from(file.roster, 'base64'), file);
  const config = readUserConfig(store);
  const taken = takenUserIds(config);
  const own = new Set(
    stored?.members.filter((member) => isCreatedAccount(store, member)).map(({ record }) => record.user),
  );
  const rows = roster.members.map((member) => {
    // A stored member with a letter such as ß in her name can have a hashed login. She keeps her account.
    const hashed = `${prefix}${hashedLogin(member.name)}@pve`;
    const user = member.loginSource === 'name' && own.has(hashed) ? hashed : `${prefix}${member.login}@pve`;
    return { ...member, user, isNew: !own.has(user) };
  });
  const problemOf = ({ user, isNew, realm = 'pve' }: (typeof rows)[number]) =>
    realm !== 'pve'
      ? msg`[class.otherRealm] A roster creates accounts only in the realm 'pve', not in '${realm}'. Use a group for existing users`
      : isNew && taken.has(user) && accountTaken(user);
  const errors: RosterProblem[] = [...roster.errors];
  for (const member of rows) {
    const { row } = member;
    const problem = problemOf(member);
    if (problem) errors.push({ row, message: msg`[class.inRow] Row ${String(row)}: ${problem}` });
  }
  const listed = new Set(rows.map(({ user }) => user));
  return {
    ...roster,
    members: rows.filter((row) => !problemOf(row)),
    leaving:
      stored && rows.length > 0 ? plannedUsers(config, stored.plan).filter((user) => !listed.has(user)) : [],
    errors: errors.sort((a, b) => (a.row ?? 0) - (b.row ?? 0)),
  };
}
