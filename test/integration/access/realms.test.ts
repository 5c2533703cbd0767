/**
 * Tests directory realms (types `ldap` and `ad`) against a real OpenLDAP server, covering login, sync and
 * error handling.
 */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Attribute, Change } from 'ldapts';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { readUserConfig } from '../../../packages/server/src/access/access-documents.ts';
import {
  type AccessService,
  createAccessService,
} from '../../../packages/server/src/access/access-service.ts';
import { changeAcl } from '../../../packages/server/src/access/acl.ts';
import { createToken } from '../../../packages/server/src/access/auth/api-token.ts';
import { realmTlsCheck } from '../../../packages/server/src/access/health.ts';
import { initializeAccess } from '../../../packages/server/src/access/initialize.ts';
import {
  checkDirectoryPassword,
  checkStoredDirectory,
} from '../../../packages/server/src/access/realms/directory/login.ts';
import { checkDirectory } from '../../../packages/server/src/access/realms/directory/read.ts';
import { directorySettings } from '../../../packages/server/src/access/realms/directory/settings.ts';
import {
  previewSync,
  type SyncRequest,
  storedDirectory,
  syncOptions,
  syncRealm,
} from '../../../packages/server/src/access/realms/directory/sync.ts';
import {
  changeRealm,
  createRealm,
  draftRealm,
  type RealmValues,
  requireRealm,
  setRealmSecret,
} from '../../../packages/server/src/access/realms/realm-config.ts';
import { changeUser, createGroup, createUser } from '../../../packages/server/src/access/users.ts';
import { MemoryStore } from '../../../packages/server/src/config-store/memory-store.ts';
import { createLogger } from '../../../packages/server/src/host/log.ts';
import { dataPaths } from '../../../packages/server/src/host/paths.ts';
import {
  baseDn,
  type DirectoryServer,
  groups,
  limitedDn,
  readerDn,
  secret,
  slapdSkipReason,
  startDirectory,
  userDn,
  users,
} from '../../support/access/directory-server.ts';

const bulkUserIds = Array.from({ length: 1200 }, (_, i) => `worker${i}`);
const hostileUserIds = ['comma,name', 'co:lon', '*', 'a)(uid=*', '@staff', 'token!x'];
const remote = '192.0.2.7';

