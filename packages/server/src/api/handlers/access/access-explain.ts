/** Handlers that report effective permissions and explain where they come from. */
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { accessPermissions, permissionWho, permissionWhy } from '@ryokan/api/methods/access/access.ts';
import type { Privilege } from '@ryokan/api/privileges.ts';
import { msg, withTexts } from '@ryokan/api/text.ts';
import { readUserConfig } from '../../../access/access-documents.ts';
import { requireAclPath } from '../../../access/acl-path.ts';
import { loginBlockingReason } from '../../../access/auth/account-status.ts';
import { deniedPaths, effectivePermissions } from '../../../access/capabilities.ts';
import { type ConsideredRule, considerRules, explain, subjectsOf } from '../../../access/explain.ts';
import { privilegesOnPath } from '../../../access/permissions.ts';
import { isPrivilege, splitTokenId, type UserConfigView } from '../../../access/user-config.ts';
import type { Services } from '../../../node/services.ts';
import { canModifyPath } from '../../authorize.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';

export function accessPermissionHandlers(table: HandlerTable, { store }: Services): void {
  table.on(accessPermissions, (params, call) => {
    const user = params.userid ?? call.user;
    if (!isSelf(call, user)) call.authorize('/access', ['Sys.Audit']);
    const config = readUserConfig(store);
    assertSubjectExists(config, user);
    if (params.path === undefined) {
      const all = Object.entries(effectivePermissions(config, user));
      if (params.denied) for (const path of deniedPaths(config, user)) all.push([path, new Map()]);
      return Object.fromEntries(all.map(([path, held]) => [path, bits(held)]));
    }
    const path = requireAclPath(params.path);
    return { [path]: bits(privilegesOnPath(config, user, path).propagate) };
  });
  table.on(permissionWhy, (params, call) => {
    const user = params.userid ?? call.user;
    const path = requireAclPath(params.path);
    const { privilege } = params;
    if (!isPrivilege(privilege)) throw unknownPrivilege(privilege);
    if (!isSelf(call, user)) authorizePermissionQuery(call, path);
    const config = readUserConfig(store);
    assertSubjectExists(config, user);
    const { granted, propagate, checks, needed, reason } = explain(config, user, path, privilege);
    const blockingReason = loginBlockingReason(config, user, Date.now());
    return {
      userid: user,
      path,
      privilege,
      granted: bit(granted),
      propagate: bit(propagate),
      ...withTexts({ reason, obstacle: blockingReason }),
      checks: checks.map((check) => ({
        subject: check.subject,
        granted: bit(check.granted),
        rules: check.rules.map((rule) => ({
          ...ruleFields(rule),
          'has-privilege': bit(rule.hasPrivilege),
          effect: rule.effect,
        })),
      })),
      needed: needed.map((need) => ({ ...need, roles: [...need.roles], keep: [...need.keep] })),
    };
  });
  table.on(permissionWho, (params, call) => {
    const path = requireAclPath(params.path);
    authorizePermissionQuery(call, path);
    const config = readUserConfig(store);
    return subjects(config).flatMap((userid) => {
      const privs = [...privilegesOnPath(config, userid, path).set].sort();
      if (privs.length === 0) return [];
      const [own] = subjectsOf(config, userid);
      const rules = own === userid ? considerRules(config, userid, path) : [];
      return [
        {
          userid,
          type: splitTokenId(userid) ? ('token' as const) : ('user' as const),
          enabled: bit(loginBlockingReason(config, userid, Date.now()) === undefined),
          privs: privs.join(','),
          rules: rules.filter(({ effect }) => effect === 'applies').map(ruleFields),
        },
      ];
    });
  });
}

const bit = (value: boolean): 0 | 1 => (value ? 1 : 0);

function ruleFields({ path, type, ugid, roleid, propagate, pool }: ConsideredRule) {
  return { path, type, ugid, roleid, propagate: bit(propagate), ...(pool === undefined ? {} : { pool }) };
}

/** Returns all user IDs in sorted order, each followed by that user's token IDs. */
function subjects(config: UserConfigView): string[] {
  return [...config.users]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([user, { tokens }]) => [user, ...[...tokens.keys()].sort().map((token) => `${user}!${token}`)]);
}

/** Returns whether `user` is the caller or one of the caller's tokens. */
const isSelf = (call: Call, user: string): boolean =>
  user === call.user || splitTokenId(user)?.user === call.user;

/**
 * Viewing other users' permissions requires Sys.Audit on /access, or the privilege to grant permissions on
 * this path.
 */
function authorizePermissionQuery(call: Call, path: string): void {
  if (!canModifyPath(path, call)) call.authorize('/access', ['Sys.Audit']);
}

/** Throws 'not-found' if the user or token does not exist. */
function assertSubjectExists(config: UserConfigView, id: string): void {
  const token = splitTokenId(id);
  const user = config.users.get(token?.user ?? id);
  if (!user) throw new RyokanError('not-found', msg`[access.noUser] no such user ('${id}')`);
  if (token && !user.tokens.has(token.token)) {
    throw new RyokanError(
      'not-found',
      msg`[access.noToken] no such token '${token.token}' for user '${token.user}'`,
    );
  }
}

const unknownPrivilege = (text: string) =>
  new ParameterError({
    privilege: msg`[access.invalidPrivilege] invalid format - invalid privilege '${text}'\n`,
  });

function bits(held: ReadonlyMap<Privilege, boolean>): Record<string, 0 | 1> {
  return Object.fromEntries([...held.keys()].sort().map((priv) => [priv, bit(held.get(priv) === true)]));
}
