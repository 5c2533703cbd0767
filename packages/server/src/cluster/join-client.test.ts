import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { userCertificate } from '../certificates/testing/certificates.fixture.ts';
import { clusterFiles, dataPaths } from '../host/paths.ts';
import { fetchTrustedFingerprint, JoinClient } from './join-client.ts';
import { makeIdentity } from './pki/cluster-certificates.ts';

const paths = dataPaths(mkdtempSync(join(tmpdir(), 'ryokan-join-')));
let target: { hostname: string; fingerprint: string };
let close: () => void;
/** Path and form data of each request from the joining node. */
let calls: (readonly [path: string, form: Readonly<Record<string, string>>])[] = [];
let secondFactor: string | undefined;
const isOld = false;

/** Simulates a cluster member on which root@pam has the password `right` and optionally a second factor. */
function respond(path: string, form: Readonly<Record<string, string>>): object | undefined {
  if (path === '/cluster/config/join-token') return { token: 'made' };
  if (path !== '/access/ticket') return {};
  if (form['tfa-challenge'] === 'asked')
    return form.password === secondFactor ? { ticket: 'logged in', CSRFPreventionToken: 'csrf' } : undefined;
  if (form.password !== 'right') return undefined;
  return secondFactor === undefined
    ? { ticket: 'logged in', CSRFPreventionToken: 'csrf' }
    : { ticket: 'asked', NeedTFA: 1 };
}

beforeAll(async () => {
  mkdirSync(paths.pki);
  await makeIdentity(paths, 'pve1', ['127.0.0.1']);
  const { cert, key } = clusterFiles(paths);
  const server = createServer(
    { cert: readFileSync(cert), key: readFileSync(key) },
    async (request, response) => {
      const path = (request.url ?? '').replace('/api2/json', '');
      const form = Object.fromEntries(new URLSearchParams(await text(request)));
      calls.push([path, form]);
      const data = respond(path, form);
      if (isOld && path.endsWith('/preview')) response.writeHead(401, 'No ticket').end();
      else if (data) response.end(JSON.stringify({ data }));
      else response.writeHead(401, 'authentication failure').end();
    },
  );
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as AddressInfo;
  const { fingerprint256: fingerprint } = new X509Certificate(readFileSync(cert));
  target = { hostname: `127.0.0.1:${port}`, fingerprint };
  close = () => server.close();
});
afterAll(() => {
  close();
  rmSync(paths.root, { recursive: true, force: true });
});
beforeEach(() => {
  calls = [];
  secondFactor = undefined;
});

it('exchanges the root@pam password for a join token and sends only the token afterward', async () => {
  const client = await JoinClient.open({ ...target, password: 'right' });
  await client.preview(['10.0.0.2'], 8006);
  expect(calls.map(([path]) => path)).toEqual([
    '/access/ticket',
    '/cluster/config/join-token',
    '/cluster/config/preview',
  ]);
  expect(calls[2]?.[1]).toEqual({ addresses: '10.0.0.2', port: '8006', 'join-token': 'made' });
});

it.each([
  ['a one-time code', '123456', 'totp:123456'],
  ['a recovery key', 'aaaa-bbbb-cccc-dddd', 'recovery:aaaa-bbbb-cccc-dddd'],
])('accepts %s as the second factor', async (_name, otp, sent) => {
  secondFactor = sent;
  expect((await JoinClient.open({ ...target, password: 'right', otp })).token).toBe('made');
  await expect(JoinClient.open({ ...target, password: 'right', otp: '000000' })).rejects.toThrow(
    'authentication failure',
  );
});

it('explains how to proceed when the second factor is missing', async () => {
  secondFactor = 'totp:123456';
  await expect(JoinClient.open({ ...target, password: 'right' })).rejects.toThrow(
    /--otp.*'pvecm token' there/,
  );
});

it('sends no further request after a wrong password or a fingerprint mismatch', async () => {
  await expect(JoinClient.open({ ...target, password: 'wrong' })).rejects.toThrow('authentication failure');
  expect(calls).toHaveLength(1);
  const wrongFingerprint = { ...target, fingerprint: 'AB:CD', password: 'right' };
  await expect(JoinClient.open(wrongFingerprint)).rejects.toThrow();
  // The password was not sent.
  expect(calls).toHaveLength(1);
});

it('needs no fingerprint for a certificate from an authority that was added to the node', async () => {
  const { cert, key, ca, fingerprint } = await userCertificate(paths.root);
  const server = createServer({ cert, key }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  await expect(fetchTrustedFingerprint('127.0.0.1', port)).rejects.toThrow('Specify its fingerprint');
  writeFileSync(join(paths.root, 'ca.pem'), ca);
  vi.stubEnv('SSL_CERT_FILE', join(paths.root, 'ca.pem'));
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(await fetchTrustedFingerprint('127.0.0.1', port)).toBe(fingerprint);
});
