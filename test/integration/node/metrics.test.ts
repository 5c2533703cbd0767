/**
 * Connects a node with a running VM to real InfluxDB, VictoriaMetrics, Graphite and Prometheus servers.
 * test/lab/opentelemetry.test.ts covers OpenTelemetry.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import {
  carbonValue,
  findReceiver,
  freePort,
  query,
  type Receiver,
  startCarbon,
  startInfluxdb,
  startPrometheus,
  startVictoria,
} from '../../support/metrics/receivers.ts';
import { type ApiSession, tokenSession } from '../../support/node/api-session.ts';
import type { Parameters } from '../../support/node/http-client.ts';
import { projectRoot, startNode, type TestNode } from '../../support/node/node.ts';
import { waitFor } from '../../support/node/wait.ts';

const [influxdb = '', victoria = '', carbon = '', prometheus = ''] = await Promise.all(
  (['influxdb', 'victoria', 'carbon', 'prometheus'] as const).map(findReceiver),
);
const maxmem = 32 * 1024 ** 2;
const scrapePath = '/cluster/metrics/prometheus';
const rules = join(projectRoot, 'docs/guide/prometheus-alerts.yml');

let node: TestNode;
let admin: ApiSession;

beforeAll(async () => {
  node = await startNode();
  admin = await node.admin();
  // A name that looks like a number must stay text.
  await admin.run('POST', `${node.path}/qemu`, { vmid: 100, name: '123', memory: 32, scsi0: 'local:1' });
  await admin.run('POST', `${node.path}/qemu`, { vmid: 101, name: 'stopped', memory: 32 });
  await admin.run('POST', `${node.path}/vzdump`, { vmid: 101, storage: 'local' });
  await admin.run('POST', `${node.path}/qemu/100/status/start`);
});
afterAll(() => node?.stop());

async function started(starting: Promise<Receiver>): Promise<Receiver> {
  const receiver = await starting;
  onTestFinished(() => receiver.stop());
  return receiver;
}

async function addServer(id: string, options: Parameters): Promise<void> {
  await admin.call('POST', `/cluster/metrics/server/${id}`, { server: '127.0.0.1', timeout: 30, ...options });
  onTestFinished(async () => void (await admin.call('DELETE', `/cluster/metrics/server/${id}`)));
}

interface Status {
  readonly id: string;
  readonly state: string;
  readonly buffered: number;
  readonly error?: string;
}

const waitForState = (id: string, state: string) =>
  waitFor(
    async () =>
      (await admin.get<Status[]>('/cluster/metrics/status')).find(
        (row) => row.id === id && row.state === state,
      ),
    { timeout: 60, what: `the state ${state} of ${id}` },
  );

async function createToken(userid: string, roles: Readonly<Record<string, string>>): Promise<string> {
  await admin.call('POST', '/access/users', { userid });
  for (const [path, role] of Object.entries(roles))
    await admin.call('PUT', '/access/acl', {
      path,
      roles: role,
      users: userid,
      propagate: Number(role === 'PVEAuditor'),
    });
  const path = `/access/users/${userid}/token/scrape`;
  return (await admin.call<{ value: string }>('POST', path, { privsep: 0 })).value;
}

test.skipIf(!influxdb)('InfluxDB stores the node, its guests and its storages over UDP', async () => {
  const server = await started(startInfluxdb(influxdb));
  await addServer('udp', { type: 'influxdb', port: server.port });
  const firstRow = (q: string) =>
    waitFor(
      async () =>
        JSON.parse(await query(server, '/query', { db: 'proxmox', q })).results?.[0]?.series?.[0]?.values[0],
      { timeout: 60, what: () => `${q}\n${server.output()}` },
    ).then(([_time, ...values]: unknown[]) => values);
  expect(await firstRow(`SELECT "name", status, maxmem, nodename FROM system WHERE host = '123'`)).toEqual([
    '123',
    'running',
    maxmem,
    node.name,
  ]);
  expect(await firstRow(`SELECT status FROM system WHERE vmid = '101'`)).toEqual(['stopped']);
  for (const q of [
    `SELECT rd_bytes FROM blockstat WHERE vmid = '100' AND instance = 'scsi0'`,
    `SELECT actual FROM ballooninfo WHERE vmid = '100'`,
    `SELECT avg1 FROM cpustat WHERE object = 'nodes' AND host = '${node.name}'`,
    `SELECT memused FROM memory WHERE object = 'nodes'`,
    `SELECT receive FROM nics WHERE instance = 'lo'`,
    `SELECT avail FROM system WHERE object = 'storages' AND host = 'local'`,
  ])
    expect(await firstRow(q)).toEqual([expect.any(Number)]);
  expect(server.output()).not.toMatch(/failed to (parse|write)/i);
});

test.skipIf(!victoria)('the metrics of an outage arrive over HTTP once the server is back', async () => {
  const port = await freePort();
  const options = { type: 'influxdb', port, influxdbproto: 'http', token: 'a-secret-token' };
  await expect(addServer('flux', options)).rejects.toThrow('the server refused the connection');
  const first = await started(startVictoria(victoria, port));
  await addServer('flux', options);
  await waitForState('flux', 'ok');
  await first.stop();
  expect((await waitForState('flux', 'failing')).buffered).toBeGreaterThan(0);
  expect((await node.cli('metrics', 'status')).stdout).toMatch(/flux.*failing.*the server/);
  const restartedAt = Date.now();
  const second = await started(startVictoria(victoria, port));
  expect((await waitForState('flux', 'ok')).buffered).toBe(0);
  const exported = await waitFor(
    async () => {
      await query(second, '/internal/force_flush');
      return (await query(second, '/api/v1/export', { 'match[]': 'system_maxmem{vmid="100"}' })) || undefined;
    },
    { timeout: 60, what: 'the series' },
  );
  const { values, timestamps } = JSON.parse(exported.split('\n')[0] ?? '');
  expect(values[0]).toBe(maxmem);
  expect(timestamps[0]).toBeLessThan(restartedAt);

  const paths = ['/cluster/metrics/server', '/cluster/metrics/server/flux', '/cluster/metrics/status'];
  const responses = await Promise.all(paths.map((path) => admin.get(path)));
  const audit = await node.cli('audit', 'list', '--output-format', 'json');
  expect(audit.stdout).toContain('influxdbproto');
  expect(JSON.stringify([responses, audit.stdout, await node.daemonLog()])).not.toContain(options.token);
});

test.skipIf(!victoria)('an untrusted certificate is accepted only without verification', async () => {
  const pki = join(node.dataDir, 'pki');
  const tls = ['-tls', `-tlsCertFile=${pki}/node.pem`, `-tlsKeyFile=${pki}/node.key`];
  const { port } = await started(startVictoria(victoria, await freePort(), ...tls));
  const options = { type: 'influxdb', port, influxdbproto: 'https' };
  await expect(addServer('tls', options)).rejects.toThrow('could not be verified');
  await addServer('tls', { ...options, 'verify-certificate': 0 });
  await waitForState('tls', 'ok');
});

test.skipIf(!carbon).each(['tcp', 'udp'])('Graphite stores the metrics over %s', async (proto) => {
  const server = await started(startCarbon(carbon));
  await addServer('carbon', { type: 'graphite', port: server.port, proto, path: 'proxmox.office' });
  const value = (path: string) =>
    waitFor(() => carbonValue(carbon, server, `proxmox.office.${path}`), {
      timeout: 60,
      every: 500,
      what: () => `${path}\n${server.output().slice(-2000)}`,
    });
  expect(await value('qemu.100.maxmem')).toBe(maxmem);
  expect(await value(`nodes.${node.name}.memory.memtotal`)).toBeGreaterThan(0);
  expect(await value(`storages.${node.name}.local.total`)).toBeGreaterThan(0);
  await waitForState('carbon', 'ok');
  expect(server.output()).not.toContain('invalid line');
});

test.skipIf(!prometheus)(
  'promtool accepts the metrics, and each example alert fires when it should',
  async () => {
    const promtool = join(prometheus, 'usr/bin/promtool');
    const { body } = await admin.request('GET', scrapePath);
    await run(promtool, ['check', 'metrics'], { input: body.toString() });
    await run(promtool, ['check', 'rules', rules]);
    await run(promtool, ['test', 'rules', join(projectRoot, 'test/fixtures/prometheus-alerts-test.yml')]);
  },
);

test.skipIf(!prometheus)('Prometheus scrapes the node with the configuration in the manual', async () => {
  const manual = await readFile(join(projectRoot, 'docs/guide/metrics.md'), 'utf8');
  const config = (/```yaml\n([^`]+)```/.exec(manual)?.[1] ?? '')
    .replace('SECRET', await createToken('prometheus@pve', { '/': 'PVEAuditor' }))
    .replace('/etc/prometheus/prometheus-alerts.yml', rules)
    .replace('/etc/prometheus/ryokan-ca.pem', join(node.dataDir, 'pki/ca.pem'))
    .replace(/targets: .*/, `targets: ['127.0.0.1:${node.port}']`);
  const intervals = 'global: { scrape_interval: 3s, evaluation_interval: 1s }\n';
  const server = await started(startPrometheus(prometheus, intervals + config));
  const value = (expression: string) =>
    waitFor<string>(
      async () =>
        /"value":\[[\d.]+,"([^"]+)"/.exec(await query(server, '/api/v1/query', { query: expression }))?.[1],
      { timeout: 90, every: 250, what: () => `${expression}\n${server.output().slice(-2000)}` },
    ).then(Number);
  expect(await value('pve_up{id="qemu/100"} * on (id) pve_guest_info{name="123"}')).toBe(1);
  expect(await value('pve_memory_size_bytes{id="qemu/101"}')).toBe(maxmem);
  expect(await value('ryokan_backup_age_seconds{id="qemu/101"}')).toBeLessThan(3600);
  expect(
    await value('count(ALERTS{alertname="RyokanBackupTooOld"} * on (id) pve_guest_info{name="123"})'),
  ).toBe(1);
  expect(await value('ryokan_health_finding{check="initial-password",muted="0"}')).toBe(1);
});

test('a scrape omits the guests that the token cannot view', async () => {
  const secret = await createToken('limited@pve', { '/': 'PVESysAdmin', '/vms/101': 'PVEAuditor' });
  const session = tokenSession(node.url, `limited@pve!scrape=${secret}`);
  onTestFinished(() => session.close());
  const text = (await session.request('GET', scrapePath)).body.toString();
  expect(text).toContain('pve_up{id="qemu/101"} 0');
  expect(text).not.toContain('qemu/100');
});
