/**
 * Tests a realm of type `ad` against a real Active Directory (Samba): TLS, login by account name and by UPN,
 * error messages and sync. This is a lab test because provisioning the domain takes 30 s and uses fixed
 * ports.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  type ActiveDirectory,
  activeDirectorySkipReason,
  base,
  domain,
  startActiveDirectory,
} from '../support/access/active-directory.ts';
import { type ApiSession, logIn } from '../support/node/api-session.ts';
import { startNode, type TestNode } from '../support/node/node.ts';

const passwordOf = (name: string) => `Secret-${name}-1234`;
const title = `an Active Directory${activeDirectorySkipReason ? ` (${activeDirectorySkipReason})` : ''}`;

describe.skipIf(activeDirectorySkipReason !== '')(title, () => {
  let directory: ActiveDirectory;
  let node: TestNode;
  let admin: ApiSession;

  beforeAll(async () => {
    directory = await startActiveDirectory();
    for (const name of ['reader', 'ann', 'bob', 'carl'])
      await directory.tool(
        ...['user', 'create', name, passwordOf(name), `--mail-address=${name}@example.com`],
        ...['--use-username-as-cn', '--given-name=Åsa', `--surname=${name}`],
      );
    await directory.tool('group', 'add', 'staff');
    await directory.tool('group', 'addmembers', 'staff', 'ann,bob');
    // Give bob a userPrincipalName that differs from the account name.
    await directory.tool('user', 'rename', 'bob', `--upn=robert@${domain}`);
    await directory.tool('user', 'disable', 'carl');
    node = await startNode();
    admin = await node.admin();
  }, 900_000);
  afterAll(async () => {
    await node?.stop();
    await directory?.stop();
  });

  const settings = () => ({
    type: 'ad',
    domain,
    server1: '127.0.0.1',
    mode: 'ldaps',
    verify: true,
    capath: directory.ca,
    bind_dn: `CN=reader,CN=Users,${base}`,
    password: passwordOf('reader'),
    sync_attributes: 'email=mail,firstname=givenName,lastname=sn',
    // Exclude the built-in groups.
    filter: '(!(isCriticalSystemObject=TRUE))',
    group_filter: '(cn=staff)',
  });
  const logInAs = async (user: string, password: string) => {
    const session = await logIn(node.url, user, password);
    session.close();
  };
  const sync = (realm: string) => admin.run('POST', `/access/domains/${realm}/sync`, { scope: 'both' });

  it('adds the realm after a connection check and explains TLS and bind errors', async () => {
    const tryAddRealm = (values: object) =>
      admin.request('POST', '/access/domains', {
        ...settings(),
        realm: 'corp',
        'check-connection': true,
        ...values,
      });
    expect((await tryAddRealm({ mode: 'ldap' })).reason).toContain('Set mode to ldaps or ldap+starttls');
    expect((await tryAddRealm({ capath: '/etc/ssl/certs' })).reason).toContain(
      'certificate from an unknown authority',
    );
    expect((await tryAddRealm({ password: 'wrong' })).reason).toContain('Check bind_dn and password');
    expect((await tryAddRealm({ mode: 'ldap+starttls' })).status).toBe(200);
    await admin.call('PUT', '/access/domains/corp', { mode: 'ldaps', 'check-connection': true });
  });

  it('syncs users and groups using the base DN that the directory reports', async () => {
    const preview = await admin.call<{ users: number; groups: number }>(
      'POST',
      '/access/domains/corp/preview',
    );
    expect(preview).toMatchObject({ users: 4 });
    await sync('corp');
    const users = await admin.get<{ userid: string }[]>('/access/users', { full: true });
    expect(users).toContainEqual(
      expect.objectContaining({
        userid: 'ann@corp',
        email: 'ann@example.com',
        firstname: 'Åsa',
        lastname: 'ann',
        groups: 'staff-corp',
      }),
    );
    expect(users.map(({ userid }) => userid).filter((id) => id.endsWith('@corp'))).toEqual(
      expect.arrayContaining(['ann@corp', 'bob@corp', 'carl@corp', 'reader@corp']),
    );
    expect(await admin.get('/access/groups/staff-corp')).toMatchObject({ members: ['ann@corp', 'bob@corp'] });
  });

  it('logs in by account name and rejects accounts that are disabled in the directory', async () => {
    await logInAs('ann@corp', passwordOf('ann'));
    // The account name works even if the userPrincipalName is different.
    await logInAs('bob@corp', passwordOf('bob'));
    await expect(logInAs('ann@corp', passwordOf('bob'))).rejects.toThrow();
    await expect(logInAs('ann@corp', '')).rejects.toThrow();
    await expect(logInAs('carl@corp', passwordOf('carl'))).rejects.toThrow();
    expect(await node.daemonLog()).toMatch(/carl@corp.*disabled|disabled.*carl@corp/);
  });

  it('logs in by userPrincipalName when the realm uses it as user_attr', async () => {
    await admin.call('POST', '/access/domains', {
      ...settings(),
      realm: 'upn',
      user_attr: 'userPrincipalName',
      'check-connection': true,
    });
    await sync('upn');
    await logInAs(`robert@${domain}@upn`, passwordOf('bob'));
    await expect(logInAs(`bob@${domain}@upn`, passwordOf('bob'))).rejects.toThrow();
  });

  it('removes users that were deleted from the directory', async () => {
    await directory.tool('user', 'delete', 'ann');
    await admin.run('POST', '/access/domains/corp/sync', { scope: 'both', 'remove-vanished': 'entry;acl' });
    expect(await admin.get('/access/groups/staff-corp')).toMatchObject({ members: ['bob@corp'] });
    await expect(logInAs('ann@corp', passwordOf('ann'))).rejects.toThrow();
  });
});
