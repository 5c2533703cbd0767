/**
 * Tests users, groups, roles, tokens and ACLs through the API and the CLI, including the explanations of why
 * access is granted or denied.
 *
 * @module-tag safety
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type ApiSession, logIn, tokenSession } from '../../support/node/api-session.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';

let node: TestNode;
let admin: ApiSession;
/** Session of a user whose only permissions come from the group `ops`. */
let ann: ApiSession;
const sessions: ApiSession[] = [];
const password = 'a-long-password';

beforeAll(async () => {
  node = await startNode();
  admin = await node.admin();
  for (const vmid of [100, 101]) await admin.run('POST', `${node.path}/qemu`, { vmid, memory: 32 });
  await admin.call('POST', '/access/groups', { groupid: 'ops' });
  await admin.call('POST', '/access/users', { userid: 'ann@pve', password, groups: 'ops' });
  await acl('/vms', 'PVEAuditor', { groups: 'ops' });
  ann = await logIn(node.url, 'ann@pve', password);
  sessions.push(ann);
});
afterAll(async () => {
  for (const session of sessions) session.close();
  await node?.stop();
});

const acl = (path: string, roles: string, who: Record<string, string>) =>
  admin.call('PUT', '/access/acl', { path, roles, ...who });
const status = async (session: ApiSession, path: string) => (await session.request('GET', path)).status;
const guest = (vmid: number) => `${node.path}/qemu/${vmid}/config`;

interface PermissionExplanation {
  readonly granted: 0 | 1;
  readonly reason: string;
  readonly obstacle?: string;
  readonly checks: readonly { readonly subject: string; readonly rules: readonly unknown[] }[];
  readonly needed: readonly { readonly roles: readonly string[]; readonly keep: readonly string[] }[];
}
const explain = (userid: string, path: string, privilege: string, session = admin) =>
  session.get<PermissionExplanation>('/access/permissions/why', { userid, path, privilege });

