/**
 * Plants a distinct marker in each secret, uses the features, and searches everything that an auditor and another
 * tenant can read, the process list and the logs. The node has its own network, in which no server listens.
 *
 * @module-tag safety
 */
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { allMethods } from '@ryokan/api/method.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { marker, markersIn, readEverything, secretParameters } from '../../support/access/secret-markers.ts';
import { PlantedSecrets, secretAttempts } from '../../support/access/secret-requests.ts';
import { type ContainerLab, openContainerLab } from '../../support/containers/containers.ts';
import { busyboxApplication, serve } from '../../support/images/busybox-application.ts';
import { type ApiSession, logIn, type Verb } from '../../support/node/api-session.ts';
import type { Parameters } from '../../support/node/http-client.ts';
import { waitFor } from '../../support/node/wait.ts';

let lab: ContainerLab;
let users: Record<'auditor' | 'operator' | 'tenant' | 'owner', ApiSession>;

const server = '127.0.0.1';
const url = `http://${server}:9`;
const base64 = (text: string) => Buffer.from(text).toString('base64');
const env = `PASSWORD=${marker('env')}\0OTHER=${marker('otherEnv')}`;
const vm = () => `${lab.node.path}/qemu/200`;
const endpoints = '/cluster/notifications/endpoints';

/** The requests that store a secret outside a guest. */
const settings: readonly (readonly [Verb, string, Parameters])[] = [
  ['POST', '/access/users', { userid: 'ann@pve', password: marker('user'), keys: marker('userKeys') }],
  [
    'POST',
    '/access/domains',
    {
      ...{ realm: 'ldap', type: 'ldap', server1: server, base_dn: 'dc=test', user_attr: 'uid' },
      ...{ bind_dn: 'cn=reader,dc=test', password: marker('ldap') },
    },
  ],
  [
    'POST',
    '/access/domains',
    {
      ...{ realm: 'openid', type: 'openid', 'issuer-url': `https://${server}:9` },
      ...{ 'client-id': 'ryokan', 'client-key': marker('openid') },
    },
  ],
  [
    'POST',
    `${endpoints}/smtp`,
    {
      ...{ name: 'smtp', server, port: 9, 'from-address': 'a@example.test', mailto: 'b@example.test' },
      ...{ username: 'a', password: marker('smtp') },
    },
  ],
  [
    'POST',
    `${endpoints}/gotify`,
    {
      name: 'gotify',
      server: url.replace('//', `//user:${marker('gotifyLogin')}@`),
      token: marker('gotify'),
    },
  ],
  [
    'POST',
    `${endpoints}/webhook`,
    {
      ...{ name: 'webhook', method: 'post', url: `${url}/${marker('webhookUrl')}` },
      header: `name=Authorization,value=${base64(marker('webhookHeader'))}`,
      body: base64(marker('webhookBody')),
      secret: `name=key,value=${base64(marker('webhookSecret'))}`,
    },
  ],
  [
    'POST',
    '/cluster/notifications/presets',
    { preset: 'ntfy', name: 'ntfy', 'webhook-url': `${url}/${marker('topic')}`, token: marker('ntfy') },
  ],
  [
    'POST',
    '/cluster/notifications/alerts',
    { type: 'ntfy', url: `${url}/${marker('alertTopic')}`, token: marker('alertToken'), test: 0 },
  ],
  [
    'POST',
    '/cluster/notifications/alerts',
    {
      type: 'smtp',
      server,
      port: 9,
      mailto: 'it@example.com',
      username: 'it',
      password: marker('alertMail'),
      test: 0,
    },
  ],
  ['PUT', '/cluster/health/heartbeat', { url: `${url}/${marker('heartbeat')}` }],
  [
    'POST',
    '/cluster/metrics/server/influx',
    { type: 'influxdb', disable: 1, server, port: 9, influxdbproto: 'http', token: marker('influx') },
  ],
  [
    'POST',
    '/cluster/metrics/server/otel',
    {
      type: 'opentelemetry',
      disable: 1,
      server,
      port: 9,
      'otel-headers': base64(`{"Key":"${marker('otel')}"}`),
    },
  ],
  ['PUT', `/cluster/registries/${server}:9`, { username: 'a', password: marker('registry') }],
  ['PUT', '/cluster/options', { http_proxy: `http://a:${marker('proxy')}@${server}:9` }],
];

