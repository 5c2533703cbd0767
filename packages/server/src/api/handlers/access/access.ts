/**
 * Handlers under /access for login, roles and ACLs. Users, groups, realms and effective permissions are in
 * the sibling modules.
 */

import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import {
  accessCheckConsoleTicket,
  accessIndex,
  accessLogin,
  accessPassword,
  accessTicketPage,
  aclList,
  aclUpdate,
  roleCreate,
  roleDelete,
  roleList,
  roleRead,
  roleUpdate,
} from '@ryokan/api/methods/access/access.ts';
import type { Privilege } from '@ryokan/api/privileges.ts';
import { builtinRoles } from '@ryokan/api/privileges.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import { readUserConfig } from '../../../access/access-documents.ts';
import { aclEntries, changeAcl } from '../../../access/acl.ts';
import { requireAclPath } from '../../../access/acl-path.ts';
import { hasInitialPassword } from '../../../access/auth/initial-password.ts';
import { adminUser } from '../../../access/initialize.ts';
import { splitUserId } from '../../../access/realms/realm.ts';
import { changeRole, createRole, removeRole } from '../../../access/roles.ts';
import { isPrivilege, rolePrivileges, rootUser } from '../../../access/user-config.ts';
import { setPassword } from '../../../access/users.ts';
import type { Services } from '../../../node/services.ts';
import { childrenOf } from '../../directory.ts';
import type { HandlerTable } from '../../handler-table.ts';
import { confirmPassword } from '../../policy/confirm-password.ts';
import { visibleRules } from '../../policy/readable-lines.ts';
import { offerUserTokens } from '../../policy/session-tokens.ts';
import { loginReply, withTicketCookie } from '../../session-cookie.ts';

export function accessHandlers(table: HandlerTable, services: Services): void {
  loginHandlers(table, services);
  passwordHandler(table, services);
  roleHandlers(table, services);
  aclHandlers(table, services);
}

function loginHandlers(table: HandlerTable, { access, clusterLog }: Services): void {
  table.on(accessIndex, () => childrenOf(accessIndex, 'subdir'));
  table.on(accessTicketPage, () => null);
  table.on(accessLogin, async (params, call) => {
    const { username, realm, password, otp, 'tfa-challenge': challenge } = params;
    const client = { remote: call.remote, agent: call.agent ?? '', host: call.host };
    const result = await access.login({ username, realm, password, otp, challenge }, client);
    if (!result.NeedTFA) clusterLog.add(result.username, `successful auth for user '${result.username}'`);
    if (params.path === undefined || params.privs === undefined || result.NeedTFA)
      return loginReply(result, call);
    authorizePrivileges(
      access.privileges(result.username, requireAclPath(params.path)),
      params.privs,
      params.path,
    );
    return { username: result.username };
  });
  table.on(accessCheckConsoleTicket, (params) => {
    const { authid, path, port = 0 } = params;
    if (!access.checkConsoleTicket(params.vncticket, authid, path, port, true)) {
      throw new RyokanError('unauthenticated', msg`[access.invalidVncTicket] invalid PVEVNC ticket`);
    }
    authorizePrivileges(access.privileges(authid, requireAclPath(path)), params.privs, path);
    return null;
  });
}

function authorizePrivileges(held: ReadonlySet<Privilege>, wanted: string, path: string): void {
  const missing = readPrivileges(wanted).find((priv) => !held.has(priv));
  if (missing)
    throw new RyokanError(
      'forbidden',
      msg`[access.missingPrivilege] Permission check failed (${path}, ${missing})`,
    );
}

/** Parses a list of privileges. Throws ParameterError for an unknown privilege. */
function readPrivileges(text: string | undefined): Privilege[] {
  return splitList(text ?? '').map((priv) => {
    if (isPrivilege(priv)) return priv;
    throw new ParameterError({
      privs: msg`[access.invalidPrivilege] invalid format - invalid privilege '${priv}'\n`,
    });
  });
}

function passwordHandler(table: HandlerTable, { access, store, paths }: Services): void {
  table.on(accessPassword, async (params, call) => {
    const { userid, password } = params;
    if (!call.isRoot) {
      // Only root may change the password of another host account, especially that of root@pam.
      const other = call.user !== userid;
      if (other && (userid === rootUser || splitUserId(userid).realm === 'pam')) {
        throw new RyokanError('forbidden', msg`[access.rootOnly] Permission check failed (user != root@pam)`);
      }
      await confirmPassword(access, call, 'confirmation-password', params['confirmation-password']);
    }
    if (!access.userExists(userid))
      throw new RyokanError('not-found', msg`[access.noUser] no such user ('${userid}')`);
    await setPassword(store, userid, password, call.user);
    if (userid === adminUser) await hasInitialPassword(store, paths);
    const reply = offerUserTokens(store, userid);
    const { user, session, remote, agent = '' } = call;
    if (!call.wantsCookie || user !== userid || session === undefined) return reply;
    // The change has invalidated all tickets. Only the browser that made it gets a new one.
    return withTicketCookie(reply, access.renewSession(user, session, { remote, agent }).ticket);
  });
}

function roleHandlers(table: HandlerTable, { store }: Services): void {
  table.on(roleList, () => {
    const own = [...readUserConfig(store).roles].map(([id, privs]) => [id, [...privs], 0] as const);
    const builtin = Object.entries(builtinRoles).map(([id, privs]) => [id, [...privs], 1] as const);
    const all = [...builtin, ...own].sort(([a], [b]) => (a < b ? -1 : 1));
    return all.map(([roleid, privs, special]) => ({ roleid, privs: [...privs].sort().join(','), special }));
  });
  table.on(roleRead, ({ roleid }) => {
    const privs = rolePrivileges(readUserConfig(store), roleid);
    if (!privs) throw new RyokanError('not-found', msg`[access.noRole] role '${roleid}' does not exist`);
    return Object.fromEntries([...privs].map((priv) => [priv, 1 as const]));
  });
  table.on(roleCreate, async ({ roleid, privs }, call) => {
    await createRole(store, roleid, readPrivileges(privs), call.user);
    return null;
  });
  table.on(roleUpdate, async ({ roleid, privs, append = false }, call) => {
    await changeRole(store, roleid, readPrivileges(privs), append, call.user);
    return null;
  });
  table.on(roleDelete, async ({ roleid }, call) => {
    await removeRole(store, roleid, call.user);
    return null;
  });
}

function aclHandlers(table: HandlerTable, { store }: Services): void {
  table.on(aclList, (_params, call) => {
    const isVisible = visibleRules(call);
    return aclEntries(readUserConfig(store))
      .filter(({ path }) => isVisible(path))
      .map((entry) => ({ ...entry, propagate: entry.propagate ? (1 as const) : (0 as const) }));
  });
  table.on(aclUpdate, async (params, call) => {
    const change = {
      path: params.path,
      roles: splitList(params.roles),
      users: splitList(params.users ?? ''),
      groups: splitList(params.groups ?? ''),
      tokens: splitList(params.tokens ?? ''),
      propagate: params.propagate ?? true,
      remove: params.delete ?? false,
    };
    await changeAcl(store, change, call.user);
    return null;
  });
}
