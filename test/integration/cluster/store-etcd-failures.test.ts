/** @module-tag safety */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, describe, expect, test, vi } from 'vitest';
import type { ConfigStore } from '../../../packages/server/src/config-store/store.ts';
import { put } from '../../../packages/server/src/config-store/testing/store-conformance-fixture.ts';
import { type EtcdServer, etcdMissing, startEtcd } from '../../support/cluster/store-etcd-server.ts';
import { type ClusterNodeOptions, openClusterNode } from '../../support/cluster/store-node.ts';
import { type FaultyRelay, startRelay } from '../../support/cluster/store-relay.ts';

/** Commit timeout for these tests, in ms. */
const timeout = 1500;
/** Extra time allowed on a machine that is busy with other tests, in ms. */
const slackMs = 3000;

const cleanups: (() => unknown)[] = [];

afterEach(async () => {
  for (const close of cleanups.splice(0).reverse()) await close();
});

async function server(...args: Parameters<typeof startEtcd>): Promise<EtcdServer> {
  const started = await startEtcd(...args);
  cleanups.push(() => started.stop());
  return started;
}

async function open(
  endpoints: readonly string[],
  options: Partial<ClusterNodeOptions> = {},
): Promise<ConfigStore> {
  const store = await openClusterNode({ endpoints, prefix: '/ryokan', timeout, ...options });
  cleanups.push(() => store.close());
  return store;
}

async function relay(target: string): Promise<FaultyRelay> {
  const started = await startRelay(target);
  cleanups.push(() => started.close());
  return started;
}

/** Watches the whole store and returns an array that collects each change as `path=text`. */
function watchChanges(store: ConfigStore): string[] {
  const seen: string[] = [];
  store.watch('', (changes) => {
    for (const { path, doc } of changes) seen.push(`${path}=${doc?.text ?? '(removed)'}`);
  });
  return seen;
}

async function expectUnavailable(work: () => Promise<unknown>): Promise<void> {
  const start = performance.now();
  await expect(work()).rejects.toMatchObject({ code: 'unavailable' });
  expect(performance.now() - start).toBeLessThan(timeout + slackMs);
}

/** Retries a commit until it succeeds, as a real caller would. */
function putWithRetry(store: ConfigStore, path: string, text: string): Promise<number> {
  return vi.waitFor(() => put(store, path, text), { timeout: 20_000, interval: 100 });
}

describe.skipIf(etcdMissing())('etcd member failures', () => {
  test('serves reads and times out commits while the only member hangs, then recovers', async () => {
    const etcd = await server();
    const store = await open(etcd.endpoints);
    const seen = watchChanges(store);
    const revision = await put(store, 'a', '1');
    etcd.members[0]?.signal('SIGSTOP');
    await expectUnavailable(() => put(store, 'b', 'hanging'));
    await expectUnavailable(() =>
      Promise.all([put(store, 'c', '1'), put(store, 'c', '2'), put(store, 'c', '3')]),
    );
    expect((await store.history('a')).map(({ text }) => text)).toEqual(['1']);
    expect(store.get('a')).toEqual({ path: 'a', text: '1', revision });
    expect(store.list('').length).toBe(1);
    etcd.members[0]?.signal('SIGCONT');
    await putWithRetry(store, 'd', 'again');
    expect(store.get('d')?.text).toBe('again');
    expect(seen.filter((change) => change === 'd=again').length).toBe(1);
  });

  test('neither loses nor duplicates changes when the only member is killed and restarted', async () => {
    const etcd = await server();
    const [store, other] = [await open(etcd.endpoints), await open(etcd.endpoints)];
    const seen = watchChanges(store);
    await put(store, 'a', '1');
    await etcd.members[0]?.kill();
    await expectUnavailable(() => put(store, 'a', '2'));
    expect(store.get('a')?.text).toBe('1');
    await etcd.members[0]?.restart();
    await putWithRetry(other, 'b', 'by the other');
    await putWithRetry(store, 'c', 'by this one');
    await vi.waitFor(() => expect(seen).toContain('b=by the other'), { timeout: 10_000 });
    expect(seen).toEqual(['a=1', 'b=by the other', 'c=by this one']);
  });

  test('tolerates the loss of one of three members and serves only reads after losing two', async () => {
    const etcd = await server(3);
    const [first, second, third] = etcd.members;
    const store = await open(etcd.endpoints, { timeout: 8000 });
    const seen = watchChanges(store);
    await put(store, 'a', '1');
    await first?.kill();
    await put(store, 'a', '2');
    expect(seen).toEqual(['a=1', 'a=2']);
    const shortTimeoutStore = await open(etcd.endpoints);
    await second?.kill();
    expect(shortTimeoutStore.get('a')?.text).toBe('2');
    await expectUnavailable(() => put(shortTimeoutStore, 'a', '3'));
    await expectUnavailable(() => put(shortTimeoutStore, 'b', '3'));
    expect(store.get('a')?.text).toBe('2');
    expect(third?.pid()).toBeGreaterThan(0);
    await first?.restart();
    await putWithRetry(shortTimeoutStore, 'b', '4');
    await putWithRetry(store, 'c', '5');
    await vi.waitFor(() => expect(seen).toContain('b=4'), { timeout: 10_000 });
    expect(seen).toEqual(['a=1', 'a=2', 'b=4', 'c=5']);
  });

  test('fails over to another member and resumes watching when the current member hangs', async () => {
    const etcd = await server(3);
    const store = await open(etcd.endpoints, { timeout: 8000 });
    const seen = watchChanges(store);
    const other = await open(etcd.endpoints.slice(1), { timeout: 8000 });
    etcd.members[0]?.signal('SIGSTOP');
    await putWithRetry(other, 'a', '1');
    await vi.waitFor(() => expect(seen).toEqual(['a=1']), { timeout: 20_000, interval: 50 });
    await put(store, 'b', '2');
    expect(seen).toEqual(['a=1', 'b=2']);
  });
});