const planted = new PlantedSecrets();

/** Sends the requests that may fail as root@pam, whom no permission check stops, and waits for their tasks. */
async function sendAttempts(): Promise<void> {
  const link = await lab.node.cli('pvesh', 'create', '/access/login-link', '--output-format', 'json');
  const { code } = JSON.parse(link.stdout) as { code: string };
  const { ticket } = await lab.admin.call<{ ticket: string }>('POST', '/access/login-link/redeem', { code });
  const root = planted.watch(await logIn(lab.node.url, 'root@pam', ticket));
  for (const request of secretAttempts(lab.node.path, server, 9)) {
    const upid = /^\{"data":"(UPID:[^"]+)"/.exec(String((await root.request(...request)).body))?.[1];
    if (upid) await root.waitForTask(upid, 300);
  }
  for (const name of ['smtp', 'gotify', 'webhook', 'ntfy'])
    await root.request('POST', `/cluster/notifications/targets/${name}/test`);
  root.close();
}

async function addUser(name: string, grants: Readonly<Record<string, string>>): Promise<ApiSession> {
  const [userid, password] = [`${name}@pve`, marker(name)];
  await lab.admin.call('POST', '/access/users', { userid, password });
  for (const [path, roles] of Object.entries(grants))
    await lab.admin.call('PUT', '/access/acl', { path, roles, users: userid });
  return logIn(lab.node.url, userid, password);
}

async function useGuests(): Promise<void> {
  const { admin, node } = lab;
  const ostemplate = await busyboxApplication(lab, 'good', serve);
  await lab.create(100, { ostemplate, env, start: 1 });
  // The programs of these images print their password and exit, at once and after the start.
  const failing = (name: string, delay: string) =>
    busyboxApplication(lab, name, `${delay} echo "wrong password $PASSWORD"; exit 1`);
  await lab.create(101, { ostemplate: await failing('early', ''), env });
  await lab.set(101, { 'env-set': `KEY=${marker('firstLine')}\n${marker('secondLine')}` });
  await expect(lab.power(101, 'start')).rejects.toThrow('ryokan logs 101');
  const update = { ostemplate: await failing('late', 'nc -l -p 80 & sleep 1;'), 'backup-storage': 'local' };
  await expect(admin.run('POST', lab.path(100, '/image'), update, 300)).rejects.toThrow('ryokan logs 100');
  await lab.set(100, { cmd: marker('cmd'), entrypoint: marker('entrypoint') });

  // This one stays stopped, because a running program has its own arguments in the process list.
  await lab.create(105, { ostemplate: await busyboxApplication(lab, 'command', marker('image')) });
  await lab.create(102, { password: marker('root'), check: `command:${marker('check')}` });
  const { text } = await admin.get<{ text: string }>(lab.path(102, '/document'));
  const raw = `${text}lxc.environment: A=${marker('raw')}\n`;
  await node.cli('pvesh', 'set', lab.path(102, '/document'), '--text', raw);

  // The password of a Windows guest is not stored as a hash.
  await admin.run('POST', `${node.path}/qemu`, { vmid: 200, ostype: 'win11', cipassword: marker('cloud') });
  await admin.call('PUT', `${vm()}/config`, { check: `http:80/?key=${marker('vmCheck')}` });
  await node.cli('qm', 'set', '200', '--args', `-object secret,id=key,data=${marker('args')}`);
  await admin.run('POST', `${vm()}/snapshot`, { snapname: 'first' });
  await admin.run('POST', `${node.path}/vzdump`, { vmid: 200, storage: 'local' }, 300);
}

