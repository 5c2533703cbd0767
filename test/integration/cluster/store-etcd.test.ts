import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { update } from '../../../packages/server/src/config-store/store.ts';
import { storeConformance } from '../../../packages/server/src/config-store/testing/store-conformance.ts';
import { put } from '../../../packages/server/src/config-store/testing/store-conformance-fixture.ts';
import { type EtcdServer, etcdMissing, startEtcd } from '../../support/cluster/store-etcd-server.ts';
import { openClusterNode } from '../../support/cluster/store-node.ts';

const missing = etcdMissing();

describe.skipIf(missing)('single etcd member', () => {
  let server: EtcdServer;
  let checks = 0;

  beforeAll(async () => {
    server = await startEtcd(1, ['--quota-backend-bytes', `${512 * 1024 * 1024}`]);
  });

  afterAll(() => server?.stop());

  // Each test uses its own key prefix, which is faster than starting a server per test.
  const fresh = () => ({ endpoints: server.endpoints, prefix: `/check${checks++}` });

  storeConformance('etcd', async () => {
    const options = fresh();
    return {
      store: await openClusterNode(options),
      second: () => openClusterNode(options),
      dispose: async () => {},
    };
  });

  test('stores documents under <prefix>/doc/ and keeps at most 100 history entries per document', async () => {
    const options = fresh();
    const store = await openClusterNode(options);
    for (let i = 0; i < 105; i++) await put(store, 'storage.cfg', `dir: local${i}\n`);
    const keys = await listKeys(server, options.prefix);
    expect(keys.filter((key) => key.startsWith(`${options.prefix}/doc/`))).toEqual([
      `${options.prefix}/doc/storage.cfg`,
    ]);
    // Expect the document, its 100 history entries and the generation key.
    expect(keys.length).toBe(102);
    await store.close();
  });

  test('forgets the history of deleted documents in etcd and the replica, and keeps all others', async () => {
    const store = await openClusterNode(fresh());
    for (const path of ['a', 'ab']) for (const text of ['1', null]) await put(store, path, text);
    await put(store, 'ab', '2');
    await store.forgetDeleted?.(Date.now() - 3600_000);
    expect(await store.history('a')).toHaveLength(2);
    await store.forgetDeleted?.(Date.now() + 1000);
    expect(await store.history('a')).toEqual([]);
    expect(await store.history('ab')).toHaveLength(3);
    await put(store, 'a', '3');
    expect(await store.history('a')).toMatchObject([{ text: '3' }]);
    await store.close();
  });

  test('keeps two stores isolated when one key prefix is a prefix of the other', async () => {
    const options = fresh();
    const [store, other] = await Promise.all([
      openClusterNode(options),
      openClusterNode({ ...options, prefix: `${options.prefix}0` }),
    ]);
    await put(other, 'a', '1');
    await put(store, 'b', '1');
    expect(store.list('').map((doc) => doc.path)).toEqual(['b']);
    await Promise.all([store.close(), other.close()]);
  });

  test('loads 10,000 small and 15 large documents in pages when a store is opened', async () => {
    // Use a long timeout, because this burst of writes takes etcd several seconds on a slow disk.
    const options = { ...fresh(), timeout: 60_000 };
    const store = await openClusterNode(options);
    const write = (count: number, text: string, path: (index: number) => string, batch: number) =>
      Promise.all(
        Array.from({ length: count / batch }, (_, group) =>
          store.commit(
            [],
            Array.from({ length: batch }, (_, index) => ({ path: path(group * batch + index), text })),
          ),
        ),
      );
    await write(
      10_000,
      'memory: 512\n'.repeat(40),
      (index) => `nodes/pve1/qemu-server/${100 + index}.conf`,
      50,
    );
    await write(15, 'x'.repeat(700_000), (index) => `large/${index}`, 1);
    const second = await openClusterNode(options);
    expect(second.list('nodes/').length).toBe(10_000);
    expect(second.list('large/').map((doc) => doc.text.length)).toEqual(
      Array.from({ length: 15 }, () => 700_000),
    );
    expect(second.list('')).toEqual(store.list(''));
    await Promise.all([store.close(), second.close()]);
  });

  describe('limits', () => {
    test('rejects a transaction with too many documents', async () => {
      const store = await openClusterNode(fresh());
      const writes = (count: number) =>
        Array.from({ length: count }, (_, index) => ({ path: `${index}`, text: '' }));
      await store.commit([], writes(60));
      const many = store.commit([], writes(70));
      await expect(many).rejects.toMatchObject({ code: 'parameter' });
      await expect(many).rejects.toThrow('70 documents and needs 140 etcd operations');
      await store.close();
    });

    test('rejects a document that exceeds the size limit of the client or of etcd', async () => {
      const options = fresh();
      const store = await openClusterNode(options);
      const larger = await openClusterNode({ ...options, limits: { operations: 128, bytes: 1e9 } });
      for (const handle of [store, larger]) {
        const large = put(handle, 'a', 'x'.repeat(1_000_000));
        await expect(large).rejects.toMatchObject({ code: 'parameter' });
        await expect(large).rejects.toThrow(/MiB that etcd accepts|etcd accepts at most/);
      }
      expect(store.get('a')).toBeUndefined();
      await Promise.all([store.close(), larger.close()]);
    });

    test('fails with no-space when the etcd quota is exhausted', async () => {
      const small = await startEtcd(1, ['--quota-backend-bytes', '3000000']);
      const store = await openClusterNode({ endpoints: small.endpoints, prefix: '/small' });
      const fill = async (): Promise<void> => {
        for (let i = 0; i < 30; i++) await put(store, `${i}`, 'x'.repeat(500_000));
      };
      await expect(fill()).rejects.toMatchObject({ code: 'no-space' });
      expect(store.get('0')?.text.length).toBe(500_000);
      await store.close();
      await small.stop();
    });
  });

  test('rejects invalid, missing and unreachable endpoints with a clear error', async () => {
    await expect(openClusterNode({ endpoints: ['10.0.0.1:2379'], prefix: '/x' })).rejects.toThrow(
      'is not a valid etcd endpoint',
    );
    await expect(openClusterNode({ endpoints: [], prefix: '/x' })).rejects.toThrow('at least one');
    const start = performance.now();
    const unreachable = openClusterNode({ endpoints: ['http://127.0.0.1:9'], prefix: '/x', timeout: 300 });
    await expect(unreachable).rejects.toMatchObject({ code: 'unavailable' });
    await expect(unreachable).rejects.toThrow('127.0.0.1:9');
    expect(performance.now() - start).toBeLessThan(3000);
  });

  test('skips an unreachable endpoint', async () => {
    const store = await openClusterNode({
      ...fresh(),
      endpoints: ['http://127.0.0.1:9', ...server.endpoints],
    });
    await update(store, 'a', () => '1');
    expect(store.get('a')?.text).toBe('1');
    await store.close();
  });
});

