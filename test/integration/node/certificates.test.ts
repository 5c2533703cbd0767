/** Custom certificates on one node: uploads, and ACME against Pebble and the real scripts of acme.sh. */
import { chmod, cp, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { nodeServerName } from '../../../packages/api/src/host-port.ts';
import { userCertificate } from '../../../packages/server/src/certificates/testing/certificates.fixture.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { RemoteCluster } from '../../../packages/server/src/migration/remote/endpoint.ts';
import {
  AcmeServers,
  dnsApi,
  externalAccount,
  findAcmePrograms,
} from '../../support/network/acme-servers.ts';
import type { ApiSession } from '../../support/node/api-session.ts';
import { killWorker } from '../../support/node/kill-worker.ts';
import { projectRoot, startNode, type TestNode } from '../../support/node/node.ts';
import { presentedFingerprint } from '../../support/node/presented-certificate.ts';

const programs = await findAcmePrograms();
const waitOptions = { timeout: 60_000, interval: 200 };

let folder: string;
let node: TestNode;
let admin: ApiSession;
let own: Awaited<ReturnType<typeof userCertificate>>;
let identity: string;

const file = (name: string) => join(folder, name);
const presented = (servername?: string) => presentedFingerprint('127.0.0.1', node.port, servername);
const expectPresented = (fingerprint: string | undefined) =>
  vi.waitFor(async () => expect(await presented()).toBe(fingerprint), waitOptions);
const customRow = async () =>
  (await admin.get<{ filename: string; fingerprint: string }[]>(`${node.path}/certificates/info`)).find(
    ({ filename }) => filename === 'pveproxy-ssl.pem',
  );
const filesContaining = async (text: string) =>
  (await run('grep', ['-rlF', '-D', 'skip', '-e', text, join(node.dataDir, 'log')], { okCodes: [0, 1] }))
    .stdout;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-acme-'));
  // The scripts of acme.sh run as the user nobody.
  await chmod(folder, 0o755);
  if (typeof programs !== 'string') await cp(programs.acmeSh, file('acme.sh'), { recursive: true });
  own = await userCertificate(folder);
  for (const [name, text] of Object.entries({
    'server.pem': own.cert,
    'server.key': own.key,
    'ca.pem': own.ca,
  }))
    await writeFile(file(name), text);
  node = await startNode({
    natBridge: true,
    env: { SSL_CERT_FILE: file('ca.pem'), RYOKAN_ACME_SH: file('acme.sh') },
  });
  admin = await node.admin();
  identity = await presented();
});
afterAll(async () => {
  await node?.stop();
  await rm(folder, { recursive: true, force: true });
});

describe('an uploaded certificate', () => {
  const upload = (params: Record<string, string | number>) =>
    admin.call('POST', `${node.path}/certificates/custom`, params);

  test('is presented to browsers at once, while other nodes still see the identity', async () => {
    await node.cli('pvenode', 'cert', 'set', file('server.pem'), file('server.key'));
    await expectPresented(own.fingerprint);
    expect(await presented(nodeServerName)).toBe(identity);
    expect(await customRow()).toMatchObject({ source: 'upload', san: ['pve.example.org', '127.0.0.1'] });
    expect((await node.cli('pvenode', 'cert', 'info')).stdout).toContain('pveproxy-ssl.pem');
    await vi.waitFor(
      async () => expect(await admin.get('/nodes')).toMatchObject([{ ssl_fingerprint: own.fingerprint }]),
      waitOptions,
    );
  });

  test('lets a remote migration pin either fingerprint, and no other', async () => {
    const { value } = await admin.call<{ value: string }>('POST', '/access/users/admin@pve/token/remote');
    const call = async (fingerprint: string) => {
      const endpoint = {
        host: '127.0.0.1',
        port: node.port,
        token: `admin@pve!remote=${value}`,
        fingerprint,
      };
      return (await RemoteCluster.open(endpoint, 'any')).call('GET', '/version');
    };
    for (const fingerprint of [identity, own.fingerprint])
      expect(await call(fingerprint)).toHaveProperty('version');
    await expect(call(Array(32).fill('00').join(':'))).rejects.toThrow(`has the fingerprint ${identity}`);
  });

  test('is not replaced without force, by invalid input or by a dry run', async () => {
    const other = await userCertificate(folder);
    await expect(upload({ certificates: other.cert, key: other.key })).rejects.toThrow('force');
    await expect(upload({ certificates: other.cert, force: 1 })).rejects.toThrow('does not belong');
    await expect(
      upload({ certificates: other.cert.slice(0, -60), key: other.key, force: 1 }),
    ).rejects.toThrow('PEM');
    await upload({ certificates: other.cert, key: other.key, force: 1, 'dry-run': 1 });
    await admin.call('DELETE', `${node.path}/certificates/custom`, { 'dry-run': 1 });
    expect((await customRow())?.fingerprint).toBe(own.fingerprint);
    expect(await filesContaining(other.key.split('\n')[2] ?? '')).toBe('');
  });

  test('can have an RSA key, survives a restart shortly before its expiry, and can be removed', async () => {
    const { stdout: key } = await run('openssl', ['genrsa', '2048']);
    const expiring = await userCertificate(folder, { days: 1, key });
    await upload({ certificates: expiring.ca + expiring.leaf, key, force: 1 });
    await expectPresented(expiring.fingerprint);
    await node.down();
    await node.up();
    expect([await presented(), await presented(nodeServerName)]).toEqual([expiring.fingerprint, identity]);
    admin = await node.admin();
    await node.cli('pvenode', 'cert', 'delete');
    await expectPresented(identity);
  });
});

