/** Lists the users, tokens, groups, roles, pools and permissions that a change of user.cfg removes. */
import type { ConsequenceKind } from '@ryokan/api/dry-run/consequences.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { ruleKey, type UserConfigView, viewOfUserConfig } from '../../access/user-config.ts';
import type { DocumentChange, PlannedConsequence } from '../../config-store/dry-run.ts';

/** The privilege with which GET /access/acl and GET /access/users list everything. */
export const seesAccess = { path: '/access', privileges: ['Sys.Audit', 'Permissions.Modify'] } as const;

export const userName = (id: string) => msg`[consequence.user] user '${id}'`;
export const groupName = (id: string) => msg`[consequence.group] group '${id}'`;
export const poolName = (id: string) => msg`[consequence.pool] pool '${id}'`;

export const accessConsequences = ({ before, after }: DocumentChange): PlannedConsequence[] => [
  ...removedEntries(viewOfUserConfig(before ?? ''), viewOfUserConfig(after ?? '')),
];

const missingKeys = (before: ReadonlyMap<string, unknown>, after: ReadonlyMap<string, unknown> | undefined) =>
  before.keys().filter((key) => !after?.has(key));

/** A caller can remove only the accounts, groups, roles and pools that it manages, but their permissions are anywhere. */
function* removedEntries(before: UserConfigView, after: UserConfigView): Generator<PlannedConsequence> {
  const entry = (kind: ConsequenceKind, id: string, name: AnyText) =>
    ({ action: 'delete', kind, id, name }) as const;
  for (const [id, { tokens }] of before.users) {
    if (!after.users.has(id)) yield entry('user', id, userName(id));
    for (const token of missingKeys(tokens, after.users.get(id)?.tokens).map((name) => `${id}!${name}`))
      yield entry('token', token, msg`[consequence.token] API token '${token}'`);
  }
  for (const id of missingKeys(before.groups, after.groups)) yield entry('group', id, groupName(id));
  for (const id of missingKeys(before.roles, after.roles))
    yield entry('role', id, msg`[consequence.role] role '${id}'`);
  for (const id of missingKeys(before.pools, after.pools)) yield entry('pool', id, poolName(id));
  for (const [path, rules] of before.acl)
    for (const kind of ['users', 'tokens', 'groups'] as const)
      for (const [id, roles] of rules[kind])
        for (const role of missingKeys(roles, after.acl.get(path)?.[kind].get(id))) {
          const subject = kind === 'groups' ? `@${id}` : id;
          const name = msg`[consequence.permission] the role ${role} of '${subject}' on ${path}`;
          yield {
            ...entry('permission', ruleKey(path, subject, role), name),
            visibleWith: { aclPath: path },
          };
        }
}
