/** Runs the users of the connector against distant servers and behind a proxy, each time in a new network namespace. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { bundle } from '../../../scripts/build/build.ts';
import type { Outcomes } from '../../support/network/outside-driver.ts';
import { proxyUrl } from '../../support/network/outside-servers.ts';
import { projectRoot, startNode } from '../../support/node/node.ts';

const hosts = `127.0.0.1 localhost
192.0.2.80 far.test
2001:db8::80 far.test
${[91, 92, 93, 94, 95, 96, 80].map((last) => `192.0.2.${last} mostly-dead.test`).join('\n')}
198.51.100.80 firewalled.test
10.0.0.1 lan.test
203.0.113.1 campus-lan.test
`;
const names = ['far', 'mostly-dead', 'firewalled', 'unresolved', 'lan', 'campus-lan'];

/** The host has an IPv6 address, so that the resolver returns both families, but no IPv6 route. */
const setUp = `
mount --bind "$1/hosts" /etc/hosts
mount --bind /dev/null /etc/resolv.conf
ip link set lo up
ip address add 10.0.0.1/24 dev lo
ip address add 203.0.113.1/24 dev lo
[ ! -e /proc/net/if_inet6 ] || ip address add fd00::1/128 dev lo
{ /usr/bin/python3 "$2" & } | read -r _
ip address add 192.0.2.1/24 dev far0
ip link set far0 mtu 60000 up
ip route add 198.51.100.0/24 dev far0
shift 2
exec "$@"`;

/** These protocols do not go through an HTTP proxy. */
const directOnly = ['graphite', 'smtp', 'ldap'];
/** These always use a proxy that is set. */
const proxied = ['image', 'acme', 'webhook', 'program-http', 'program-https', 's3-own-proxy'];

let folder: string;
let driver: string[];

beforeAll(async () => {
  // The driver loads the native modules of this checkout.
  folder = await mkdtemp(join(projectRoot, 'dist/outside-'));
  const { stdout: pem } = await run('openssl', [
    ...['req', '-x509', '-newkey', 'ed25519', '-nodes', '-keyout', '-', '-subj', '/CN=outside'],
    ...['-addext', `subjectAltName=${names.map((name) => `DNS:${name}.test`)}`],
  ]);
  await writeFile(join(folder, 'server.pem'), pem);
  await writeFile(join(folder, 'hosts'), hosts);
  const entry = { in: join(projectRoot, 'test/support/network/outside-driver.ts'), out: 'driver' };
  driver = [process.execPath, ...(await bundle([entry], folder)), folder];
});
afterAll(() => rm(folder, { recursive: true, force: true }));

async function contact(host: string, proxy?: string, omitted: readonly string[] = []): Promise<Outcomes> {
  const link = join(projectRoot, 'test/support/network/distant-link.py');
  const { stdout } = await run(
    'unshare',
    [
      ...['--net', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc'],
      ...['sh', '-ec', setUp, 'sh', folder, link, ...driver, host, ...(proxy ? [proxy] : [])],
    ],
    {
      env: {
        PATH: process.env.PATH ?? '',
        RESOLV_MULTI: 'on',
        OMITTED_USERS: omitted.join(),
        SSL_CERT_FILE: join(folder, 'server.pem'),
      },
      timeout: 120_000,
    },
  );
  return JSON.parse(stdout.split('\n').at(-1) ?? '') as Outcomes;
}

const without = ({ users }: Outcomes, omitted: readonly string[]) =>
  Object.entries(users).filter(([name]) => !omitted.includes(name));

function expectSuccess(outcomes: Outcomes, omitted: readonly string[] = []): void {
  expect(without(outcomes, omitted)).toHaveLength(20 - omitted.length);
  expect(without(outcomes, omitted).filter(([, outcome]) => outcome !== 'ok')).toEqual([]);
}

test('reaches a server 300 ms away without an IPv6 route', async () => {
  expectSuccess(await contact('far.test'));
});

test('reaches a server whose first six addresses do not answer', async () => {
  expectSuccess(await contact('mostly-dead.test'));
});

test.each(['unresolved.test', 'firewalled.test'])(
  'reaches %s through a proxy with a password',
  async (host) => {
    expectSuccess(await contact(host, proxyUrl, directOnly), directOnly);
  },
);

test.each(['lan.test', 'campus-lan.test'])(
  'connects to %s directly although a proxy is set',
  async (host) => {
    const outcomes = await contact(host, proxyUrl);
    expectSuccess(outcomes, proxied);
    expect(outcomes.proxyRequests).toHaveLength(proxied.length);
  },
);

test('names the option to correct if the proxy rejects the password, without showing it', async () => {
  const outcomes = await contact('unresolved.test', proxyUrl.replace('p%40ss', 'hunter2'));
  for (const [name, outcome] of without(outcomes, [
    ...directOnly,
    'program-http',
    'program-https',
    'installer',
  ]))
    expect(outcome, name).toMatch(/status 407.*http_proxy/);
  expect(JSON.stringify(outcomes)).not.toContain('hunter2');
});

test('applies the datacenter option in the daemon and in the catalog check of the self-test', async () => {
  const node = await startNode({ natBridge: true, env: { SSL_CERT_FILE: join(folder, 'server.pem') } });
  onTestFinished(() => node.stop());
  const [program = '', ...args] = [...node.namespace.prefix, ...driver];
  const servers = spawn(program, args, { stdio: ['ignore', 'pipe', 'inherit'] });
  onTestFinished(() => void servers.kill());
  await once(servers.stdout, 'data');
  const api = await node.admin();
  const realm = { realm: 'sso', type: 'openid', 'issuer-url': 'http://unresolved.test', 'client-id': 'id' };
  const addRealm = () => api.call('POST', '/access/domains', { ...realm, 'check-connection': 1 });
  await expect(addRealm()).rejects.toThrow('cannot be resolved');
  await api.call('PUT', '/cluster/options', { http_proxy: proxyUrl });
  await addRealm();

  const entry = { url: 'https://unresolved.test', checksums: 'SHA256SUMS', user: 'me' };
  await api.call('PUT', '/cluster/images/listed', { ...entry, file: 'image.qcow2' });
  await api.call('PUT', '/cluster/images/moved', { ...entry, file: 'moved.qcow2' });
  type Rows = { title: string; outcome: string; detail: string }[];
  const selftest = (...options: string[]) => node.cli('selftest', ...options);
  expect((await selftest('--plan')).stdout).not.toContain('checksum list');
  await expect(selftest('--checks', 'catalog', '--yes')).rejects.toThrow();
  const { checks } = await api.call<{ checks: Rows }>('GET', '/cluster/selftest');
  const rowOf = (id: string) => checks.find(({ title }) => title.includes(`'${id}'`));
  expect(rowOf('listed')).toMatchObject({ outcome: 'passed', detail: expect.stringContaining('not signed') });
  expect(rowOf('moved')).toMatchObject({
    outcome: 'failed',
    detail: expect.stringContaining('does not list'),
  });
  // The proxy leads to the imitation, whose certificate does not have the publisher's name.
  expect(rowOf('debian-13')).toMatchObject({ outcome: 'failed', detail: expect.stringContaining('ALTNAME') });
});
