import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { runDryRun, withDryRunSupport } from '../../config-store/dry-run.ts';
import { MemoryStore } from '../../config-store/memory-store.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import type { Logger } from '../../host/log.ts';
import { credentialPath, publicOptions, requireMetricServer, statusCfg } from './config.ts';
import { createMetricServer, removeMetricServer, type ServerChange, updateMetricServer } from './edit.ts';
import { MetricSender } from './sender.ts';
import { sampleSnapshot } from './testing/snapshot.fixture.ts';

let store: ConfigStore;
let requests: string[];
let status: number;
let body: string;
let address: { server: string; port: number };

const server = createServer((request, response) => {
  requests.push(`${request.method} ${request.url} ${request.headers.authorization}`);
  request.resume().on('end', () => response.writeHead(status).end(body));
});

beforeEach(async () => {
  store = withDryRunSupport(new MemoryStore());
  [requests, status, body] = [[], 204, ''];
  await once(server.listen(0, '127.0.0.1'), 'listening');
  address = { server: '127.0.0.1', port: (server.address() as AddressInfo).port };
});
afterEach(() => new Promise((resolve) => server.close(resolve)));

const change = (values: ServerChange['values'], more: Partial<ServerChange> = {}): ServerChange => ({
  values,
  author: 'root@pam',
  reach: 'any',
  ...more,
});
const flux = (values: ServerChange['values'] = {}, more: Partial<ServerChange> = {}) =>
  change({ ...address, influxdbproto: 'http', timeout: 60, token: 'hush', ...values }, more);
const base64 = (value: unknown) => Buffer.from(JSON.stringify(value)).toString('base64');

/** Runs one round and returns the reason of each failure. */
async function sendOnce(): Promise<string[]> {
  const log = partial<Logger>({ warn() {}, info() {} });
  const sender = new MetricSender({ store, log, collect: async () => sampleSnapshot() });
  await sender.round();
  return sender.deliveries().flatMap(([, { failure }]) => (failure ? String(failure.reason) : []));
}

it('stores the token apart from the section, keeps it in a change and removes it with the server', async () => {
  await createMetricServer(store, 'flux', 'influxdb', flux({ 'api-path-prefix': '/db/' }));
  await updateMetricServer(store, 'flux', change({ bucket: 'a&b' }, { removed: ['api-path-prefix'] }));
  expect(await sendOnce()).toEqual([]);
  expect(requests).toEqual([
    'GET /db/health Token hush',
    'GET /health Token hush',
    'POST /api/v2/write?org=proxmox&bucket=a%26b Token hush',
  ]);
  expect(store.get(statusCfg)?.text).not.toContain('hush');
  await removeMetricServer(store, 'flux', 'root@pam');
  expect(store.list('priv/')).toEqual([]);
});

it('changes neither the section nor the token if the connection test fails', async () => {
  await createMetricServer(store, 'flux', 'influxdb', flux());
  const before = store.list('');
  status = 401;
  await expect(updateMetricServer(store, 'flux', change({ token: 'other', bucket: 'b' }))).rejects.toThrow(
    'refused the credentials',
  );
  expect(store.list('')).toEqual(before);
});

it('contacts no server in a dry run or while it is disabled', async () => {
  await runDryRun(store, () => createMetricServer(store, 'flux', 'influxdb', flux()));
  await createMetricServer(store, 'flux', 'influxdb', flux({ disable: true }));
  await sendOnce();
  expect(requests).toEqual([]);
});

it.each([
  ['influxdb', { influxdbproto: 'http' }],
  ['influxdb', { influxdbproto: 'udp' }],
  ['graphite', { proto: 'tcp' }],
  ['opentelemetry', { 'otel-protocol': 'http' }],
] as const)("applies the author's egress policy to %s %j, also when sending", async (type, values) => {
  const limited = (disable: boolean) => change({ ...address, ...values, disable }, { reach: 'network' });
  await expect(createMetricServer(store, 'one', type, limited(false))).rejects.toMatchObject({
    code: 'forbidden',
  });
  await createMetricServer(store, 'one', type, limited(true));
  const text = store.get(statusCfg)?.text.replace('disable 1', 'disable 0') ?? '';
  await store.commit([], [{ path: statusCfg, text }]);
  expect(await sendOnce()).toEqual([expect.stringContaining('no permission')]);
  expect(requests).toEqual([]);
});

