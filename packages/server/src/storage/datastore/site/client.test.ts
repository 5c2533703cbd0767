/** A main site that is hostile, slow or not the pinned one, played by a real TLS server. */
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { partnerStorage } from '@ryokan/api/methods/sites/partner.ts';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { makeIdentity } from '../../../cluster/pki/cluster-certificates.ts';
import { clusterFiles, dataPaths } from '../../../host/paths.ts';
import { SiteClient, type SiteLink } from './client.ts';
import { SiteDatastore } from './site-datastore.ts';

const paths = dataPaths(mkdtempSync(join(tmpdir(), 'ryokan-site-')));
const usage = { total: 3, used: 1, avail: 2, nodes: ['pve1'] };
const backup = { backup: 'vm/100/2026-01-31T23:59:59Z', size: 1, protected: 0, unreadable: 0 };
let server: Server;
let link: SiteLink;
let respond: (response: ServerResponse, request: IncomingMessage) => unknown;

const clientWith = (changes: Partial<SiteLink> = {}) => new SiteClient('hq', () => ({ ...link, ...changes }));
const query = (client = clientWith(), signal?: AbortSignal) =>
  client.call(partnerStorage, { storage: 'a' }, signal);
const send = (data: unknown) => (response: ServerResponse) => response.end(JSON.stringify({ data }));

function datastoreWith(backups: unknown, file: typeof respond = send(null)): SiteDatastore {
  respond = (response, request) => {
    if (request.url?.includes('/file?')) return file(response, request);
    return send(request.url?.includes('/backups') ? backups : usage)(response);
  };
  return new SiteDatastore(clientWith(), { storage: 'a', retries: { budgetMs: 0 } });
}

beforeAll(async () => {
  mkdirSync(paths.pki);
  await makeIdentity(paths, 'pve1', ['127.0.0.1']);
  const files = clusterFiles(paths);
  const cert = readFileSync(files.cert);
  server = createServer({ cert, key: readFileSync(files.key) }, (request, response) =>
    respond(response, request),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const addresses = [`127.0.0.1:${(server.address() as AddressInfo).port}`];
  const pins = [new X509Certificate(cert).fingerprint256];
  link = { type: 'ryokan', id: 'x', addresses, nodeAddresses: [], pins, token: 'dr:secret', keys: [] };
});

afterAll(() => {
  server.closeAllConnections();
  server.close();
  rmSync(paths.root, { recursive: true });
});

test('sends the token to no server with another certificate', async () => {
  let requests = 0;
  respond = (response) => send({ ...usage, used: ++requests })(response);
  await expect(query(clientWith({ pins: [`${'AB:'.repeat(31)}AB`] }))).rejects.toThrow(/unknown fingerprint/);
  expect(await query()).toMatchObject({ used: 1 });
});

test('drops the fields that the schema does not declare', async () => {
  respond = send({ ...usage, path: '/etc' });
  expect(await query()).toEqual(usage);
});

test.each([
  ['text', 'x'],
  ['null', null],
  ['a missing field', { total: 1 }],
  ['a path as node name', { ...usage, nodes: ['../../access'] }],
  ['an object as number', { ...usage, used: {} }],
  ['too many nodes', { ...usage, nodes: Array(257).fill('a') }],
])('rejects a response with %s', async (_, data) => {
  respond = send(data);
  await expect(query()).rejects.toThrow(/invalid response/);
});

test('stops reading an endless response', async () => {
  respond = (response) => {
    const write = () => response.write(Buffer.alloc(1024 ** 2, ' '));
    response.on('drain', write);
    write();
  };
  await expect(query()).rejects.toThrow(/too large/);
});

test('gives up on a response that trickles, with an error that permits a retry', async () => {
  respond = (response) => {
    const timer = setInterval(() => response.write(' '), 10);
    response.on('close', () => clearInterval(timer));
  };
  await expect(query(clientWith(), AbortSignal.timeout(300))).rejects.toMatchObject({ code: 'unavailable' });
});

test('follows no redirect', async () => {
  let requests = 0;
  respond = (response) => response.writeHead(302, { location: `/other/${++requests}` }).end();
  await expect(query()).rejects.toThrow(/HTTP 302/);
  expect(requests).toBe(1);
});

test("does not pass on a 401, which would end the user's session, or control characters", async () => {
  respond = (response) => response.writeHead(401).end();
  await expect(query()).rejects.toMatchObject({ code: 'state' });
  respond = (response) => response.writeHead(500).end(JSON.stringify({ message: 'a\u001b[2J\nTASK OK' }));
  await expect(query()).rejects.toThrow("site 'hq' reports: a [2J TASK OK");
});

test('rejects a listing in which a name is a path', async () => {
  expect(await datastoreWith([backup]).list()).toMatchObject([{ vmid: 100 }]);
  await expect(datastoreWith([{ ...backup, backup: `../${backup.backup}` }]).list()).rejects.toThrow(
    /invalid/,
  );
});

test('stops reading a manifest that never ends', async () => {
  const part = Buffer.alloc(8 * 1024 ** 2);
  const datastore = datastoreWith([backup], (response) => response.end(part));
  await expect(datastore.open(backup.backup)).rejects.toThrow(/too large/);
});
