import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { createKey } from '../cluster/pki/issuing.ts';
import { loadCertificate } from '../cluster/pki/node-certificate.ts';
import { MemoryStore } from '../config-store/memory-store.ts';
import { dataPaths } from '../host/paths.ts';
import { testServices, testTask } from '../node/testing/services.ts';
import type { NotificationEvent } from '../notifications/match.ts';
import type { TaskRow } from '../tasks/tasks.ts';
import { assertRenewable, orderCertificate } from './acme/certificate-tasks.ts';
import { createPlugin } from './acme/plugins.ts';
import { certificateId } from './acme/renewal-info.ts';
import { certificateCheck } from './health.ts';
import { renewIfDue } from './renewal.ts';
import { userCertificate } from './testing/certificates.fixture.ts';
import { parseWebCertificate, type WebCertificate, writeWebCertificate } from './web-certificate.ts';

let pki: string;
beforeEach(() => {
  pki = mkdtempSync(join(tmpdir(), 'ryokan-pki-'));
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(pki, { recursive: true });
});

/** A node with a certificate for 90 days. Times are given in hours from now. */
async function nodeWith(source: WebCertificate['source']) {
  const start = Date.now();
  await loadCertificate(pki, 'pve1');
  const install = async () => {
    const { cert, key } = await userCertificate(pki);
    const installed = parseWebCertificate(cert, key, source);
    await writeWebCertificate(pki, installed);
    return installed;
  };
  const web = await install();
  const started: Partial<TaskRow>[] = [];
  const sent: NotificationEvent[] = [];
  const parts = {
    store: new MemoryStore(),
    paths: { root: pki, pki },
    settings: { node: 'pve1' },
    tasks: {
      start: async () => String(started.push({}) - 1),
      get: (upid: string) => started[Number(upid)] as TaskRow,
    },
    notify: async (event: NotificationEvent) => void sent.push(event),
  };
  return {
    store: parts.store,
    started,
    sent,
    install,
    endTask: (status: string) => Object.assign(started.at(-1) ?? {}, { endtime: 1, status }),
    tick: (hours: number, current = web) => renewIfDue(parts, current, start + hours * 3600_000),
    findings: async (hours: number) => certificateCheck(parts, () => start + hours * 3600_000).run(),
  };
}

const due = 61 * 24;

test('starts one renewal after two thirds of the lifetime', async () => {
  const { tick, started } = await nodeWith('acme');
  await tick(59 * 24);
  expect(started).toHaveLength(0);
  await tick(due);
  await tick(due + 5);
  expect(started).toHaveLength(1);
});

test('never renews an uploaded certificate, and reports its expiry', async () => {
  const { tick, started, findings } = await nodeWith('upload');
  await tick(100 * 24);
  expect(started).toHaveLength(0);
  expect(await findings(due)).toEqual([]);
  expect(await findings(70 * 24)).toMatchObject([{ id: 'certificate-expiry', severity: 'warning' }]);
  expect(await findings(85 * 24)).toMatchObject([{ id: 'certificate-expiry', severity: 'danger' }]);
  expect((await findings(390 * 24)).map(({ id }) => id)).toEqual([
    'certificate-expiry',
    'node-certificate-expiry',
  ]);
});

test('notifies on the first failure only, and doubles the delay', async () => {
  const { tick, started, sent, endTask, findings } = await nodeWith('acme');
  await tick(due);
  endTask('port 80 is closed');
  await tick(due);
  expect(sent).toMatchObject([{ severity: 'error', text: expect.stringContaining('port 80 is closed') }]);
  expect(await findings(due)).toMatchObject([{ id: 'certificate-renewal', evidence: 'port 80 is closed' }]);
  await tick(due + 0.9);
  expect(started).toHaveLength(1);
  await tick(due + 1);
  endTask('still closed');
  for (const hours of [1, 2.9]) await tick(due + hours);
  expect([started.length, sent.length]).toEqual([2, 1]);
  await tick(due + 3);
  expect(started).toHaveLength(3);
});

test('does not order again at once if the new certificate is already due', async () => {
  const { tick, started, sent, endTask, install } = await nodeWith('acme');
  await tick(due);
  const renewed = await install();
  endTask('OK');
  await tick(due);
  await tick(due + 0.5, renewed);
  expect([started.length, sent.length]).toEqual([1, 0]);
});

test('reports missing ACME settings before the renewal is due, and a damaged file', async () => {
  const { findings } = await nodeWith('acme');
  expect(await findings(0)).toMatchObject([{ evidence: expect.stringContaining('no ACME domains') }]);
  writeFileSync(join(pki, 'web.pem'), 'garbage');
  expect(await findings(0)).toMatchObject([
    { id: 'certificate-damaged', severity: 'danger', remedy: expect.stringContaining('pvenode cert') },
  ]);
});

test('reports a certificate in the chain that expires before the leaf', async () => {
  const { findings } = await nodeWith('upload');
  const { leaf, key } = await userCertificate(pki);
  // Any certificate that is not self-signed counts as an intermediate.
  const intermediate = await userCertificate(pki, { days: 40 });
  await writeWebCertificate(pki, parseWebCertificate(leaf + intermediate.cert, key, 'upload'));
  expect(await findings(0)).toEqual([]);
  expect(await findings(20 * 24)).toMatchObject([{ id: 'certificate-chain-expiry', severity: 'warning' }]);
  expect(await findings(41 * 24)).toMatchObject([{ id: 'certificate-chain-expiry', severity: 'danger' }]);
});

