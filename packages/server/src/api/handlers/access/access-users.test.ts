import type { Method } from '@ryokan/api/method.ts';
import * as methods from '@ryokan/api/methods/access/access.ts';
import { describe, expect, it } from 'vitest';
import { access, ann, call, grant, root, store, useAccessApi } from './testing/access-testbed.ts';

useAccessApi();

describe('/access/users', () => {
  it('returns users and groups in the format that clients expect', async () => {
    await root(methods.groupCreate, { groupid: 'ops', comment: 'operators' });
    await root(methods.groupCreate, { groupid: 'dev' });
    await root(methods.userUpdate, {
      userid: 'ann@pve',
      groups: 'ops,dev',
      email: 'ann@example.com',
      expire: 7,
    });
    await root(methods.tokenCreate, { userid: 'ann@pve', tokenid: 'ci', comment: 'builds' });
    const short = { userid: 'ann@pve', enable: 1, expire: 7, comment: 'first', email: 'ann@example.com' };
    expect(await root(methods.userList)).toContainEqual({ ...short, 'realm-type': 'pve' });
    expect(await root(methods.userList, { full: 1 })).toContainEqual({
      ...short,
      'realm-type': 'pve',
      groups: 'dev,ops',
      tokens: [{ tokenid: 'ci', comment: 'builds', expire: 7, privsep: 1 }],
    });
    const { userid: _, ...detail } = short;
    expect(await root(methods.userRead, { userid: 'ann@pve' })).toEqual({
      ...detail,
      groups: ['dev', 'ops'],
      tokens: { ci: { comment: 'builds', expire: 7, privsep: 1 } },
    });
    expect(await root(methods.groupList)).toContainEqual({
      groupid: 'ops',
      comment: 'operators',
      users: 'ann@pve',
    });
    expect(await root(methods.groupRead, { groupid: 'ops' })).toEqual({
      comment: 'operators',
      members: ['ann@pve'],
    });
  });

  it('lists only the users and groups that the caller may see', async () => {
    const names = async (user: string) =>
      ((await call(user, methods.userList)) as { userid: string }[]).map(({ userid }) => userid);
    await root(methods.groupCreate, { groupid: 'dev' });
    await root(methods.userCreate, { userid: 'bob@pve', groups: 'dev' });
    expect(await names('ann@pve')).toEqual(['ann@pve']);
    await grant('/access/groups/dev', 'PVEUserAdmin');
    expect(await names('ann@pve')).toEqual(['ann@pve', 'bob@pve']);
    expect(await ann(methods.groupList)).toHaveLength(1);
    expect(await call('bob@pve', methods.groupList)).toEqual([]);
    await grant('/access', 'PVEAuditor');
    expect(await names('ann@pve')).toEqual(['root@pam', 'ann@pve', 'bob@pve']);
  });

  it('filters users by their enabled state', async () => {
    await root(methods.userUpdate, { userid: 'ann@pve', enable: 0 });
    expect(await root(methods.userList, { enabled: 0 })).toHaveLength(1);
    expect(await root(methods.userList, { enabled: 1 })).toHaveLength(1);
  });

  it("appends to or replaces a user's groups", async () => {
    for (const groupid of ['g1', 'g2', 'g3']) await root(methods.groupCreate, { groupid });
    const groups = async () =>
      ((await root(methods.userRead, { userid: 'ann@pve' })) as { groups: string[] }).groups;
    await root(methods.userUpdate, { userid: 'ann@pve', groups: 'g1,g2' });
    await root(methods.userUpdate, { userid: 'ann@pve', groups: 'g3', append: 1 });
    expect(await groups()).toEqual(['g1', 'g2', 'g3']);
    await root(methods.userUpdate, { userid: 'ann@pve', groups: 'g2' });
    expect(await groups()).toEqual(['g2']);
    await root(methods.userUpdate, { userid: 'ann@pve', comment: 'x' });
    expect(await groups()).toEqual(['g2']);
    await root(methods.userUpdate, { userid: 'ann@pve', groups: '' });
    expect(await groups()).toEqual([]);
  });

  it.each<[string, Method, Record<string, unknown>, string]>([
    ['a user twice', methods.userCreate, { userid: 'ann@pve' }, "user 'ann@pve' already exists"],
    ['an unknown realm', methods.userCreate, { userid: 'x@ldap' }, "domain 'ldap' does not exist"],
    ['an unknown group', methods.userCreate, { userid: 'x@pve', groups: 'g' }, "group 'g' does not exist"],
    ['changing nobody', methods.userUpdate, { userid: 'x@pve' }, "no such user ('x@pve')"],
    ['removing nobody', methods.userDelete, { userid: 'x@pve' }, "no such user ('x@pve')"],
    ['reading nobody', methods.userRead, { userid: 'x@pve' }, "no such user ('x@pve')"],
    ['removing root', methods.userDelete, { userid: 'root@pam' }, "user 'root@pam' cannot be removed"],
    ['disabling root', methods.userUpdate, { userid: 'root@pam', enable: 0 }, 'cannot be disabled'],
    ['a group twice', methods.groupCreate, { groupid: 'dup' }, "group 'dup' already exists"],
    ['reading no group', methods.groupRead, { groupid: 'g' }, "group 'g' does not exist"],
    ['changing no group', methods.groupUpdate, { groupid: 'g' }, "group 'g' does not exist"],
    [
      'removing no group',
      methods.groupDelete,
      { groupid: 'g' },
      "delete group failed: group 'g' does not exist",
    ],
    ['tokens of nobody', methods.tokenList, { userid: 'x@pve' }, "no such user ('x@pve')"],
    [
      'no token',
      methods.tokenRead,
      { userid: 'ann@pve', tokenid: 'ci' },
      "no such token 'ci' for user 'ann@pve'",
    ],
    ['removing no token', methods.tokenDelete, { userid: 'ann@pve', tokenid: 'ci' }, "no such token 'ci'"],
    ['changing no token', methods.tokenUpdate, { userid: 'ann@pve', tokenid: 'ci' }, "no such token 'ci'"],
    ['no role', methods.roleRead, { roleid: 'r' }, "role 'r' does not exist"],
    ['changing no role', methods.roleUpdate, { roleid: 'r' }, "role 'r' does not exist"],
    ['a built-in role again', methods.roleCreate, { roleid: 'NoAccess' }, "role 'NoAccess' already exists"],
    [
      'changing a built-in role',
      methods.roleUpdate,
      { roleid: 'PVEAdmin', privs: 'VM.Audit' },
      'is built in',
    ],
    ['removing a built-in role', methods.roleDelete, { roleid: 'PVEAdmin' }, 'is built in'],
    ['a role with a kept name', methods.roleCreate, { roleid: 'pveMine' }, 'start with PVE'],
    [
      'a rule for no role',
      methods.aclUpdate,
      { path: '/', roles: 'r', users: 'ann@pve' },
      "role 'r' does not exist",
    ],
    [
      'a rule for nobody',
      methods.aclUpdate,
      { path: '/', roles: 'PVEAdmin', users: 'x@pve' },
      "user 'x@pve' does not",
    ],
    [
      'a rule for no group',
      methods.aclUpdate,
      { path: '/', roles: 'PVEAdmin', groups: 'g' },
      "group 'g' does not",
    ],
    [
      'a rule for no token',
      methods.aclUpdate,
      { path: '/', roles: 'PVEAdmin', tokens: 'ann@pve!ci' },
      'no such token',
    ],
    ['no realm', methods.accessRealm, { realm: 'ldap' }, "domain 'ldap' does not exist"],
    ['changing no realm', methods.accessRealmUpdate, { realm: 'ldap' }, "domain 'ldap' does not exist"],
  ])('fails and leaves the config unchanged for: %s', async (_, method, raw, text) => {
    await root(methods.groupCreate, { groupid: 'dup' });
    const before = store.list('').map((doc) => doc.text);
    await expect(root(method, raw)).rejects.toThrow(text);
    expect(store.list('').map((doc) => doc.text)).toEqual(before);
  });

  it.each<[string, Method, Record<string, unknown>, string, string]>([
    [
      'a path that is none',
      methods.aclUpdate,
      { path: '/etc', roles: 'PVEAdmin', users: 'ann@pve' },
      'path',
      '/etc',
    ],
    ['a rule for no one', methods.aclUpdate, { path: '/', roles: 'PVEAdmin' }, 'users', 'at least one'],
    [
      'an unknown privilege',
      methods.roleCreate,
      { roleid: 'r', privs: 'VM.Fly' },
      'privs',
      "invalid privilege 'VM.Fly'",
    ],
    [
      'a short password',
      methods.userCreate,
      { userid: 'x@pve', password: 'short' },
      'password',
      'at least 8',
    ],
    ['a user id without realm', methods.userCreate, { userid: 'x' }, 'userid', 'user name'],
    ['a token name', methods.tokenCreate, { userid: 'ann@pve', tokenid: '1 x' }, 'tokenid', 'regex'],
    [
      'a realm setting',
      methods.accessRealmUpdate,
      { realm: 'pve', delete: 'type' },
      'delete',
      'is not a realm setting',
    ],
  ])('reports the invalid parameter for: %s', async (_, method, raw, name, text) => {
    await expect(root(method, raw)).rejects.toMatchObject({
      code: 'parameter',
      errors: { [name]: expect.stringContaining(text) },
    });
  });

  it("deletes a user's tokens, group memberships and ACL entries along with the user", async () => {
    await root(methods.groupCreate, { groupid: 'ops' });
    await root(methods.userUpdate, { userid: 'ann@pve', groups: 'ops' });
    await root(methods.tokenCreate, { userid: 'ann@pve', tokenid: 'ci' });
    await grant('/', 'PVEAuditor', { users: 'ann@pve', tokens: 'ann@pve!ci', groups: 'ops' });
    await root(methods.userDelete, { userid: 'ann@pve' });
    // The only remaining trace of the user is the record that revokes their tickets.
    const left = store.list('').filter((doc) => doc.text.includes('ann'));
    expect(left.map((doc) => doc.path)).toEqual(['priv/sessions.cfg']);
    expect(await root(methods.aclList)).toHaveLength(1);
    await root(methods.groupDelete, { groupid: 'ops' });
    expect(await root(methods.aclList)).toEqual([]);
  });
});