describe.skipIf(etcdMissing())('network failures between the store and etcd', () => {
  test('applies a commit exactly once and returns its revision when the response is lost', async () => {
    const etcd = await server();
    const proxy = await relay(etcd.endpoints[0] ?? '');
    const store = await open([proxy.endpoint]);
    const seen = watchChanges(store);
    await put(store, 'a', '1');
    const condition = [{ path: 'a', revision: store.get('a')?.revision ?? 0 }];
    proxy.dropResponseTo('/v3/kv/txn');
    const revision = await store.commit(condition, [{ path: 'a', text: '2' }]);
    expect(proxy.lost()).toBe(1);
    expect(store.get('a')).toEqual({ path: 'a', text: '2', revision });
    // A commit that creates a document first queries the end of the document's history, and then writes.
    // Match on `request_put`, so that the proxy drops the response to the write and not the response to the
    // query.
    proxy.dropResponseTo('request_put');
    await store.commit([{ path: 'b', revision: 0 }], [{ path: 'b', text: '1' }]);
    expect(proxy.lost()).toBe(2);
    expect(seen).toEqual(['a=1', 'a=2', 'b=1']);
    expect((await store.history('a')).length).toBe(2);
  });

  test('delivers each missed change in order after reconnecting', async () => {
    const etcd = await server();
    const proxy = await relay(etcd.endpoints[0] ?? '');
    const [store, other] = [await open([proxy.endpoint]), await open(etcd.endpoints)];
    const seen = watchChanges(store);
    await put(other, 'a', '1');
    await vi.waitFor(() => expect(seen.length).toBe(1));
    proxy.cut();
    for (const text of ['2', '3', '4']) await put(other, 'a', text);
    await sleep(100);
    expect(store.get('a')?.text).toBe('1');
    proxy.restore();
    await vi.waitFor(() => expect(seen).toEqual(['a=1', 'a=2', 'a=3', 'a=4']), { timeout: 10_000 });
  });

  test('delivers the net differences when the missed changes were compacted', async () => {
    const etcd = await server();
    const proxy = await relay(etcd.endpoints[0] ?? '');
    const [store, other] = [await open([proxy.endpoint]), await open(etcd.endpoints)];
    for (const path of ['changed', 'removed', 'same', 'reborn']) await put(store, path, '1');
    const seen = watchChanges(store);
    proxy.cut();
    for (const text of ['2', '3']) await put(other, 'changed', text);
    for (const path of ['removed', 'reborn']) await put(other, path, null);
    await put(other, 'reborn', '2');
    const last = await other.commit(
      [],
      [
        { path: 'new/a', text: '1' },
        { path: 'new/b', text: '1' },
      ],
    );
    await compact(etcd, last);
    proxy.restore();
    await vi.waitFor(() => expect(seen.length).toBeGreaterThan(0), { timeout: 10_000 });
    expect(seen.toSorted()).toEqual(['changed=3', 'new/a=1', 'new/b=1', 'reborn=2', 'removed=(removed)']);
    expect(store.list('')).toEqual(other.list(''));
    await put(other, 'same', '2');
    await vi.waitFor(() => expect(seen.at(-1)).toBe('same=2'), { timeout: 10_000 });
  });

  test('resyncs its documents when the endpoint serves a different or restored etcd', async () => {
    const [etcd, restored] = [await server(), await server()];
    const proxy = await relay(etcd.endpoints[0] ?? '');
    const store = await open([proxy.endpoint]);
    // Simulates a restore, which advances the revision past every revision that the nodes have seen.
    const advanceRevision = async (node: ConfigStore) => {
      for (let i = 0; i < 20; i++) await put(node, 'a', `${i}`);
    };
    const other = await open(restored.endpoints, { before: advanceRevision });
    for (const text of ['1', '2', '3', '4', '5']) await put(store, 'a', text);
    await put(store, 'b', '1');
    await put(other, 'a', '2');
    const seen = watchChanges(store);
    proxy.cut();
    proxy.restore(restored.endpoints[0]);
    await vi.waitFor(() => expect(seen.toSorted()).toEqual(['a=2', 'b=(removed)']), { timeout: 10_000 });
    expect(store.list('')).toEqual(other.list(''));
    await put(store, 'c', '1');
    await put(other, 'a', '3');
    await vi.waitFor(() => expect(seen.at(-1)).toBe('a=3'), { timeout: 10_000 });
  });

  test('verifies members against the CA and authenticates with a client certificate over TLS', async () => {
    const files = certificates();
    const etcd = await server(1, [], { ca: files.ca, cert: files.cert, key: files.key });
    const [ca, cert, key] = [files.ca, files.cert, files.key].map((file) => readFileSync(file));
    const store = await open(etcd.endpoints, { tls: { ca, cert, key }, timeout: 10_000 });
    const seen = watchChanges(store);
    await put(store, 'a', '1');
    expect(seen).toEqual(['a=1']);
    const invalidTlsOptions = { 'no certificate': { ca }, 'another CA': { cert, key } };
    for (const [name, tls] of Object.entries(invalidTlsOptions)) {
      const refused = openClusterNode({ endpoints: etcd.endpoints, prefix: '/ryokan', timeout: 300, tls });
      await expect(refused, name).rejects.toMatchObject({ code: 'unavailable' });
    }
  });
});