test('reports a certificate that is not valid yet', async () => {
  const { findings } = await nodeWith('upload');
  expect(await findings(-72)).toMatchObject([{ id: 'certificate-not-yet-valid', severity: 'danger' }]);
  expect(await findings(0)).toEqual([]);
});

test('reports a missing acme.sh or provider script before the renewal is due', async () => {
  const { store, findings } = await nodeWith('acme');
  await createPlugin(store, { id: 'dns', type: 'dns', api: 'cf' }, 'test');
  await store.commit(
    [],
    [
      { path: 'priv/acme/default', text: JSON.stringify({ directory: '', location: '', key: '' }) },
      { path: 'nodes/pve1/config', text: 'acmedomain0: a.example.org,plugin=dns\n' },
    ],
  );
  vi.stubEnv('RYOKAN_ACME_SH', pki);
  const reported = (text: string) => [{ id: 'certificate-renewal', evidence: expect.stringContaining(text) }];
  expect(await findings(0)).toMatchObject(reported('apt install acme.sh'));
  writeFileSync(join(pki, 'acme.sh'), '');
  expect(await findings(0)).toMatchObject(reported("no DNS provider 'cf'"));
  mkdirSync(join(pki, 'dnsapi'));
  writeFileSync(join(pki, 'dnsapi/dns_cf.sh'), '');
  expect(await findings(0)).toEqual([]);
});

test("reports the expiry of the node's certificate authority", async () => {
  const { findings } = await nodeWith('upload');
  const severityAfter = async (days: number) =>
    (await findings(days * 24)).find(({ id }) => id === 'node-authority-expiry')?.severity;
  expect(await Promise.all([3500, 3600, 3645, 3700].map(severityAfter))).toEqual([
    undefined,
    'warning',
    'danger',
    'danger',
  ]);
});

type Reply = [status: number, retryAfter: number, body: object];

/** Gives the node an account on a scripted ACME server. Returns the orders and the queries that it receives. */
async function scriptedAuthority(store: MemoryStore, windowDays: () => number, orderReplies: Reply[] = []) {
  const seen = { queries: [] as string[], orders: [] as { replaces?: string; time: number }[] };
  const inDays = (days: number) => new Date(Date.now() + days * 86_400_000).toISOString();
  const replyTo = (path: string, body: string): Reply => {
    if (path.startsWith('/info/')) {
      seen.queries.push(path.slice('/info/'.length));
      return [200, 7200, { suggestedWindow: { start: inDays(windowDays()), end: inDays(windowDays() + 1) } }];
    }
    if (path !== '/order')
      return [200, 0, { newNonce: `${url}/nonce`, newOrder: `${url}/order`, renewalInfo: `${url}/info` }];
    seen.orders.push({
      ...JSON.parse(String(Buffer.from(JSON.parse(body).payload, 'base64url'))),
      time: Date.now(),
    });
    return orderReplies.shift() ?? [500, 0, {}];
  };
  const server = createServer(async (request, response) => {
    const [status, seconds, body] = replyTo(request.url ?? '', (await request.toArray()).join(''));
    response
      .writeHead(status, { 'retry-after': String(seconds), 'replay-nonce': 'a' })
      .end(JSON.stringify(body));
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const url: string = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const account = { key: createKey(), directory: url, location: `${url}/1`, account: { status: 'valid' } };
  await store.commit(
    [],
    [
      { path: 'priv/acme/default', text: JSON.stringify(account) },
      { path: 'nodes/pve1/config', text: 'acmedomain0: pve.example.org\n' },
    ],
  );
  return seen;
}

test('encodes a serial number whose first bit is set with a leading zero', () => {
  const raw = Buffer.from('0603551d2304183016801469885b6b87464041e1b37b847ba0ae2cde01c8d4', 'hex');
  expect(certificateId({ raw, serialNumber: '87654321' })).toBe('aYhba4dGQEHhs3uEe6CuLN4ByNQ.AIdlQyE');
});

test('renews early when the authority moves the window, and queries only as often as it asks', async () => {
  const { store, tick, started } = await nodeWith('acme');
  let days = 60;
  const { queries } = await scriptedAuthority(store, () => days);
  await tick(0);
  days = -2;
  await tick(1);
  expect([queries.length, started.length]).toEqual([1, 0]);
  await tick(2);
  expect([queries.length, started.length]).toEqual([2, 1]);
  assertRenewable(pki, false);
});

test('renews in time although the window is after the expiry', async () => {
  const { store, tick, started } = await nodeWith('acme');
  await scriptedAuthority(store, () => 200);
  await tick(due);
  expect(started).toHaveLength(0);
  await tick(68 * 24);
  expect(started).toHaveLength(1);
});

test('waits for a busy authority, and starts no renewal until its rate limit has ended', async () => {
  const { store, tick, started, endTask } = await nodeWith('acme');
  const { queries, orders } = await scriptedAuthority(store, () => -2, [
    [409, 0, { detail: 'already replaced' }],
    [503, 1, {}],
    [429, 30 * 3600, { detail: 'too many certificates' }],
  ]);
  await tick(0);
  const services = testServices({ store, paths: { ...dataPaths(pki), pki } });
  await expect(orderCertificate(services, testTask(), () => {})).rejects.toThrow(
    /after .*too many certificates/,
  );
  expect(orders.map(({ replaces }) => replaces)).toEqual([queries[0], undefined, undefined]);
  expect((orders[2]?.time ?? 0) - (orders[1]?.time ?? 0)).toBeGreaterThan(900);
  endTask('rate limit');
  for (const hours of [1, 29]) await tick(hours);
  expect(started).toHaveLength(1);
  await tick(31);
  expect(started).toHaveLength(2);
});