test.skipIf(missing)(
  'commits while the leadership is being transferred to a member that has died',
  async () => {
    const server = await startEtcd(3, ['--election-timeout', '3000']);
    onTestFinished(() => server.stop());
    const call = (endpoint: string, action: string, body = {}) =>
      fetch(`${endpoint}/v3/maintenance/${action}`, { method: 'POST', body: JSON.stringify(body) });
    const members = await Promise.all(
      server.members.map(async (member) => {
        const { header, leader } = JSON.parse(await (await call(member.endpoint, 'status')).text());
        return { member, id: header.member_id, isLeader: header.member_id === leader };
      }),
    );
    const { endpoint } = members.find(({ isLeader }) => isLeader)?.member ?? expect.fail('no leader');
    const successor = members.find(({ isLeader }) => !isLeader) ?? expect.fail('no follower');
    const store = await openClusterNode({ endpoints: [endpoint], prefix: '/x', timeout: 30_000 });
    onTestFinished(() => store.close());

    await successor.member.kill();
    // The leader drops all proposals until it abandons the transfer, after one election timeout.
    call(endpoint, 'transfer-leadership', { targetID: successor.id }).catch(() => {});
    for (let round = 0; round < 50; round++) await update(store, 'a', (text) => `${text ?? ''}x`);
    expect(store.get('a')?.text).toHaveLength(50);
  },
);

async function listKeys(server: EtcdServer, prefix: string): Promise<string[]> {
  const encode = (text: string): string => Buffer.from(text).toString('base64');
  const body = JSON.stringify({
    key: encode(`${prefix}/`),
    range_end: encode(`${prefix}0`),
    keys_only: true,
  });
  const response = await fetch(`${server.endpoints[0]}/v3/kv/range`, { method: 'POST', body });
  const { kvs } = (await response.json()) as { kvs: { key: string }[] };
  return kvs.map(({ key }) => Buffer.from(key, 'base64').toString());
}
