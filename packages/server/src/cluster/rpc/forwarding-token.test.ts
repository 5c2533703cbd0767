import { generateKeyPairSync, sign } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, afterEach, expect, test, vi } from 'vitest';
import { clusterFiles, dataPaths } from '../../host/paths.ts';
import { ownFeatures } from '../features.ts';
import { membersText } from '../members-document.ts';
import { ForwardingTokens, type PresentedForwardingToken } from './forwarding-token.ts';

const folder = mkdtempSync(join(tmpdir(), 'pass-'));
afterAll(() => rmSync(folder, { recursive: true }));
afterEach(() => void vi.useRealTimers());

const paths = dataPaths(folder);
const { privateKey, publicKey } = generateKeyPairSync('ec', {
  namedCurve: 'P-256',
  privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
  publicKeyEncoding: { type: 'spki', format: 'pem' },
});
mkdirSync(dirname(clusterFiles(paths).key), { recursive: true });
writeFileSync(clusterFiles(paths).key, privateKey);
const member = { id: 1, address: '10.0.0.1', port: 8006, fingerprint: 'AA:BB', publicKey };
const older = { ...member, id: 2, features: ['news'] };
const text = membersText({
  name: 'c',
  version: 1,
  nodes: { one: { ...member, features: ownFeatures }, older },
});
const store = { get: (path: string) => ({ path, text, revision: 1 }) };
const sender = new ForwardingTokens(store, paths, 'one');
const receiver = new ForwardingTokens(store, paths, 'two');

const holder = { user: 'ann@pve', session: 'abc', remote: '192.0.2.7' };
const url = '/api2/json/nodes/two/status';
const presented = (pass: string, more: Partial<PresentedForwardingToken> = {}): PresentedForwardingToken => ({
  pass,
  method: 'GET',
  url,
  certificate: 'AA:BB',
  upload: undefined,
  ...more,
});

test('a forwarding token identifies the caller and is valid for a single request to a single node', () => {
  const pass = sender.issue('two', holder, 'GET', url);
  for (const other of [
    presented(pass, { method: 'POST' }),
    presented(pass, { url: `${url}?x=1` }),
    presented(pass, { certificate: 'CC:DD' }),
    presented(pass, { certificate: undefined }),
    presented(pass, { upload: 'commit' }),
    presented(`${pass.slice(0, -4)}AAAA`),
    presented('x'),
  ])
    expect(() => receiver.accept(other)).toThrow('not authorized');
  expect(() => sender.accept(presented(pass))).toThrow('not authorized');
  expect(receiver.accept(presented(pass))).toEqual(holder);
  expect(() => receiver.accept(presented(pass))).toThrow('not authorized');
});

test('refuses the token of an unsupported release, but not that of an upgraded node with outdated flags', () => {
  const pass = new ForwardingTokens(store, paths, 'older').issue('two', holder, 'GET', url);
  const { release: _, ...claim } = JSON.parse(Buffer.from(pass.split('.')[0] ?? '', 'base64url').toString());
  const withoutRelease = (node: string) => {
    const signed = Buffer.from(JSON.stringify({ ...claim, node, nonce: node })).toString('base64url');
    return presented(`${signed}.${sign('sha256', Buffer.from(signed), privateKey).toString('base64url')}`);
  };
  expect(() => receiver.accept(withoutRelease('older'))).toThrow('before 0.3.0: older');
  expect(receiver.accept(withoutRelease('one'))).toEqual(holder);
  expect(receiver.accept(presented(pass))).toEqual(holder);
});

test('rejects an expired token but lets an upload complete hours later', () => {
  vi.useFakeTimers();
  const old = sender.issue('two', holder, 'GET', url);
  const upload = sender.issue('two', holder, 'GET', url);
  expect(receiver.accept(presented(upload, { upload: 'begin' }))).toEqual(holder);
  vi.advanceTimersByTime(3 * 3600_000);
  expect(() => receiver.accept(presented(old))).toThrow(
    "the clocks of nodes 'one' and 'two' differ by 10800 s",
  );
  expect(() => receiver.accept(presented(old, { certificate: 'CC:DD' }))).toThrow('not authorized');
  expect(receiver.accept(presented(upload, { upload: 'commit' }))).toEqual(holder);
  expect(() => receiver.accept(presented(upload, { upload: 'commit' }))).toThrow('not authorized');
});

test('keeps the token short for a long URL', () => {
  const long = `${url}?text=${'x'.repeat(12_000)}`;
  const pass = sender.issue('two', holder, 'GET', long);
  expect(pass.length).toBeLessThan(1000);
  expect(receiver.accept(presented(pass, { url: long }))).toEqual(holder);
});