describe('permission explanations', () => {
  test('reports the deciding rule, consistent with the permissions that are enforced', async () => {
    expect(await explain('ann@pve', '/vms/100', 'VM.Audit')).toMatchObject({
      granted: 1,
      reason: "VM.Audit is granted by role PVEAuditor for group 'ops' on /vms",
      needed: [],
    });
    expect(await status(ann, guest(100))).toBe(200);
    const refused = await explain('ann@pve', '/vms/100', 'VM.PowerMgmt');
    expect(refused).toMatchObject({ granted: 0, needed: [{ subject: 'ann@pve', keep: ['PVEAuditor'] }] });
    const start = () => ann.request('POST', `${node.path}/qemu/100/status/stop`);
    expect((await start()).status).toBe(403);
    // Granting the suggested roles is enough to allow the operation.
    const [need] = refused.needed;
    await acl('/vms/100', [need?.roles[0], ...(need?.keep ?? [])].join(','), { users: 'ann@pve' });
    expect((await start()).status).not.toBe(403);
    expect(await explain('ann@pve', '/vms/100', 'VM.PowerMgmt')).toMatchObject({ granted: 1 });
    await acl('/vms/100', 'NoAccess', { users: 'ann@pve' });
    expect((await explain('ann@pve', '/vms/100', 'VM.Audit')).reason).toContain('NoAccess');
    expect(await status(ann, guest(100))).toBe(403);
    for (const role of ['NoAccess', need?.roles[0] ?? '', 'PVEAuditor']) {
      await admin.call('PUT', '/access/acl', { path: '/vms/100', roles: role, users: 'ann@pve', delete: 1 });
    }
    expect(await status(ann, guest(100))).toBe(200);
  });

  test("lets users query their own permissions, and other users' permissions only on paths they administer", async () => {
    expect((await explain('ann@pve', '/nodes', 'Sys.Audit', ann)).granted).toBe(0);
    const about = { userid: 'admin@pve', path: '/vms/100', privilege: 'VM.Audit' };
    expect((await ann.request('GET', '/access/permissions/why', about)).status).toBe(403);
    expect((await ann.request('GET', '/access/permissions/who', { path: '/vms/100' })).status).toBe(403);
    await acl('/vms/101', 'PVEVMAdmin', { users: 'ann@pve' });
    expect((await ann.request('GET', '/access/permissions/who', { path: '/vms/101' })).status).toBe(200);
    expect((await ann.request('GET', '/access/permissions/who', { path: '/vms/100' })).status).toBe(403);
    await admin.call('PUT', '/access/acl', {
      path: '/vms/101',
      roles: 'PVEVMAdmin',
      users: 'ann@pve',
      delete: 1,
    });
    const wrong = { userid: 'ann@pve', path: '/vms/100', privilege: 'VM.Nonsense' };
    expect((await admin.request('GET', '/access/permissions/why', wrong)).status).toBe(400);
    expect((await admin.request('GET', '/access/permissions/why', { ...wrong, path: '/no' })).status).toBe(
      400,
    );
  });

  test('lists every user with privileges on a path, with the rules that grant them', async () => {
    interface Row {
      readonly userid: string;
      readonly type: string;
      readonly enabled: 0 | 1;
      readonly privs: string;
      readonly rules: readonly { readonly path: string; readonly ugid: string; readonly roleid: string }[];
    }
    await admin.call('POST', '/access/users', { userid: 'off@pve', enable: 0, groups: 'ops' });
    const rows = await admin.get<Row[]>('/access/permissions/who', { path: '/vms/100' });
    expect(rows.map(({ userid, enabled }) => [userid, enabled])).toEqual([
      ['admin@pve', 1],
      ['ann@pve', 1],
      ['off@pve', 0],
      ['root@pam', 1],
    ]);
    expect(rows[1]?.rules).toMatchObject([
      { path: '/vms', type: 'group', ugid: 'ops', roleid: 'PVEAuditor' },
    ]);
    expect((await explain('off@pve', '/vms/100', 'VM.Audit')).obstacle).toBe('user is disabled');
  });

  test('pveum why prints a command that grants the missing privilege', async () => {
    const { stdout } = await node.cli('pveum', 'why', 'ann@pve', '/vms/100', 'VM.PowerMgmt');
    expect(stdout).toContain('ann@pve does not have VM.PowerMgmt on /vms/100');
    const command = /pveum acl modify .*/.exec(stdout)?.[0] ?? '';
    await node.cli(...command.trim().split(' '));
    expect((await explain('ann@pve', '/vms/100', 'VM.PowerMgmt')).granted).toBe(1);
    const permissions = await node.cli('pveum', 'user', 'permissions', 'ann@pve', '--path', '/vms/100');
    expect(permissions.stdout).toMatch(/\/vms\/100 .*Datastore\.Audit \(\*\)/);
    expect(permissions.stdout).toContain('VM.PowerMgmt (*)');
    const roles = /--roles (\S+)/.exec(command)?.[1] ?? '';
    await node.cli('pveum', 'acl', 'delete', '/vms/100', '--roles', roles, '--users', 'ann@pve');
    expect((await explain('ann@pve', '/vms/100', 'VM.PowerMgmt')).granted).toBe(0);
  });
});