it('uses the headers in a file from Proxmox VE, hides them, and moves them at the next change', async () => {
  const headers = base64({ Authorization: 'Bearer hush' });
  const text = `opentelemetry: otel\n\tserver 127.0.0.1\n\tport ${address.port}\n\totel-protocol http\n\totel-headers ${headers}\n`;
  await store.commit([], [{ path: statusCfg, text }]);
  await sendOnce();
  expect(requests).toEqual(['POST /v1/metrics Bearer hush']);
  expect(publicOptions(requireMetricServer(store, 'otel'))).toEqual({ ...address, 'otel-protocol': 'http' });
  await updateMetricServer(store, 'otel', change({ disable: true }));
  expect(store.get(statusCfg)?.text).not.toContain(headers);
  expect(store.get(credentialPath('otel'))?.text).toBe(headers);
});

it('reports an invalid stored option instead of using its default, and serves the other servers', async () => {
  const section = (id: string, protocol: string) =>
    `influxdb: ${id}\n\tserver 127.0.0.1\n\tport ${address.port}\n\tinfluxdbproto ${protocol}\n\n`;
  await store.commit([], [{ path: statusCfg, text: section('bad', 'htps') + section('good', 'http') }]);
  expect(await sendOnce()).toEqual(['the option influxdbproto is missing or invalid']);
  expect(requests).toHaveLength(1);
});

it.each([
  ['graphite', { bucket: 'b' }, 'bucket'],
  ['influxdb', { token: 'a\nb' }, 'token'],
  ['opentelemetry', { 'otel-headers': 'hush' }, 'otel-headers'],
  ['opentelemetry', { 'otel-headers': base64({ a: 'b\r\nc: d' }) }, 'otel-headers'],
  ['opentelemetry', { 'otel-resource-attributes': base64([1]) }, 'otel-resource-attributes'],
] as const)('rejects %s with %j', async (type, values, key) => {
  const created = createMetricServer(store, 'one', type, change({ ...address, ...values, disable: true }));
  await expect(created).rejects.toMatchObject({ errors: { [key]: expect.any(String) } });
});

it('rejects a name in use, an outdated digest and the removal of the address', async () => {
  await createMetricServer(store, 'flux', 'influxdb', flux());
  await expect(createMetricServer(store, 'flux', 'influxdb', flux())).rejects.toThrow('already exists');
  const update = (more: Partial<ServerChange>) => updateMetricServer(store, 'flux', change({}, more));
  await expect(update({ digest: 'old' })).rejects.toMatchObject({ code: 'conflict' });
  await expect(update({ removed: ['server'] })).rejects.toMatchObject({ code: 'parameter' });
});

it.each([
  ['{"partialSuccess":{"rejectedDataPoints":"57"}}', ['the server rejected 57 data points']],
  ['{"partialSuccess":{"rejectedDataPoints":2,"errorMessage":"cut', ['the server rejected 2 data points']],
  ['{"partialSuccess":{"rejectedDataPoints":"0","errorMessage":"advice"}}', []],
  ['{"partialSuccess":{}}', []],
])('reports the data points that an OpenTelemetry collector rejects with %s', async (response, failures) => {
  await createMetricServer(store, 'otel', 'opentelemetry', change({ ...address, 'otel-protocol': 'http' }));
  [status, body] = [200, response];
  expect(await sendOnce()).toEqual(failures);
});

it('asks for the token again before it goes to another server or over a weaker connection', async () => {
  await createMetricServer(store, 'flux', 'influxdb', flux({ influxdbproto: 'https', disable: true }));
  const update = (values: ServerChange['values'], author = 'ops@pve') =>
    updateMetricServer(store, 'flux', change(values, { author }));
  const changes = [
    { server: 'localhost' },
    { port: 1 },
    { 'api-path-prefix': 'x' },
    { 'verify-certificate': false },
  ];
  for (const values of [...changes, { influxdbproto: 'http', disable: false }])
    await expect(update(values)).rejects.toMatchObject({ errors: { token: expect.any(String) } });
  expect(requests).toEqual([]);
  await update({ ...address, 'verify-certificate': true, bucket: 'other' });
  await update({ server: 'localhost', token: 'hush' });
  await update({ port: 1 }, 'root@pam');
});