describe.skipIf(slapdSkipReason !== '')(
  `directory realms${slapdSkipReason ? ` (${slapdSkipReason})` : ''}`,
  () => {
    let server: DirectoryServer;
    let folder: string;
    let store: MemoryStore;
    let access: AccessService;

    beforeAll(async () => {
      folder = await mkdtemp(join(tmpdir(), 'ryn-realms-'));
      await initializeAccess(new MemoryStore(), dataPaths(folder));
      server = await startDirectory(
        [
          { uid: 'ann', mail: 'ann@ryokan.test', givenName: 'Ann', sn: 'Åström' },
          { uid: 'bob', mail: 'bob@ryokan.test' },
          { uid: 'Cyd', mail: 'cyd@ryokan.test' },
          { uid: 'eve@ryokan.test' },
          ...bulkUserIds.map((uid) => ({ uid })),
          ...hostileUserIds.map((uid) => ({ uid })),
        ],
        { staff: ['ann', 'bob', 'comma,name'], everybody: bulkUserIds, '営業部 第一': ['ann'] },
      );
    }, 120_000);
    afterAll(async () => {
      await server?.stop();
      await rm(folder, { recursive: true, force: true });
    });
    beforeEach(async () => {
      store = new MemoryStore();
      await store.commit([], [{ path: 'user.cfg', text: 'user:admin@pve:1:0::::::\n' }]);
      access = createAccessService({ store, paths: dataPaths(folder), log: createLogger('test', 'silent') });
    });
    afterEach(() => access.close());

    const ldap = (values: RealmValues = {}): RealmValues => ({
      server1: '127.0.0.1',
      port: server.port,
      mode: 'ldap',
      base_dn: baseDn,
      user_attr: 'uid',
      bind_dn: readerDn,
      ...values,
    });
    const tls = (values: RealmValues = {}) =>
      ldap({ mode: 'ldaps', port: server.tlsPort, verify: true, capath: server.ca, ...values });
    const draftSettings = (values: RealmValues, password: string = secret) =>
      directorySettings(draftRealm('corp', 'ldap', values), password);
    const addRealm = async (values: RealmValues = ldap()) => {
      await createRealm(store, 'corp', 'ldap', values, 'test');
      await setRealmSecret(store, 'corp', 'password', secret, 'test');
    };
    const optionsOf = (request: SyncRequest) => syncOptions(store, requireRealm(store, 'corp'), request);
    const sync = (request: SyncRequest = {}) =>
      syncRealm(store, storedDirectory(store, 'corp'), optionsOf(request), 'test');
    const config = () => readUserConfig(store);

    describe('login', () => {
      const check = (values: RealmValues, name = 'ann', password = `${name}-password`) =>
        checkDirectoryPassword(draftSettings(values), name, password);

      it.each(['ldap', 'ldaps', 'ldap+starttls'])('checks the password over %s', async (mode) => {
        const values =
          mode === 'ldap' ? ldap() : tls({ mode, ...(mode === 'ldaps' ? {} : { port: server.port }) });
        expect(await check(values)).toEqual({ ok: true });
        expect(await check(values, 'ann', 'wrong')).toEqual({ ok: false, refusal: 'wrong password' });
      });

      it('supports anonymous bind, a fixed TLS version and the legacy secure option', async () => {
        const { bind_dn: _, ...anonymous } = ldap();
        expect(await check(anonymous)).toEqual({ ok: true });
        expect(await check(tls({ sslversion: 'tlsv1_3' }))).toEqual({ ok: true });
        const { mode: __, ...old } = tls({ secure: true });
        expect(await check(old)).toEqual({ ok: true });
      });

      it('rejects an empty password, which LDAP treats as an anonymous bind, and NUL bytes', async () => {
        for (const password of ['', '\0', 'ann-password\0']) {
          expect(await check(ldap(), 'ann', password)).toEqual({
            ok: false,
            refusal: 'no possible password',
          });
        }
      });

      it('treats usernames literally, even if they look like filters or DNs or are empty', async () => {
        for (const name of ['*', 'a)(uid=*', 'comma,name']) {
          expect(await check(ldap(), name)).toEqual({ ok: true });
          expect(await check(ldap(), name, 'ann-password')).toMatchObject({ ok: false });
        }
        for (const name of ['an*', 'ann)(objectClass=*', 'ann\0', '', userDn('ann'), '\\61nn']) {
          expect(await check(ldap(), name, 'ann-password'), name).toMatchObject({ ok: false });
        }
      });

      it('rejects a username that matches several entries', async () => {
        expect(await check(ldap({ user_attr: 'objectClass' }), 'inetOrgPerson', 'x')).toMatchObject({
          refusal: expect.stringContaining('several entries'),
        });
      });

      it('connects only to addresses allowed for the user who configured the realm, even after DNS changes', async () => {
        const logInHere = () =>
          checkStoredDirectory(store, requireRealm(store, 'corp'), 'ann', 'ann-password');
        const refused = {
          cause: {
            code: 'forbidden',
            message: expect.stringContaining("make this node connect to 'localhost'"),
          },
        };
        // Simulates a host name that resolved to a permitted address when the realm was configured.
        await createRealm(store, 'corp', 'ldap', ldap({ server1: 'localhost' }), 'test', 'network');
        await setRealmSecret(store, 'corp', 'password', secret, 'test');
        await expect(logInHere()).rejects.toMatchObject(refused);
        await expect(sync()).rejects.toMatchObject(refused.cause);
        for (const values of [
          tls({ server1: 'localhost', verify: false }),
          ldap({ mode: 'ldap+starttls' }),
        ]) {
          const settings = directorySettings(draftRealm('corp', 'ldap', values, 'public'), secret);
          await expect(checkDirectoryPassword(settings, 'ann', 'x')).rejects.toMatchObject({
            code: 'forbidden',
          });
        }
        // Editing the comment does not change the address restriction, regardless of who edits it. The
        // restriction is lifted when an administrator enters the address.
        const change = (values: RealmValues, reach: 'any' | 'network') =>
          changeRealm(store, 'corp', { values, remove: [], reach }, 'test');
        await change({ comment: 'ours' }, 'any');
        await expect(logInHere()).rejects.toMatchObject(refused);
        await change({ server1: '127.0.0.1' }, 'any');
        expect(await logInHere()).toEqual({ ok: true });
        await change({ comment: 'mine' }, 'network');
        expect(await logInHere()).toEqual({ ok: true });
      });

      it('falls back to the second server when the first is unreachable', async () => {
        expect(await check(ldap({ server1: '127.0.0.2', server2: '127.0.0.1' }))).toEqual({ ok: true });
        // Both servers are also tried with TLS. The certificate is issued for 127.0.0.1.
        const error = check(tls({ server1: '127.0.0.2', server2: '127.0.0.3' }));
        await expect(error).rejects.toThrow(/127\.0\.0\.2.* refuses connections.*; .*127\.0\.0\.3.* refuses/);
      });

      it('binds to Active Directory as name@domain without a search', async () => {
        const settings = directorySettings(
          draftRealm('ads', 'ad', {
            server1: '127.0.0.1',
            port: server.port,
            capath: server.ca,
            domain: 'ryokan.test',
          }),
          undefined,
        );
        // OpenLDAP accepts only DNs. The invalid DN error therefore proves that the client sent a user
        // principal name instead of a DN.
        await expect(checkDirectoryPassword(settings, 'ann', 'x')).rejects.toThrow('reports an invalid DN');
        // A name that contains an @ is sent unchanged. This test uses a DN with an @ in it.
        const dn = userDn('eve@ryokan.test');
        expect(await checkDirectoryPassword(settings, dn, 'eve@ryokan.test-password')).toEqual({ ok: true });
        expect(await checkDirectoryPassword(settings, dn, 'x')).toMatchObject({ ok: false });
        expect(await checkDirectoryPassword(settings, dn, '')).toMatchObject({ ok: false });
      });

      it('requires an existing, enabled user for an end-to-end login', async () => {
        await addRealm();
        const login = (name: string, password = `${name}-password`) =>
          access.login({ username: name, realm: 'corp', password: password }, { remote, agent: '' });
        await expect(login('ann')).rejects.toMatchObject({ code: 'unauthenticated' });
        await createUser(store, 'ann@corp', {}, 'test');
        const { ticket, username } = await login('ann');
        expect(username).toBe('ann@corp');
        expect(access.authenticate({ ticket }, false).user).toBe('ann@corp');
        await expect(login('ann', 'wrong')).rejects.toMatchObject({ code: 'unauthenticated' });
        await expect(login('ann', '')).rejects.toMatchObject({ code: 'unauthenticated' });
        await changeUser(store, 'ann@corp', { enable: false }, 'test');
        await expect(login('ann')).rejects.toMatchObject({ code: 'unauthenticated' });
        expect(() => access.authenticate({ ticket }, false)).toThrow('user is disabled');
      });

      it('matches the username case-insensitively when configured, unless it is ambiguous', async () => {
        await addRealm(ldap({ 'case-sensitive': false }));
        await createUser(store, 'Cyd@corp', {}, 'test');
        expect(
          (
            await access.login(
              { username: 'cYD', realm: 'corp', password: 'Cyd-password' },
              { remote, agent: '' },
            )
          ).username,
        ).toBe('Cyd@corp');
        await createUser(store, 'cyd@corp', {}, 'test');
        await expect(
          access.login({ username: 'cYD', realm: 'corp', password: 'Cyd-password' }, { remote, agent: '' }),
        ).rejects.toThrow('authentication failure');
      });

      it('does not reveal directory details in a login error', async () => {
        await addRealm(ldap({ port: 1 }));
        await createUser(store, 'ann@corp', {}, 'test');
        const error: unknown = await access
          .login({ username: 'ann', realm: 'corp', password: 'x' }, { remote, agent: '' })
          .catch((caught: unknown) => caught);
        expect(String(error)).toContain('cannot check passwords at the moment');
        expect(String(error)).not.toContain('127.0.0.1');
      });
    });

    describe('TLS by default', () => {
      const logIn = () => checkStoredDirectory(store, requireRealm(store, 'corp'), 'ann', 'ann-password');
      const change = (values: RealmValues) => changeRealm(store, 'corp', { values, remove: [] }, 'test');
      const findings = async () => realmTlsCheck(store).run();
      const fingerprintIn = (text: unknown) => /(?:[0-9A-F]{2}:){31}[0-9A-F]{2}/.exec(String(text))?.[0];
      const storeOldRealm = (lines: string) => {
        const text = `ldap: corp\n\tserver1 127.0.0.1\n\tbase_dn ${baseDn}\n\tuser_attr uid\n${lines}\n`;
        return store.commit([], [{ path: 'domains.cfg', text }]);
      };

      it.each([undefined, 'ldaps'])(
        'refuses an untrusted server in mode %s until it is pinned',
        async (mode) => {
          await addRealm(ldap({ mode, port: mode ? server.tlsPort : server.port }));
          const error = await checkDirectory(storedDirectory(store, 'corp')).catch(String);
          expect(error).toContain('unknown authority');
          await change({ fingerprint: Array(32).fill('00').join(':') });
          await expect(logIn()).rejects.toThrow('cannot check passwords');
          await change({ fingerprint: fingerprintIn(error)?.toLowerCase() });
          expect(await logIn()).toEqual({ ok: true });
          expect(await findings()).toEqual([]);
        },
      );

      it('keeps an old realm working, with a finding whose command pins the certificate', async () => {
        await storeOldRealm(`\tport ${server.port}`);
        await change({ comment: 'unrelated' });
        expect(await logIn()).toEqual({ ok: true });
        const [found] = await findings();
        expect(found).toMatchObject({ id: 'realm-tls-corp', severity: 'warning' });
        await change({ fingerprint: fingerprintIn(found?.remedy) });
        expect(await logIn()).toEqual({ ok: true });
        expect(await findings()).toEqual([]);
      });

      it('falls back to a plain connection only for an old realm', async () => {
        // The server does not accept this version, so the handshake fails.
        await storeOldRealm(`\tport ${server.port}\n\tsslversion tlsv1`);
        expect(await logIn()).toEqual({ ok: true });
        expect(await findings()).toMatchObject([{ remedy: expect.stringContaining('Enable StartTLS') }]);
        await change({ verify: true });
        await expect(logIn()).rejects.toThrow('cannot check passwords');
      });

      it('ends the fallback of an old realm once its server has been verified', async () => {
        await storeOldRealm(`\tport ${server.port}\n\tcapath ${server.ca}`);
        expect(await logIn()).toEqual({ ok: true });
        expect(await findings()).toEqual([]);
        await change({ capath: '/etc/ssl/certs' });
        await expect(logIn()).rejects.toThrow('cannot check passwords');
      });
    });

    describe('directory errors', () => {
      it.each<[string, () => RealmValues, string, RegExp]>([
        [
          'nobody listens',
          () => ldap({ port: 1 }),
          secret,
          /refuses connections. Check that the directory is running/,
        ],
        ['no such name', () => ldap({ server1: 'no.such.invalid' }), secret, /DNS/],
        [
          'unknown authority',
          () => tls({ capath: '/etc/ssl/certs' }),
          secret,
          /Set capath to the CA certificate/,
        ],
        [
          'no such file',
          () => tls({ capath: '/no/such/file' }),
          secret,
          /capath '\/no\/such\/file' cannot be read/,
        ],
        ['another name', () => tls({ server1: 'ip6-localhost.test', server2: '127.0.0.1' }), secret, /^$/],
        ['plain on the TLS port', () => ldap({ port: server.tlsPort }), secret, /127\.0\.0\.1/],
        ['TLS on the plain port', () => tls({ port: server.port }), secret, /whether mode is correct/],
        ['wrong bind password', () => ldap(), 'wrong', /Check bind_dn and password/],
        ['no bind password', () => ldap(), '', /no password for it/],
        ['wrong base', () => ldap({ base_dn: 'dc=nobody' }), secret, /Check base_dn/],
        ['no DN', () => ldap({ base_dn: 'nonsense' }), secret, /Check base_dn/],
      ])('reports the result of the connection check: %s', async (_what, values, password, text) => {
        const attempt = checkDirectory(draftSettings(values(), password));
        if (text.source === '^$') await expect(attempt).resolves.toBeUndefined();
        else await expect(attempt).rejects.toThrow(text);
      });

      it('times out when the server accepts the connection but does not respond', async () => {
        await server.pause();
        try {
          const started = performance.now();
          await expect(checkDirectoryPassword(draftSettings(ldap()), 'ann', 'x')).rejects.toThrow(
            'does not respond',
          );
          expect(performance.now() - started).toBeLessThan(15_000);
        } finally {
          server.resume();
        }
      });

      it('rejects a capath file that is not a certificate without revealing its content', async () => {
        const file = join(folder, 'passwd');
        await writeFile(file, 'root:x:0:0\n');
        const error: unknown = await checkDirectory(draftSettings(tls({ capath: file }))).catch(
          (caught: unknown) => caught,
        );
        expect(String(error)).toContain('is not a file in PEM format');
        expect(String(error)).not.toContain('root:x');
      });
    });

    describe('sync', { timeout: 60_000 }, () => {
      const attributes = { sync_attributes: 'email=mail,firstname=givenName,lastname=sn' };
      const people = { base_dn: users, group_dn: groups };

      it('imports users and groups using paged searches', async () => {
        await addRealm(ldap({ ...people, ...attributes }));
        const result = await sync();
        expect(result).toMatchObject({ users: 1204 + hostileUserIds.length, groups: 3 });
        expect(config().users.get('ann@corp')).toMatchObject({
          enable: true,
          email: 'ann@ryokan.test',
          firstname: 'Ann',
          lastname: 'Åström',
        });
        expect(config().groups.get('staff-corp')?.users).toEqual(new Set(['ann@corp', 'bob@corp']));
        expect(config().groups.get('everybody-corp')?.users.size).toBe(1200);
        // Names that would be misparsed in user.cfg are skipped, so the file stays valid.
        const realmUserIds = [...config().users.keys()].filter((id) => id.endsWith('@corp'));
        expect(realmUserIds).toHaveLength(1204 + 2);
        expect(realmUserIds).toContain('*@corp');
        expect(config().problems).toEqual([]);
        expect(result.warnings.filter((line) => String(line).includes('skipped'))).toHaveLength(
          hostileUserIds.length - 2,
        );
        expect([...config().groups.values()].map(({ comment }) => comment)).toContain('営業部 第一');
        expect((await sync()).changes).toEqual([]);
      });

      it('previews a sync without changing user.cfg', async () => {
        await addRealm(ldap({ ...people, filter: 'uid=a*' }));
        const before = store.get('user.cfg')?.text;
        const preview = await previewSync(store, storedDirectory(store, 'corp'), optionsOf({}));
        expect(preview.changes).toContainEqual({ kind: 'user', action: 'create', id: 'ann@corp' });
        expect(preview.changes).toContainEqual({
          kind: 'group',
          action: 'create',
          id: 'staff-corp',
          detail: '+1',
        });
        expect(store.get('user.cfg')?.text).toBe(before);
      });

      it("applies the realm's default scope and enable-new options unless overridden", async () => {
        const few = { ...people, filter: '(|(uid=ann)(uid=bob))' };
        await addRealm(ldap({ ...few, 'sync-defaults-options': 'scope=users,enable-new=0' }));
        await sync();
        expect(config().users.get('ann@corp')?.enable).toBe(false);
        expect(config().groups.has('staff-corp')).toBe(false);
        await sync({ scope: 'groups' });
        expect(config().groups.get('staff-corp')?.users).toEqual(new Set(['ann@corp', 'bob@corp']));
      });

      it('removes vanished ACLs, properties and entries only if remove-vanished lists them', async () => {
        await addRealm(ldap({ ...people, ...attributes, filter: '(|(uid=ann)(uid=temp*))' }));
        await server.change(async (client) => {
          const entry = { objectClass: 'inetOrgPerson', cn: 'x', sn: 'x', mail: 'temp@ryokan.test' };
          for (const uid of ['temp1', 'temp2']) await client.add(userDn(uid), { ...entry, uid });
          await client.add(`cn=temps,${groups}`, {
            objectClass: 'groupOfNames',
            cn: 'temps',
            member: userDn('temp1'),
          });
        });
        await sync();
        await createGroup(store, 'x-a-corp', '', 'test');
        await createRealm(store, 'a-corp', 'ldap', ldap(), 'test');
        await createToken(store, 'temp1@corp', 'ci', {}, 'test');
        const grant = { propagate: true, remove: false, roles: ['PVEAuditor'], tokens: [] };
        await changeAcl(
          store,
          { ...grant, path: '/', users: ['temp1@corp'], groups: ['temps-corp'] },
          'root@pam',
        );
        await changeUser(store, 'ann@corp', { comment: 'set by hand' }, 'test');
        await server.change(async (client) => {
          await client.del(userDn('temp1'));
          await client.del(`cn=temps,${groups}`);
          const noMail = new Attribute({ type: 'mail', values: [] });
          await client.modify(userDn('temp2'), new Change({ operation: 'delete', modification: noMail }));
        });

        expect((await sync()).changes).toEqual([{ kind: 'user', action: 'disable', id: 'temp1@corp' }]);
        expect(config().users.get('temp1@corp')).toMatchObject({ enable: false, tokens: { size: 1 } });
        expect(config().acl.get('/')?.users.has('temp1@corp')).toBe(true);
        expect(config().users.has('temp1@corp')).toBe(true);
        await sync({ 'remove-vanished': 'acl' });
        expect(config().acl.get('/')?.users.has('temp1@corp')).not.toBe(true);
        expect(config().acl.get('/')?.groups.has('temps-corp')).not.toBe(true);
        expect(config().users.has('temp1@corp')).toBe(true);
        await sync({ 'remove-vanished': 'properties' });
        expect(config().users.get('temp2@corp')?.email).toBe('');
        expect(config().users.get('ann@corp')?.comment).toBe('');
        await sync({ 'remove-vanished': 'entry' });
        expect(config().users.has('temp1@corp')).toBe(false);
        expect(store.get('priv/token.cfg')?.text ?? '').not.toContain('temp1');
        expect(config().groups.has('temps-corp')).toBe(false);
        // This group belongs to the realm `a-corp`, whose name also ends in `corp`.
        expect(config().groups.has('x-a-corp')).toBe(true);
        await server.change((client) => client.del(userDn('temp2')));
      });

      it('keeps users enabled who exist outside the filter, and keeps the groups if no user is found', async () => {
        await addRealm(ldap({ ...people, filter: '(uid=ann)' }));
        for (const user of ['bob@corp', 'cyd@corp']) await createUser(store, user, {}, 'test');
        expect((await sync()).changes.filter(({ action }) => action === 'disable')).toEqual([]);
        const before = store.get('user.cfg')?.text;
        await changeRealm(store, 'corp', { values: { filter: '(uid=nobody)' }, remove: [] }, 'test');
        await expect(sync()).rejects.toThrow('no user was found');
        expect((await previewSync(store, storedDirectory(store, 'corp'), optionsOf({}))).changes).toEqual([]);
        expect(store.get('user.cfg')?.text).toBe(before);
      });

      it('removes nothing when the directory is empty, returns partial results or is unreachable', async () => {
        await addRealm(ldap({ ...people, filter: '(uid=ann)' }));
        await sync();
        const before = store.get('user.cfg')?.text;
        const attempt = async (values: RealmValues, text: RegExp) => {
          const settings = draftSettings(ldap({ ...people, ...values }));
          const options = optionsOf({ 'remove-vanished': 'acl;entry;properties' });
          await expect(syncRealm(store, settings, options, 'test')).rejects.toThrow(text);
          expect(store.get('user.cfg')?.text).toBe(before);
        };
        await attempt({ filter: '(uid=nobody)' }, /no user was found, so nothing was changed/);
        await attempt({ bind_dn: limitedDn }, /returned only some of the entries/);
        await attempt({ port: 1 }, /refuses connections/);
        await attempt({ filter: '(((' }, /filter is not a valid LDAP filter/);
        await attempt({ group_dn: 'ou=gone,dc=ryokan,dc=test' }, /Check base_dn and group_dn/);
      });
    });
  },
);
