/**
 * Tests that a caller cannot manage a user, group or role if the caller could not grant all of its
 * permissions.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Method } from '@ryokan/api/method.ts';
import * as methods from '@ryokan/api/methods/access/access.ts';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { userCfg } from '../../../access/access-documents.ts';
import { ensureTicketKeys } from '../../../access/auth/keys.ts';
import { changePool } from '../../../access/pools.ts';
import { dataPaths } from '../../../host/paths.ts';
import { type AccessApi, accessApi } from './testing/access-api.fixture.ts';

/**
 * Test users:
 * - clerk has PVEUserAdmin on /access.
 * - lead has PVEUserAdmin on specific groups only.
 * - boss is an administrator through a group.
 * - joe is an ordinary VM user.
 */
const users = `user:clerk@pve:1:0::::::
user:lead@pve:1:0::::::
user:boss@pve:1:0::::::
user:joe@pve:1:0::::::
user:tim@pve:1:0::::::
user:sue@pve:1:0::::::
user:owner@pve:1:0::::::
user:realms@pve:1:0::::::
user:roles@pve:1:0::::::
token:boss@pve!t1:0:1::
token:joe@pve!t1:0:1::
token:tim@pve!t1:0:1::
group:admins:boss@pve::
group:users:joe@pve::
group:team:tim@pve,sue@pve::
group:denied:tim@pve::
pool:p1::100::
role:Empty::
role:Helper:VM.Audit:
acl:1:/:@admins:Administrator:
acl:1:/access:clerk@pve:PVEUserAdmin:
acl:1:/access/groups/team,/access/realm/pve:lead@pve:PVEUserAdmin:
acl:1:/access/groups/team:lead@pve:PVEUserAdmin:
acl:1:/access/groups/admins:lead@pve:PVEUserAdmin:
acl:1:/access/realm/pve:lead@pve:PVEUserAdmin:
acl:1:/access/realm:realms@pve:PVEAdmin,Realms:
role:Realms:Realm.Allocate:
role:Roles:Sys.Modify:
acl:1:/access:roles@pve:Roles:
acl:1:/vms/100:@users:PVEVMUser:
acl:1:/vms/100:@team:PVEVMUser:
acl:1:/vms/200:sue@pve:PVEVMUser:
acl:1:/vms/300:joe@pve:Helper:
acl:0:/vms/300:owner@pve:PVEVMAdmin:
acl:1:/pool/p1:owner@pve:PVEVMAdmin,PVEPoolAdmin:
acl:1:/:gone@pve:Administrator:
`;

let folder: string;
let api: AccessApi;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'ryokan-delegation-'));
  await ensureTicketKeys(dataPaths(folder));
});
afterAll(() => rmSync(folder, { recursive: true }));
beforeEach(async () => {
  api = accessApi(folder);
  await api.store.commit([], [{ path: userCfg, text: users }]);
});
afterEach(() => api.access.close());

/**
 * Returns the error message if the call is refused for lack of permissions. Returns undefined if it succeeds
 * or fails for another reason.
 */
async function refusal(
  user: string,
  method: Method,
  raw: Record<string, unknown>,
): Promise<string | undefined> {
  try {
    await api.call(user, method, raw);
    return undefined;
  } catch (error) {
    if (error instanceof Error && 'code' in error)
      return error.code === 'forbidden' ? error.message : undefined;
    throw error;
  }
}

/** Sample parameters that let a call pass validation and reach the permission check. */
const samples: Readonly<Record<string, unknown>> = { tokenid: 't1', id: 'x', type: 'recovery', comment: 'x' };
const mutating = Object.values(methods).filter(({ verb }) => verb !== 'GET');
/**
 * Returns every mutating method that requires the given parameter, so that new methods are covered
 * automatically.
 */
const methodsRequiring = (name: string) =>
  mutating.filter(({ params }) => (params.required ?? []).includes(name));
const sampleOf = (method: Method): Record<string, unknown> =>
  Object.fromEntries(Object.entries(samples).filter(([name]) => name in method.params.properties));

