import { X509Certificate } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { hostname, tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { createKey, issueCertificate } from '../cluster/pki/issuing.ts';
import { isIssuedByNode, loadCertificate, reissueIdentity } from '../cluster/pki/node-certificate.ts';
import { ServedCertificate } from '../cluster/pki/served-certificate.ts';
import { MemoryStore } from '../config-store/memory-store.ts';
import { adoptInstalledCertificate } from './adoption.ts';
import { certificateCheck } from './health.ts';
import { userCertificate } from './testing/certificates.fixture.ts';
import { parseWebCertificate, readWebCertificate, replaceWebCertificate } from './web-certificate.ts';

let pki: string;
beforeEach(() => {
  pki = mkdtempSync(join(tmpdir(), 'ryokan-pki-'));
});
afterEach(() => rmSync(pki, { recursive: true }));

const read = (name: string) => readFileSync(join(pki, name), 'utf8');
const write = (name: string, text: string) => writeFileSync(join(pki, name), text);
const adopt = (onSetAside = async (_file: string) => {}) =>
  adoptInstalledCertificate(pki, 'pve1', readWebCertificate(pki), onSetAside);
const webFingerprint = () => readWebCertificate(pki)?.leaf.fingerprint256;
const cluster = (areAllOnline: boolean) => ({
  canChange: () => true,
  areAllNodesOnline: () => areAllOnline,
  reload() {},
  async announce() {},
});

test('an upgraded member keeps its pinned certificate until all nodes can learn the new identity', async () => {
  await loadCertificate(pki, 'pve1');
  const own = await userCertificate(pki, { days: 20 });
  write('node.pem', own.cert);
  write('node.key', own.key);
  const served = await ServedCertificate.open(pki, 'pve1', { isMember: true });
  await adopt();
  await served.reconcile(cluster(false));
  expect([served.fingerprint, webFingerprint()]).toEqual([own.fingerprint, own.fingerprint]);
  await served.reconcile(cluster(true));
  expect(served.fingerprint).not.toBe(own.fingerprint);
  expect(isIssuedByNode(pki)).toBe(true);
  expect(readWebCertificate(pki)).toMatchObject({ cert: own.cert, source: 'upload' });
});

test('a deploy hook changes the web certificate and leaves the identity as it was', async () => {
  const served = await ServedCertificate.open(pki, 'pve1');
  const identity = [served.fingerprint, read('node.pem'), read('node.key')];
  const own = await userCertificate(pki);
  write('node.pem', own.cert);
  expect(await adopt()).toBe(false);
  write('node.key', own.key);
  await served.reconcile(cluster(true));
  expect(await adopt()).toBe(true);
  expect(webFingerprint()).toBe(own.fingerprint);

  // The hook reuses its key, and the check runs between its two writes.
  const renewed = await userCertificate(pki, { key: own.key });
  write('node.pem', renewed.cert);
  await adopt();
  write('node.key', own.key);
  await adopt();
  await served.reconcile(cluster(true));
  expect(webFingerprint()).toBe(renewed.fingerprint);
  expect([served.fingerprint, read('node.pem'), read('node.key')]).toEqual(identity);
});

test('follows the targets of symbolic links until the certificate is removed', async () => {
  await ServedCertificate.open(pki, 'pve1');
  const deploy = async () => {
    const own = await userCertificate(pki);
    write('live.pem', own.cert);
    write('live.key', own.key);
    return own;
  };
  const first = await deploy();
  for (const type of ['pem', 'key']) {
    rmSync(join(pki, `node.${type}`));
    symlinkSync(`live.${type}`, join(pki, `node.${type}`));
  }
  await adopt();
  expect([webFingerprint(), read('live.key')]).toEqual([first.fingerprint, first.key]);
  const second = await deploy();
  await adopt();
  expect(webFingerprint()).toBe(second.fingerprint);
  await replaceWebCertificate(pki, undefined);
  await adopt();
  expect([webFingerprint(), read('live.key')]).toEqual([undefined, second.key]);
});

test("keeps a copy of a user's certificate whose key is missing at a start", async () => {
  await ServedCertificate.open(pki, 'pve1');
  const own = await userCertificate(pki);
  write('node.pem', own.cert);
  await ServedCertificate.open(pki, 'pve1');
  expect(read('node.pem.unmatched')).toBe(own.cert);
});

test('keeps an ACME certificate when a deploy hook runs, and reports the unused one once', async () => {
  await ServedCertificate.open(pki, 'pve1');
  const [ordered, deployed] = [await userCertificate(pki), await userCertificate(pki)];
  await replaceWebCertificate(pki, parseWebCertificate(ordered.cert, ordered.key, 'acme'));
  write('node.pem', deployed.cert);
  write('node.key', deployed.key);
  const reported: string[] = [];
  const report = async (file: string) => void reported.push(readFileSync(file, 'utf8'));
  await adopt(report);
  await adopt(report);
  expect(readWebCertificate(pki)).toMatchObject({ cert: ordered.cert, source: 'acme' });
  expect(reported).toEqual([deployed.key + deployed.cert]);
  expect(isIssuedByNode(pki)).toBe(true);
});

test('saves and reports an uploaded certificate that a hook replaces, but not the renewals of the hook', async () => {
  await ServedCertificate.open(pki, 'pve1');
  const uploaded = await userCertificate(pki);
  await replaceWebCertificate(pki, parseWebCertificate(uploaded.cert, uploaded.key, 'upload'));
  const reported: string[] = [];
  for (const deployed of [await userCertificate(pki), await userCertificate(pki)]) {
    write('node.pem', deployed.cert);
    write('node.key', deployed.key);
    await adopt(async (file) => void reported.push(readFileSync(file, 'utf8')));
    expect(webFingerprint()).toBe(deployed.fingerprint);
  }
  expect(reported).toEqual([uploaded.key + uploaded.cert]);
});

test.each([
  ['pve.example.org', ['DNS:pve.example.org']],
  ['pve1', ['DNS:pve1', 'DNS:pve.example.org']],
  ['pve1', ['DNS:pve1', 'DNS:localhost', 'DNS:pve.example.org', 'IP:127.0.0.1', 'IP:::1']],
])(
  "adopts a certificate for %s %j that the user has signed with the node's CA",
  async (commonName, altNames) => {
    await loadCertificate(pki, 'pve1');
    const [authority, key] = [{ cert: read('ca.pem'), key: read('ca.key') }, createKey()];
    const request = { commonName, altNames, key, days: 20, usages: ['serverAuth'] as const };
    const cert = await issueCertificate(pki, authority, request);
    write('node.pem', cert);
    write('node.key', key);
    const served = await ServedCertificate.open(pki, 'pve1');
    await adopt();
    await served.reconcile(cluster(true));
    expect(readWebCertificate(pki)?.cert).toBe(cert);
    expect(served.cert).not.toContain(cert);
  },
);

test.each(['pve1', 'localhost', hostname()])('does not adopt the identity of node %s', async (node) => {
  await ServedCertificate.open(pki, node);
  expect(await adopt()).toBe(false);
});

/** Starts the node while the targets of the links are missing. Returns a function that creates the targets. */
async function startWithBrokenLinks() {
  for (const type of ['pem', 'key']) {
    rmSync(join(pki, `node.${type}`));
    symlinkSync(`live.${type}`, join(pki, `node.${type}`));
  }
  await adopt();
  await ServedCertificate.open(pki, 'pve1');
  await adopt();
  return async () => {
    const own = await userCertificate(pki);
    write('live.pem', own.cert);
    write('live.key', own.key);
    return own;
  };
}

test('reports links whose targets are missing at a start, and adopts the targets when they return', async () => {
  const parts = { store: new MemoryStore(), paths: { pki }, settings: { node: 'pve1' } };
  await ServedCertificate.open(pki, 'pve1');
  const restore = await startWithBrokenLinks();
  expect(await certificateCheck(parts).run()).toMatchObject([
    { id: 'certificate-link', severity: 'warning', evidence: expect.stringContaining('live.pem') },
  ]);
  const own = await restore();
  await adopt();
  expect(webFingerprint()).toBe(own.fingerprint);
  expect(await certificateCheck(parts).run()).toEqual([]);
});

test.each(['acme', 'upload'] as const)(
  'saves and reports the unused pair once if link targets return to a node with a certificate from %s',
  async (source) => {
    await ServedCertificate.open(pki, 'pve1');
    const present = await userCertificate(pki);
    await replaceWebCertificate(pki, parseWebCertificate(present.cert, present.key, source));
    const linked = await (await startWithBrokenLinks())();
    const reported: string[] = [];
    for (const _ of [1, 2]) await adopt(async (file) => void reported.push(readFileSync(file, 'utf8')));
    const [used, unused] = source === 'acme' ? [present, linked] : [linked, present];
    expect([webFingerprint(), reported]).toEqual([used.fingerprint, [unused.key + unused.cert]]);
  },
);

test('adds the full host name to an identity only when it is reissued', async () => {
  vi.stubEnv('RYOKAN_ETC', pki);
  onTestFinished(() => void vi.unstubAllEnvs());
  const { fingerprint } = await ServedCertificate.open(pki, 'pve1');
  write('resolv.conf', 'search example.com\n');
  const served = await ServedCertificate.open(pki, 'pve1');
  await served.reconcile(cluster(true));
  expect(served.fingerprint).toBe(fingerprint);
  await reissueIdentity(pki, 'pve1');
  expect(await adopt()).toBe(false);
  await served.reconcile(cluster(true));
  const name = hostname().includes('.') ? hostname() : `${hostname()}.example.com`;
  expect(new X509Certificate(served.cert).subjectAltName).toContain(`DNS:${name},`);
});