beforeAll(async () => {
  lab = await openContainerLab('secrets');
  planted.watch(lab.admin);
  await lab.admin.call('POST', '/access/roles', {
    roleid: 'Operator',
    privs: 'VM.Audit,VM.Backup,VM.PowerMgmt,VM.Config.CPU,Datastore.Audit,Datastore.AllocateSpace',
  });
  users = {
    auditor: await addUser('auditor', { '/': 'PVEAuditor' }),
    operator: await addUser('operator', { '/vms': 'Operator', '/storage': 'Operator' }),
    tenant: await addUser('tenant', { '/vms/300': 'PVEVMAdmin', '/storage/local': 'PVEDatastoreUser' }),
    owner: await addUser('owner', { '/vms/100': 'PVEVMAdmin', '/vms/101': 'PVEVMAdmin' }),
  };
  for (const request of settings) await lab.admin.call(...request);
  await useGuests();
  await sendAttempts();
}, 900_000);

afterAll(async () => {
  for (const session of Object.values(users ?? {})) session.close();
  await lab?.close();
});

test('has sent a marker in every declared secret', () => {
  // These keys are hexadecimal, and pass only between the nodes of a cluster.
  const betweenNodes = ['storage.volumeFetch key', 'backup.fetch key'];
  // Only a paired site may call this method.
  expect(planted.missing()).toEqual([...betweenNodes, 'partner.relink pairing-code']);
});

test('refuses a malformed request with every declared secret, without repeating the secret', async () => {
  for (const method of allMethods()) {
    const names = secretParameters(method);
    if (names.length === 0 || method.transport) continue;
    const path = method.path.replace('{node}', lab.node.name).replace(/\{.*?\}/g, '100');
    // The unknown parameter keeps the method from running. The following tests search the logs of these requests.
    const params = { ...Object.fromEntries(names.map((name) => [name, marker(method.id + name)])), none: 1 };
    const { status, reason, body } = await lab.admin.request(method.verb, path, params);
    expect.soft(status, method.id).toBeGreaterThanOrEqual(400);
    expect.soft(markersIn(`${reason} ${body}`), method.id).toEqual([]);
  }
});

test.each(['auditor', 'operator', 'tenant'] as const)(
  'shows no secret to the %s',
  async (user) => {
    const { admin, node } = lab;
    const tasks = await admin.get<{ upid: string }[]>(`${node.path}/tasks`, { limit: 500 });
    const backups = await admin.get<{ volid: string }[]>(`${node.path}/storage/local/content`, {
      content: 'backup',
    });
    const responses = await readEverything(users[user], {
      ...{ node: [node.name], 'lxc/': ['100', '101', '102', '103'], 'qemu/': ['200'], snapname: ['first'] },
      ...{ upid: tasks.map(({ upid }) => upid), volume: backups.map(({ volid }) => volid) },
      ...{ storage: ['local', 'pbs'], userid: ['ann@pve'], realm: ['ldap', 'openid'], type: ['user'] },
      ...{
        'smtp/': ['smtp', 'oauth'],
        'gotify/': ['gotify'],
        'webhook/': ['webhook', 'ntfy'],
        'server/': ['influx', 'otel'],
      },
      ...{ ipam: ['netbox'], dns: ['powerdns'], 'plugins/': ['dns'] },
    });
    expect(responses.filter(({ status }) => status === 200).length).toBeGreaterThan(20);
    const leaks = responses.flatMap(({ path, text }) => markersIn(text).map((found) => `${path}: ${found}`));
    expect(leaks).toEqual([]);
  },
  600_000,
);

test('shows the auditor no plain hash of a text with secrets', async () => {
  const { text } = await lab.admin.get<{ text: string }>(lab.path(100, '/document'));
  const { digest } = await users.auditor.get<{ digest: string }>(lab.path(100, '/config'));
  expect(digest).not.toBe(createHash('sha1').update(text).digest('hex'));
  await lab.admin.call('PUT', lab.path(100, '/config'), { digest, tags: 'checked' });
  const meta = () => users.auditor.get(`${vm()}/cloudinit/dump`, { type: 'meta' });
  const before = await meta();
  await lab.admin.call('PUT', `${vm()}/config`, { cipassword: marker('otherCloud') });
  expect(await meta()).toBe(before);
});