describe('API tokens', () => {
  test('invalidates the old secret immediately when a token is regenerated or expires', async () => {
    const path = '/access/users/ann@pve/token/deploy';
    const first = await ann.call<{ value: string }>('POST', path, { privsep: 0, comment: 'deploys' });
    const use = (secret: string) => {
      const session = tokenSession(node.url, `ann@pve!deploy=${secret}`);
      sessions.push(session);
      return status(session, guest(100));
    };
    expect(await use(first.value)).toBe(200);
    const second = await ann.call<{ value: string; comment: string; 'full-tokenid': string }>('PUT', path, {
      regenerate: 1,
    });
    expect(second).toMatchObject({ comment: 'deploys', 'full-tokenid': 'ann@pve!deploy' });
    expect(await use(first.value)).toBe(401);
    expect(await use(second.value)).toBe(200);
    await ann.call('PUT', path, { expire: Math.floor(Date.now() / 1000) - 1 });
    expect(await use(second.value)).toBe(401);
    await ann.call('PUT', path, { delete: 'expire' });
    expect(await use(second.value)).toBe(200);
    expect(await ann.get('/access/users/ann@pve/token')).toEqual([
      { tokenid: 'deploy', comment: 'deploys', expire: 0, privsep: 0 },
    ]);
  });

  test('limits a privilege-separated token to its own ACLs and the privileges of its user', async () => {
    const path = '/access/users/ann@pve/token/narrow';
    const { value } = await ann.call<{ value: string }>('POST', path, {});
    const token = tokenSession(node.url, `ann@pve!narrow=${value}`);
    sessions.push(token);
    expect(await status(token, guest(100))).toBe(403);
    await acl('/vms/100', 'Administrator', { tokens: 'ann@pve!narrow' });
    expect(await status(token, guest(100))).toBe(200);
    expect(await status(token, guest(101))).toBe(403);
    const explanation = await explain('ann@pve!narrow', '/vms/100', 'VM.PowerMgmt', ann);
    expect(explanation.granted).toBe(0);
    expect(explanation.checks.map(({ subject }) => subject)).toEqual(['ann@pve!narrow', 'ann@pve']);
    // Unlike its user, a token cannot create or modify tokens.
    expect((await token.request('PUT', path, { privsep: 0 })).status).toBe(403);
  });

  test('rejects a token while its user is disabled and after the user is deleted', async () => {
    await admin.call('POST', '/access/users', { userid: 'cyd@pve', password, groups: 'ops' });
    const { value } = await admin.call<{ value: string }>('POST', '/access/users/cyd@pve/token/t1', {
      privsep: 0,
    });
    const token = tokenSession(node.url, `cyd@pve!t1=${value}`);
    sessions.push(token);
    expect(await status(token, guest(100))).toBe(200);
    await admin.call('PUT', '/access/users/cyd@pve', { enable: 0 });
    expect(await status(token, guest(100))).toBe(401);
    await admin.call('PUT', '/access/users/cyd@pve', { enable: 1 });
    expect(await status(token, guest(100))).toBe(200);
    await admin.call('DELETE', '/access/users/cyd@pve');
    expect(await status(token, guest(100))).toBe(401);
    const rules = await admin.get<{ ugid: string }[]>('/access/acl');
    expect(rules.some(({ ugid }) => ugid.startsWith('cyd@pve'))).toBe(false);
  });
});

describe('delegated administration', () => {
  test('lets a user admin manage users only in the assigned realm and groups', async () => {
    await admin.call('POST', '/access/groups', { groupid: 'team' });
    await admin.call('POST', '/access/users', { userid: 'lead@pve', password });
    await acl('/access/realm/pve', 'PVEUserAdmin', { users: 'lead@pve' });
    await acl('/access/groups/team', 'PVEUserAdmin', { users: 'lead@pve' });
    const lead = await logIn(node.url, 'lead@pve', password);
    sessions.push(lead);
    const createUserStatus = async (parameters: Record<string, string>) =>
      (await lead.request('POST', '/access/users', parameters)).status;
    expect(await createUserStatus({ userid: 'new@pve' })).toBe(403);
    expect(await createUserStatus({ userid: 'new@pve', groups: 'ops' })).toBe(403);
    expect(await createUserStatus({ userid: 'new@pam', groups: 'team' })).toBe(403);
    expect(await createUserStatus({ userid: 'new@pve', groups: 'team' })).toBe(200);
    const change = async (userid: string, parameters: Record<string, string | number>) =>
      (await lead.request('PUT', `/access/users/${userid}`, parameters)).status;
    expect(await change('new@pve', { comment: 'ours' })).toBe(200);
    expect(await change('new@pve', { groups: 'ops', append: 1 })).toBe(403);
    expect(await change('ann@pve', { comment: 'not ours' })).toBe(403);
    const seen = await lead.get<{ userid: string }[]>('/access/users');
    expect(seen.map(({ userid }) => userid).sort()).toEqual(['lead@pve', 'new@pve']);
    expect((await lead.request('DELETE', '/access/users/ann@pve')).status).toBe(403);
    expect((await lead.request('DELETE', '/access/users/new@pve')).status).toBe(200);
  });

  test('lets users grant only the privileges that they hold themselves', async () => {
    await admin.call('POST', '/access/users', { userid: 'owner@pve', password });
    await acl('/vms/101', 'PVEVMAdmin', { users: 'owner@pve' });
    const owner = await logIn(node.url, 'owner@pve', password);
    sessions.push(owner);
    const grantStatus = async (path: string, roles: string) =>
      (await owner.request('PUT', '/access/acl', { path, roles, users: 'ann@pve' })).status;
    expect(await grantStatus('/vms/101', 'PVEVMUser')).toBe(200);
    expect(await grantStatus('/vms/101', 'Administrator')).toBe(400);
    expect(await grantStatus('/vms/101', 'NoAccess')).toBe(400);
    expect(await grantStatus('/vms/100', 'PVEVMUser')).toBe(403);
    expect(await grantStatus('/', 'PVEVMUser')).toBe(403);
  });
});
