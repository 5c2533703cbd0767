/** Lists the users, tokens, groups, roles, pools and permissions that a change of user.cfg removes. */
import type { ConsequenceKind } from '@ryokan/api/dry-run/consequences.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { parseUserConfig, ruleKey, type UserConfigView } from '../../access/user-config.ts';
import type { DocumentChange, PlannedConsequence } from '../../config-store/dry-run.ts';

/** The privilege with which GET /access/acl and GET /access/users list everything. */
export const seesAccess = { path: '/access', privileges: ['Sys.Audit', 'Permissions.Modify'] } as const;

export const userName = (id: string) => msg`[consequence.user] user '${id}'`;
export const groupName = (id: string) => msg`[consequence.group] group '${id}'`;
export const poolName = (id: string) => msg`[consequence.pool] pool '${id}'`;

export function accessConsequences({ before, after }: DocumentChange): PlannedConsequence[] {
  const keyOf = ({ kind, id }: PlannedConsequence) => `${kind} ${id}`;
  const remaining = new Set([...entriesOf(parseUserConfig(after ?? ''))].map(keyOf));
  return [...entriesOf(parseUserConfig(before ?? ''))].filter((entry) => !remaining.has(keyOf(entry)));
}

/** A caller can remove only the accounts, groups, roles and pools that it manages, but their permissions are anywhere. */
function* entriesOf(config: UserConfigView): Generator<PlannedConsequence> {
  const entry = (kind: ConsequenceKind, id: string, name: AnyText) =>
    ({ action: 'delete', kind, id, name }) as const;
  for (const [id, { tokens }] of config.users) {
    yield entry('user', id, userName(id));
    for (const token of [...tokens.keys()].map((name) => `${id}!${name}`))
      yield entry('token', token, msg`[consequence.token] API token '${token}'`);
  }
  for (const id of config.groups.keys()) yield entry('group', id, groupName(id));
  for (const id of config.roles.keys()) yield entry('role', id, msg`[consequence.role] role '${id}'`);
  for (const id of config.pools.keys()) yield entry('pool', id, poolName(id));
  for (const [path, { users, groups, tokens }] of config.acl) {
    const ofGroups = [...groups].map(([id, roles]) => [`@${id}`, roles] as const);
    for (const [subject, roles] of [...users, ...tokens, ...ofGroups])
      for (const role of roles.keys()) {
        const name = msg`[consequence.permission] the role ${role} of '${subject}' on ${path}`;
        yield { ...entry('permission', ruleKey(path, subject, role), name), visibleWith: { aclPath: path } };
      }
  }
}