test('shows the variables and the output to the owner, and the names of the variables to the auditor', async () => {
  const config = (user: ApiSession) => user.get(lab.path(100, '/config'));
  expect(await config(users.owner)).toMatchObject({ env, cmd: marker('cmd') });
  expect(await config(users.auditor)).toMatchObject({ env: 'PASSWORD=**********\0OTHER=**********' });
  for (const vmid of [100, 101])
    expect(JSON.stringify(await users.owner.get(lab.path(vmid, '/output')))).toContain(marker('env'));
});

test('masks the secrets in the config of a backup, and in a raw config, for users who may not change them', async () => {
  const { admin, node } = lab;
  const backups = await admin.get<{ volid: string }[]>(`${node.path}/storage/local/content`, {
    content: 'backup',
    vmid: 100,
  });
  const saved = await users.operator.get(`${node.path}/vzdump/extractconfig`, {
    volume: backups[0]?.volid ?? '',
  });
  expect(saved).toContain('PASSWORD=**********');
  await admin.call('POST', '/access/roles', { roleid: 'System', privs: 'Sys.Modify' });
  const system = await addUser('system', { '/': 'System' });
  const { text } = await system.get<{ text: string }>(lab.path(100, '/document'));
  system.close();
  expect([text.includes('PASSWORD=**********'), markersIn(text)]).toEqual([true, []]);
  await node.cli('pvesh', 'set', lab.path(100, '/document'), '--text', text);
  expect(await lab.config(100)).toMatchObject({ env, cmd: marker('cmd') });
});

test('keeps the secrets when their masks are written back', async () => {
  const { admin, node } = lab;
  const paths = [lab.path(100, '/document'), `${vm()}/document`, `${endpoints}/webhook/webhook`];
  const stored = () =>
    Promise.all(paths.map(async (path) => ({ ...(await admin.get<object>(path)), digest: '' })));
  const writeBack = async (path: string, ...keys: string[]) => {
    const shown = await users.auditor.get<Record<string, string>>(path);
    await admin.call('PUT', path, Object.fromEntries(keys.map((key) => [key, String(shown[key])])));
  };
  const before = await stored();
  await writeBack(lab.path(100, '/config'), 'env', 'cmd', 'entrypoint');
  await writeBack(`${vm()}/config`, 'cipassword');
  await writeBack(`${endpoints}/webhook/webhook`, 'url', 'header', 'body');
  await writeBack('/cluster/options', 'http_proxy');
  expect(await stored()).toEqual(before);
  expect(JSON.stringify(await admin.get('/cluster/options'))).toContain(marker('proxy'));
  const copy = await admin.request('POST', `${node.path}/qemu`, { vmid: 201, cipassword: '**********' });
  expect(copy.status).toBe(400);
});

test('keeps the secrets out of the process list, also while the command line client runs', async () => {
  const processList = async () => (await run('ps', ['-eww', '-o', 'args'])).stdout;
  const template = ['local:vztmpl/good.tar', '--rootfs', 'local:0.1', '--start', '1'];
  const creation = lab.node.cli('pct', 'create', '110', ...template, '--env', `A=${marker('argument')}`);
  const list = await waitFor(
    async () => {
      const text = await processList();
      return /^pct create 110\s*$/m.test(text) ? text : undefined;
    },
    { timeout: 60, every: 20, what: 'the client in the process list' },
  );
  await creation;
  expect(markersIn(list + (await processList()))).toEqual([]);
});

test('writes no secret to a log, other than the output of the application itself', () => {
  const files = readdirSync(join(lab.node.dataDir, 'log'), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && !entry.parentPath.endsWith('/applications'))
    .map(({ parentPath, name }) => join(parentPath, name));
  expect(files.some((path) => path.includes('/audit/'))).toBe(true);
  const leaks = files.flatMap((path) =>
    markersIn(readFileSync(path, 'utf8')).map((found) => `${path}: ${found}`),
  );
  expect(leaks).toEqual([]);
});
