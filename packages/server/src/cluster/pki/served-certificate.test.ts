import { X509Certificate } from 'node:crypto';
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { secureContextOf } from '../../host/net/peer-https-agent.ts';
import { createAuthority, createKey, issueCertificate } from './issuing.ts';
import { loadCertificate, replaceAuthority } from './node-certificate.ts';
import { readServedCertificate, ServedCertificate } from './served-certificate.ts';

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'ryokan-pki-'));
});
afterEach(() => rmSync(folder, { recursive: true }));

const read = (name: string) => readFileSync(join(folder, name), 'utf8');
const published = () => readServedCertificate(folder).fingerprint;
const users = (canChange = true, areAllOnline = true) => ({
  canChange: () => canChange,
  areAllNodesOnline: () => areAllOnline,
  reload: vi.fn(),
  announce: vi.fn(),
});

async function installExpiring(authority = { cert: read('ca.pem'), key: read('ca.key') }): Promise<void> {
  const key = createKey();
  const request = {
    commonName: 'pve1',
    days: 20,
    key,
    altNames: ['DNS:pve1', 'DNS:localhost', 'IP:127.0.0.1', 'IP:::1'],
    usages: ['serverAuth'] as const,
  };
  writeFileSync(join(folder, 'node.pem'), await issueCertificate(folder, authority, request));
  writeFileSync(join(folder, 'node.key'), key);
}

test('issues certificates that are still valid when a clock in local time is set back to UTC', async () => {
  await loadCertificate(folder, 'pve1');
  for (const name of ['ca.pem', 'node.pem'])
    expect(Date.parse(new X509Certificate(read(name)).validFrom)).toBeLessThan(Date.now() - 14 * 3600_000);
});

test.each(['pve1', 'n'.repeat(63)])('gives each authority of the node %s a name of its own', async (node) => {
  await loadCertificate(folder, node);
  const first = new X509Certificate(read('ca.pem')).subject;
  rmSync(join(folder, 'ca.pem'));
  await loadCertificate(folder, node);
  expect(new X509Certificate(read('ca.pem')).subject).not.toBe(first);
});

test('serves a replaced authority once all nodes are online, and keeps a copy of the old one', async () => {
  const served = await ServedCertificate.open(folder, 'pve1');
  const [old, authority] = [served.fingerprint, read('ca.pem')];
  await replaceAuthority(folder, 'pve1');
  await served.reconcile(users(true, false));
  expect(published()).toBe(old);
  await served.reconcile(users());
  expect(read('ca.pem.replaced')).toBe(authority);
  expect(served.cert).toContain(read('ca.pem'));
  expect(new X509Certificate(served.cert).verify(new X509Certificate(read('ca.pem')).publicKey)).toBe(true);
  expect(new X509Certificate(served.cert).issuer).not.toBe(new X509Certificate(authority).subject);
});

test('reloads a renewed certificate before it publishes and announces it', async () => {
  const served = await ServedCertificate.open(folder, 'pve1');
  const old = served.fingerprint;
  await installExpiring();
  const expiring = read('node.pem');
  const seen: string[] = [];
  await served.reconcile({
    ...users(),
    reload: () => void seen.push(published()),
    announce: async () => void seen.push(published()),
  });
  expect(read('node.pem')).not.toBe(expiring);
  expect(served.fingerprint).not.toBe(old);
  expect(seen).toEqual([old, served.fingerprint]);
  expect(readServedCertificate(folder)).toMatchObject({ cert: served.cert, key: served.key });
});

test('keeps the published certificate while the other nodes could not learn a new one', async () => {
  const served = await ServedCertificate.open(folder, 'pve1');
  const old = served.fingerprint;
  await installExpiring();
  await served.reconcile(users(false));
  expect([served.fingerprint, published()]).toEqual([old, old]);
});

test('a cluster member renews neither at its start nor while another node is offline', async () => {
  const old = (await ServedCertificate.open(folder, 'pve1')).fingerprint;
  await installExpiring();
  const served = await ServedCertificate.open(folder, 'pve1', { isMember: true });
  await served.reconcile(users(true, false));
  expect([served.fingerprint, published()]).toEqual([old, old]);
  await served.reconcile(users());
  expect(published()).not.toBe(old);
});

test('waits until a user has replaced both the certificate and its key', async () => {
  const served = await ServedCertificate.open(folder, 'pve1');
  const own = await loadCertificate(join(folder, 'own'), 'www');
  const gateway = users(true, false);
  copyFileSync(join(folder, 'own/node.pem'), join(folder, 'node.pem'));
  await served.reconcile(gateway);
  expect(gateway.reload).not.toHaveBeenCalled();
  copyFileSync(join(folder, 'own/node.key'), join(folder, 'node.key'));
  await served.reconcile(gateway);
  expect(published()).toBe(own.fingerprint);
});

test("never replaces a user's certificate that is about to expire", async () => {
  await ServedCertificate.open(folder, 'pve1');
  await installExpiring(await createAuthority(folder, { commonName: 'Example CA', days: 100 }));
  const own = read('node.pem');
  const served = await ServedCertificate.open(folder, 'pve1');
  await served.reconcile(users());
  expect(served.cert).toContain(own);
});

test('does not postpone a renewal once the served certificate is about to expire', async () => {
  const served = await ServedCertificate.open(folder, 'pve1');
  const old = served.fingerprint;
  const clock = vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 395 * 24 * 3600_000);
  await served.reconcile(users(false)).finally(() => clock.mockRestore());
  expect(published()).not.toBe(old);
});

test.each([
  ['ca.key', false],
  ['ca.pem', false],
  ['ca.pem', true],
])('issues a certificate from the new CA after the loss of %s (member: %s)', async (name, isMember) => {
  await ServedCertificate.open(folder, 'pve1');
  rmSync(join(folder, name));
  const served = await ServedCertificate.open(folder, 'pve1', { isMember });
  expect(new X509Certificate(served.cert).verify(new X509Certificate(read('ca.pem')).publicKey)).toBe(true);
});

test('renews a node certificate from an earlier CA once all nodes are online', async () => {
  const served = await ServedCertificate.open(folder, 'pve1');
  const old = served.fingerprint;
  await installExpiring(await createAuthority(folder, { commonName: 'Ryokan node authority', days: 100 }));
  const expiring = read('node.pem');
  await served.reconcile(users(true, false));
  expect(published()).toBe(old);
  await served.reconcile(users());
  expect(read('node.pem')).not.toBe(expiring);
});

test('loads the identity once for the connections to all nodes, and again after it has changed', async () => {
  const first = secureContextOf(await loadCertificate(folder, 'pve1'));
  expect(secureContextOf(readServedCertificate(folder))).toBe(first);
  expect(secureContextOf(await loadCertificate(join(folder, 'other'), 'pve2'))).not.toBe(first);
});
