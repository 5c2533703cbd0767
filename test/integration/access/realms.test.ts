/** Tests logins to directory realms (types `ldap` and `ad`) and their errors against a real OpenLDAP server. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { realmTlsCheck } from '../../../packages/server/src/access/health.ts';
import {
  checkDirectoryPassword,
  checkStoredDirectory,
} from '../../../packages/server/src/access/realms/directory/login.ts';
import { checkDirectory } from '../../../packages/server/src/access/realms/directory/read.ts';
import { directorySettings } from '../../../packages/server/src/access/realms/directory/settings.ts';
import { storedDirectory } from '../../../packages/server/src/access/realms/directory/sync.ts';
import {
  changeRealm,
  createRealm,
  draftRealm,
  type RealmValues,
  requireRealm,
  setRealmSecret,
} from '../../../packages/server/src/access/realms/realm-config.ts';
import { changeUser, createUser } from '../../../packages/server/src/access/users.ts';
import { baseDn, secret, slapdSkipReason, userDn } from '../../support/access/directory-server.ts';
import {
  access,
  addRealm,
  draftSettings,
  folder,
  ldap,
  remote,
  server,
  store,
  sync,
  tls,
  useDirectory,
} from '../../support/access/realm-testbed.ts';

describe.skipIf(slapdSkipReason !== '')(
  `directory realms${slapdSkipReason ? ` (${slapdSkipReason})` : ''}`,
  () => {
    useDirectory();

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
  },
);