describe('/access/users/{userid}/token', () => {
  const token = { userid: 'ann@pve', tokenid: 'ci' };
  const createToken = (raw: Record<string, unknown> = {}) =>
    ann(methods.tokenCreate, { ...token, ...raw }) as Promise<{
      value: string;
      info: Record<string, unknown>;
    }>;

  it('returns the secret only when the token is created', async () => {
    const { value, ...answer } = await createToken({ comment: 'builds' });
    expect(answer).toEqual({
      'full-tokenid': 'ann@pve!ci',
      info: { expire: 0, privsep: 1, comment: 'builds' },
    });
    expect(access.authenticate({ apiToken: `ann@pve!ci=${value}` }, true).user).toBe('ann@pve!ci');
    expect(
      JSON.stringify([
        await ann(methods.tokenRead, token),
        await ann(methods.tokenList, { userid: 'ann@pve' }),
      ]),
    ).not.toContain(value);
    await expect(createToken()).rejects.toMatchObject({ errors: { tokenid: 'Token already exists.' } });
  });

  it('updates, resets, regenerates and deletes a token', async () => {
    const { value } = await createToken({ privsep: 0, expire: 4_000_000_000, comment: 'x' });
    expect(await ann(methods.tokenUpdate, { ...token, comment: 'y' })).toEqual({
      expire: 4_000_000_000,
      privsep: 0,
      comment: 'y',
    });
    expect(await ann(methods.tokenUpdate, { ...token, delete: 'comment,expire,privsep' })).toEqual({
      expire: 0,
      privsep: 1,
    });
    const renewed = (await ann(methods.tokenUpdate, { ...token, regenerate: 1 })) as { value: string };
    expect(renewed).toMatchObject({ 'full-tokenid': 'ann@pve!ci' });
    expect(() => access.authenticate({ apiToken: `ann@pve!ci=${value}` }, true)).toThrow(
      'invalid token value!',
    );
    access.authenticate({ apiToken: `ann@pve!ci=${renewed.value}` }, true);
    await ann(methods.tokenDelete, token);
    expect(() => access.authenticate({ apiToken: `ann@pve!ci=${renewed.value}` }, true)).toThrow();
  });

  it('denies access to other users and to the token itself', async () => {
    await createToken({ privsep: 0 });
    await root(methods.userCreate, { userid: 'bob@pve' });
    for (const user of ['bob@pve', 'ann@pve!ci']) {
      for (const method of [
        methods.tokenCreate,
        methods.tokenRead,
        methods.tokenUpdate,
        methods.tokenDelete,
      ]) {
        await expect(call(user, method, token), `${user} ${method.id}`).rejects.toMatchObject({
          code: 'forbidden',
        });
      }
    }
  });
});