describe('a user administrator', () => {
  // These methods first require the caller's password. They are covered by the password and two-factor tests.
  const byPassword = new Set(['access.password', 'access.tfaAdd', 'access.tfaUpdate', 'access.tfaDelete']);
  const methodsOfUsers = methodsRequiring('userid').filter(
    ({ id }) => !byPassword.has(id) && id !== 'access.userCreate',
  );

  it.each(methodsOfUsers.map((method) => [method.id, method] as const))(
    'can call %s only on unprivileged users',
    async (_, method) => {
      const on = (userid: string) => refusal('clerk@pve', method, { ...sampleOf(method), userid });
      for (const userid of ['boss@pve', 'root@pam', 'owner@pve'])
        expect(await on(userid), userid).toContain('cannot grant yourself');
      expect(await on('joe@pve')).toBeUndefined();
    },
  );

  it.each(methodsRequiring('groupid').map((method) => [method.id, method] as const))(
    'can call %s only on unprivileged groups',
    async (_, method) => {
      const on = (groupid: string) => refusal('clerk@pve', method, { ...sampleOf(method), groupid });
      if (method.id !== 'access.groupCreate') expect(await on('admins')).toContain('cannot grant yourself');
      expect(await on(method.id === 'access.groupCreate' ? 'new' : 'users')).toBeUndefined();
    },
  );

  it('cannot add an existing or new user to a more privileged group', async () => {
    const join = (user: string, userid: string, groups: string) =>
      refusal(user, methods.userUpdate, { userid, groups, append: 1 });
    expect(await join('clerk@pve', 'clerk@pve', 'admins')).toContain("group 'admins'");
    expect(await join('clerk@pve', 'joe@pve', 'team,admins')).toContain("group 'admins'");
    expect(await join('clerk@pve', 'joe@pve', 'team')).toBeUndefined();
    expect(await refusal('clerk@pve', methods.userCreate, { userid: 'new@pve', groups: 'admins' })).toContain(
      "group 'admins'",
    );
    expect(
      await refusal('clerk@pve', methods.userCreate, { userid: 'new@pve', groups: 'users' }),
    ).toBeUndefined();
  });

  it('cannot create a user who would inherit extra privileges from leftover ACL entries', async () => {
    expect(await refusal('clerk@pve', methods.userCreate, { userid: 'gone@pve' })).toContain(
      "user 'gone@pve'",
    );
  });

  it('who is limited to one group cannot manage members that have permissions from elsewhere', async () => {
    const token = (userid: string) => refusal('lead@pve', methods.tokenCreate, { userid, tokenid: 'new' });
    expect(await token('tim@pve')).toBeUndefined();
    expect(await token('sue@pve')).toContain("user 'sue@pve'");
    expect(await token('boss@pve')).toContain("user 'boss@pve'");
  });
});

describe("changes that affect other users' permissions", () => {
  it('adding privileges to a role requires holding them on every path where the role is assigned', async () => {
    const change = (privs: string) => refusal('roles@pve', methods.roleUpdate, { roleid: 'Helper', privs });
    expect(await change('VM.Audit,VM.Console')).toContain('grants VM.Console');
    expect(await change('VM.Audit')).toBeUndefined();
    expect(
      await refusal('roles@pve', methods.roleUpdate, { roleid: 'Empty', privs: 'VM.Console' }),
    ).toBeUndefined();
  });

  it("an ACL entry cannot be used to revoke an administrator's privileges", async () => {
    const give = (users: string) =>
      refusal('owner@pve', methods.aclUpdate, { path: '/vms/300', roles: 'Helper', users, propagate: 0 });
    expect(await give('boss@pve')).toContain('revokes Permissions.Modify');
    expect(await give('tim@pve')).toBeUndefined();
  });

  it('adding a guest to a pool requires permissions on that guest', async () => {
    const put = (vmid: number) =>
      changePool(
        api.store,
        'p1',
        { vms: [vmid], storages: [], remove: false, allowMove: false },
        'owner@pve',
        () => {},
      );
    await expect(put(400)).rejects.toThrow('this change grants');
    await put(300);
  });

  it('editing a realm requires the permissions of all its users', async () => {
    const change = (values: object) =>
      refusal('realms@pve', methods.accessRealmUpdate, { realm: 'pve', ...values });
    expect(await change({ tfa: 'type=oath' })).toContain('cannot grant yourself');
    expect(await change({ comment: 'ours' })).toBeUndefined();
    const add = (realm: string) =>
      refusal('realms@pve', methods.accessRealmCreate, {
        realm,
        type: 'ldap',
        server1: 'ldap.example',
        base_dn: 'dc=a',
        user_attr: 'uid',
      });
    expect(await add('corp')).toBeUndefined();
  });
});