describe.skipIf(typeof programs === 'string')(
  `ACME${typeof programs === 'string' ? ` (${programs})` : ''}`,
  () => {
    let servers: AcmeServers;
    let directory: string;
    const acme = (...args: string[]) => node.cli('pvenode', 'acme', ...args);
    const configure = (options: Record<string, string>) => admin.call('PUT', `${node.path}/config`, options);
    const certificatePath = () => `${node.path}/certificates/acme/certificate`;
    const credentials = (password: string) =>
      `ACMEPROXY_ENDPOINT=${dnsApi.url}\nACMEPROXY_USERNAME=someone\nACMEPROXY_PASSWORD=${password}\n`;
    const setPlugin = (password: string, delay = 0) =>
      admin.call('PUT', '/cluster/acme/plugins/proxy', {
        data: btoa(credentials(password)),
        'validation-delay': delay,
      });
    const register = (reply: string, ...args: string[]) =>
      run(join(projectRoot, 'ryokan'), ['pvenode', 'acme', 'account', 'register', ...args], {
        input: `${reply}\n`,
        env: { ...process.env, RYOKAN_DATA: node.dataDir },
      });
    const failedRenewal = async () =>
      admin.waitForTask(await admin.call<string>('PUT', certificatePath(), { force: 1 }));

    beforeAll(async () => {
      if (typeof programs === 'string') return;
      servers = new AcmeServers(programs, node.namespace, folder);
      await servers.startDns();
      directory = await servers.startPebble(14000);
    });
    afterAll(() => servers?.stop());

    test('registers an account only after consent, and updates it', async () => {
      const args = ['default', 'a@example.org', '--directory', directory];
      expect(await admin.get('/cluster/acme/meta', { directory })).toMatchObject({
        externalAccountRequired: 0,
      });
      await expect(register('n', ...args)).rejects.toThrow('not accepted');
      await register('y', ...args);
      await acme('account', 'update', 'default', '--contact', 'b@example.org');
      await acme('account', 'update');
      const { stdout } = await acme('account', 'info', 'default', '--output-format', 'json');
      expect(JSON.parse(stdout)).toMatchObject({ directory, account: { contact: ['mailto:b@example.org'] } });
      expect(stdout).not.toContain('PRIVATE');
    });

    test('orders a certificate with HTTP challenges and closes port 80 again', async () => {
      await node.cli('pvenode', 'config', 'set', '--acme', 'domains=A.example.org;b.example.org');
      await acme('cert', 'order');
      const row = await customRow();
      expect(row).toMatchObject({ source: 'acme', san: ['a.example.org', 'b.example.org'] });
      await expectPresented(row?.fingerprint);
      await expect(servers.curl('http://127.0.0.1/')).rejects.toThrow('connect');
      await expect(admin.call('POST', certificatePath())).rejects.toThrow('force');
      await expect(admin.call('PUT', certificatePath())).rejects.toThrow('next 30 days');
    });

    test('validates through a DNS plugin and an alias, without revealing the credentials', async () => {
      await writeFile(file('credentials'), credentials(dnsApi.password));
      const options = ['--api', 'acmeproxy', '--data', file('credentials'), '--validation-delay', '0'];
      await acme('plugin', 'add', 'dns', 'proxy', ...options);
      const cname = { host: '_acme-challenge.d.example.org.', target: '_acme-challenge.alias.example.org.' };
      await servers.curl('-d', JSON.stringify(cname), 'http://127.0.0.1:8055/set-cname');
      await configure({
        acme: 'domains=e.example.org',
        acmedomain0: 'c.example.org,plugin=proxy',
        acmedomain1: 'd.example.org,plugin=proxy,alias=alias.example.org',
      });
      await admin.run('PUT', certificatePath(), { force: 1 });
      expect(await customRow()).toHaveProperty('san.length', 3);
      const requests = await servers.takeDnsRequests();
      expect(requests.map(({ action, fqdn }) => `${action} ${fqdn}`).sort()).toEqual(
        ['clear-txt', 'set-txt'].flatMap((action) =>
          ['alias', 'c'].map((name) => `${action} _acme-challenge.${name}.example.org.`),
        ),
      );
      for (const { curl } of requests)
        expect([curl.includes('--config'), curl.includes('Basic')]).toEqual([true, false]);
      const plugin = await admin.get('/cluster/acme/plugins/proxy');
      expect(plugin).toHaveProperty('data-keys.2', 'ACMEPROXY_PASSWORD');
      expect(plugin).not.toHaveProperty('data');
      expect(await admin.get('/cluster/acme/challenge-schema')).toContainEqual(
        expect.objectContaining({ id: 'cf', schema: expect.objectContaining({ name: 'CloudFlare' }) }),
      );
    });

    test('keeps the certificate and explains the cause if a challenge fails', async () => {
      const before = await customRow();
      await servers.curl('-d', '{"host":"far.example.org."}', 'http://127.0.0.1:8055/set-servfail');
      await configure({ acme: 'domains=far.example.org', delete: 'acmedomain0,acmedomain1' });
      expect((await failedRenewal()).exitstatus).toMatch(/failed to validate far.example.org: .*port 80/);
      await configure({ acmedomain0: 'f.example.org,plugin=proxy', delete: 'acme' });
      await setPlugin('mistyped-secret');
      expect((await failedRenewal()).exitstatus).toContain('wrong password <masked>');
      expect(await filesContaining('mistyped-secret')).toBe('');
      expect(await customRow()).toEqual(before);
    });

    test('removes the TXT record after the worker was killed', async () => {
      await setPlugin(dnsApi.password, 3600);
      const upid = await admin.call<string>('PUT', certificatePath(), { force: 1 });
      const logPath = `${node.path}/tasks/${encodeURIComponent(upid)}/log`;
      await vi.waitFor(
        async () => expect(JSON.stringify(await admin.get(logPath))).toContain('Waiting'),
        waitOptions,
      );
      await killWorker(upid);
      await admin.waitForTask(upid);
      expect((await servers.takeDnsRequests()).map(({ action }) => action)).toEqual(['set-txt', 'clear-txt']);
    });

    test('revokes the certificate and deactivates the account', async () => {
      await acme('cert', 'revoke');
      await expectPresented(identity);
      await acme('account', 'deactivate', 'default');
      expect(await admin.get('/cluster/acme/account')).toEqual([]);
    });

    test('renews a certificate by itself, and reports a failed renewal', { timeout: 180_000 }, async () => {
      const shortLived = await servers.startPebble(14001, {
        certificateValidityPeriod: 3,
        externalAccountBindingRequired: true,
        externalAccountMACKeys: { [externalAccount.kid]: externalAccount.key },
      });
      const binding = ['--eab-kid', externalAccount.kid, `--eab-hmac-key=${externalAccount.key}`];
      await register('y', 'short', 'a@example.org', '--directory', shortLived, ...binding);
      await configure({ acme: 'account=short,domains=g.example.org', delete: 'acmedomain0' });
      await admin.run('POST', certificatePath());
      const automatic = () =>
        admin.get(`${node.path}/tasks`, { typefilter: 'acmerenew', userfilter: 'root@pam' });
      await vi.waitFor(async () => expect(await automatic()).toMatchObject([{ status: 'OK' }]), waitOptions);
      await expectPresented((await customRow())?.fingerprint);

      servers.stop();
      // Skips the hour between two attempts.
      await rm(join(node.dataDir, 'pki/renewal.json'));
      await vi.waitFor(async () => {
        expect(await admin.get(`${node.path}/warnings`)).toContainEqual(
          expect.objectContaining({
            id: 'certificate-renewal',
            evidence: expect.stringContaining('cannot reach'),
          }),
        );
      }, waitOptions);
      await acme('account', 'deactivate', 'short', '--force', '1');
      expect(await admin.get('/cluster/acme/account')).toEqual([]);
    });
  },
);
