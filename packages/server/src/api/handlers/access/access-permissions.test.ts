import * as methods from '@ryokan/api/methods/access/access.ts';
import { describe, expect, it } from 'vitest';
import { access, ann, call, grant, root, store, useAccessApi } from './testing/access-testbed.ts';

useAccessApi();

describe('/access/acl', () => {
  it('adds, lists and removes ACL entries', async () => {
    await grant('vms/100/', 'PVEVMUser,PVEVMAdmin', { users: 'ann@pve', propagate: 0 });
    const entry = { path: '/vms/100', type: 'user', ugid: 'ann@pve', propagate: 0 };
    expect(await root(methods.aclList)).toEqual([
      { ...entry, roleid: 'PVEVMAdmin' },
      { ...entry, roleid: 'PVEVMUser' },
    ]);
    await grant('/vms/100', 'PVEVMUser', { users: 'ann@pve', delete: 1 });
    expect(await root(methods.aclList)).toEqual([{ ...entry, roleid: 'PVEVMAdmin' }]);
    await grant('/vms/100', 'PVEVMAdmin', { users: 'ann@pve', delete: 1 });
    expect(await root(methods.aclList)).toEqual([]);
    expect(store.get('user.cfg')?.text).not.toContain('acl:');
  });

  it("lets a guest's owner grant only the privileges that the owner has", async () => {
    await root(methods.userCreate, { userid: 'bob@pve' });
    await root(methods.roleCreate, { roleid: 'Owner', privs: 'VM.Allocate,VM.Audit,VM.PowerMgmt' });
    await root(methods.roleCreate, { roleid: 'Starter', privs: 'VM.PowerMgmt' });
    await grant('/vms/100', 'Owner', { users: 'ann@pve', propagate: 0 });
    const give = (path: string, roles: string, propagate = 0, remove = 0) =>
      ann(methods.aclUpdate, { path, roles, users: 'bob@pve', propagate, delete: remove });
    await give('/vms/100', 'Starter');
    const refusal = (text: string) => ({
      code: 'parameter',
      errors: { roles: expect.stringContaining(text) },
    });
    await expect(give('/vms/100', 'PVEVMUser')).rejects.toMatchObject(refusal("you lack 'VM."));
    await expect(give('/vms/100', 'NoAccess')).rejects.toMatchObject(
      refusal("you lack 'Permissions.Modify'"),
    );
    await expect(give('/vms/100', 'Starter', 1)).rejects.toMatchObject(refusal('does not propagate'));
    await expect(give('/vms/101', 'Starter')).rejects.toThrow(
      'Permission check failed (/vms/101, Permissions.Modify|VM.Allocate)',
    );
    await expect(give('/', 'Starter')).rejects.toThrow('Permission check failed (/, Permissions.Modify)');
    await grant('/vms/100', 'PVEVMUser', { users: 'bob@pve', propagate: 0 });
    await expect(give('/vms/100', 'PVEVMUser', 0, 1)).rejects.toMatchObject(refusal("you lack 'VM."));
    await give('/vms/100', 'Starter', 0, 1);
    const shown = (await ann(methods.aclList)) as { ugid: string; path: string }[];
    expect(new Set(shown.map(({ path }) => path))).toEqual(new Set(['/vms/100']));
    await grant('/storage', 'PVEAuditor');
    expect(await ann(methods.aclList)).toEqual(shown);
    expect(await call('bob@pve', methods.aclList)).toEqual([]);
  });
});

describe('/access/roles', () => {
  it('lists built-in roles and creates, updates and deletes custom roles', async () => {
    await root(methods.roleCreate, { roleid: 'Starter', privs: 'VM.PowerMgmt VM.Audit' });
    const roles = (await ann(methods.roleList)) as { roleid: string }[];
    expect(roles).toHaveLength(19);
    expect(roles).toContainEqual({ roleid: 'Starter', privs: 'VM.Audit,VM.PowerMgmt', special: 0 });
    expect(roles).toContainEqual({ roleid: 'NoAccess', privs: '', special: 1 });
    expect(await ann(methods.roleRead, { roleid: 'PVESysAdmin' })).toEqual({
      'Sys.Audit': 1,
      'Sys.Console': 1,
      'Sys.Syslog': 1,
    });
    await root(methods.roleUpdate, { roleid: 'Starter', privs: 'VM.Console', append: 1 });
    expect(await ann(methods.roleRead, { roleid: 'Starter' })).toEqual({
      'VM.Audit': 1,
      'VM.PowerMgmt': 1,
      'VM.Console': 1,
    });
    await grant('/vms', 'Starter');
    expect(access.privileges('ann@pve', '/vms/100').size).toBe(3);
    await root(methods.roleUpdate, { roleid: 'Starter', privs: 'VM.Audit' });
    expect(access.privileges('ann@pve', '/vms/100').size).toBe(1);
    await root(methods.roleDelete, { roleid: 'Starter' });
    expect(access.privileges('ann@pve', '/vms/100').size).toBe(0);
    expect(await root(methods.aclList)).toEqual([]);
  });
});

describe('/access/permissions', () => {
  it('returns the effective privileges with their propagate flags', async () => {
    await grant('/vms', 'PVETemplateUser');
    await grant('/vms/100', 'PVETemplateUser', { users: 'ann@pve', propagate: 0 });
    expect(await ann(methods.accessPermissions)).toEqual({
      '/vms': { 'VM.Audit': 1, 'VM.Clone': 1 },
      '/vms/100': { 'VM.Audit': 0, 'VM.Clone': 0 },
    });
    expect(await ann(methods.accessPermissions, { path: '/vms/200' })).toEqual({
      '/vms/200': { 'VM.Audit': 1, 'VM.Clone': 1 },
    });
    expect(await ann(methods.accessPermissions, { path: '/' })).toEqual({ '/': {} });
  });

  it('reports on request that objects are excluded from a wider permission, without naming them', async () => {
    await grant('/vms', 'PVETemplateUser');
    const inherited = await ann(methods.accessPermissions, { denied: 1 });
    await grant('/vms/100', 'NoAccess');
    expect(await ann(methods.accessPermissions)).toEqual(inherited);
    expect(await ann(methods.accessPermissions, { denied: 1 })).toEqual({
      '/vms': { 'VM.Audit': 1, 'VM.Clone': 1 },
      '/vms/?': {},
    });
  });

  it("requires Sys.Audit to query other users, but not the caller's own tokens", async () => {
    await ann(methods.tokenCreate, { userid: 'ann@pve', tokenid: 'ci', privsep: 0 });
    await grant('/vms', 'PVETemplateUser');
    const all = await ann(methods.accessPermissions);
    expect(await ann(methods.accessPermissions, { userid: 'ann@pve!ci' })).toEqual(all);
    expect(await call('ann@pve!ci', methods.accessPermissions)).toEqual(all);
    await expect(ann(methods.accessPermissions, { userid: 'root@pam' })).rejects.toThrow(
      'Permission check failed (/access, Sys.Audit)',
    );
    await expect(call('ann@pve!ci', methods.accessPermissions, { userid: 'ann@pve' })).rejects.toThrow(
      '/access',
    );
    await expect(root(methods.accessPermissions, { userid: 'gone@pve' })).rejects.toThrow(
      "no such user ('gone@pve')",
    );
    await expect(root(methods.accessPermissions, { userid: 'ann@pve!gone' })).rejects.toThrow(
      'no such token',
    );
  });
});