async function compact(etcd: EtcdServer, revision: number): Promise<void> {
  const body = JSON.stringify({ revision: `${revision}`, physical: true });
  const response = await fetch(`${etcd.endpoints[0]}/v3/kv/compaction`, { method: 'POST', body });
  expect(response.status).toBe(200);
}

/** Creates a CA and one certificate signed by it, valid for both server and client use. */
function certificates(): { ca: string; cert: string; key: string } {
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-etcd-tls-'));
  cleanups.push(() => rmSync(folder, { recursive: true }));
  const openssl = (...args: string[]): void => {
    const { status, stderr } = spawnSync('openssl', args, { cwd: folder, encoding: 'utf8' });
    if (status !== 0) throw new Error(`openssl ${args[0]}: ${stderr}`);
  };
  const newKey = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes'];
  openssl(
    'req',
    '-x509',
    ...newKey,
    '-keyout',
    'ca.key',
    '-out',
    'ca.pem',
    '-subj',
    '/CN=test CA',
    '-days',
    '2',
  );
  openssl('req', ...newKey, '-keyout', 'node.key', '-out', 'node.csr', '-subj', '/CN=node');
  writeFileSync(join(folder, 'ext'), 'subjectAltName=IP:127.0.0.1\nextendedKeyUsage=serverAuth,clientAuth\n');
  openssl(
    'x509',
    '-req',
    '-in',
    'node.csr',
    '-CA',
    'ca.pem',
    '-CAkey',
    'ca.key',
    '-CAcreateserial',
    '-out',
    'node.pem',
    '-days',
    '2',
    '-extfile',
    'ext',
  );
  return { ca: join(folder, 'ca.pem'), cert: join(folder, 'node.pem'), key: join(folder, 'node.key') };
}
