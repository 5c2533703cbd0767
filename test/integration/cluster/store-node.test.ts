/** @module-tag safety */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest';
import { type NodeStore, openConfigStore } from '../../../packages/server/src/config-store/config-store.ts';
import { EtcdClient } from '../../../packages/server/src/config-store/etcd/client.ts';
import { EtcdFollower } from '../../../packages/server/src/config-store/etcd/follower.ts';
import { openSqliteStore } from '../../../packages/server/src/config-store/sqlite/store.ts';
import { ConflictError } from '../../../packages/server/src/config-store/store.ts';
import { put } from '../../../packages/server/src/config-store/testing/store-conformance-fixture.ts';
import { type EtcdServer, etcdMissing, startEtcd } from '../../support/cluster/store-etcd-server.ts';

describe.skipIf(etcdMissing())('conversion of a standalone config store to a cluster store', () => {
  let server: EtcdServer;
  let folder: string;
  let checks = 0;
  const open: NodeStore[] = [];

  beforeAll(async () => {
    server = await startEtcd();
  });
  afterAll(() => server?.stop());
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'ryokan-node-'));
    checks++;
  });
  afterEach(async () => {
    await Promise.all(open.splice(0).map((store) => store.close()));
    rmSync(folder, { recursive: true });
  });

  const connection = () => ({ endpoints: server.endpoints, prefix: `/node${checks}` });
  const store = (file: string, follows = true): NodeStore => {
    const opened = openConfigStore(join(folder, file), { follows, timeout: 5000 });
    open.push(opened);
    return opened;
  };

  test('keeps documents and history, advances revisions and rejects stale revisions as conflicts', async () => {
    const node = store('a.db');
    const old = await put(node, 'storage.cfg', 'dir: local\n');
    await node.commit([], [{ path: 'storage.cfg', text: 'dir: local\n\tpath /a\n' }], { author: 'root@pam' });
    await node.createCluster(connection());
    expect(node.get('storage.cfg')?.text).toBe('dir: local\n\tpath /a\n');
    expect(node.get('storage.cfg')?.revision).toBeGreaterThan(old);
    const late = node.commit([{ path: 'storage.cfg', revision: old }], [{ path: 'storage.cfg', text: '' }]);
    await expect(late).rejects.toBeInstanceOf(ConflictError);
    const history = await node.history('storage.cfg');
    expect(history.map(({ author, text }) => `${author}:${text}`)).toContain(
      'root@pam:dir: local\n\tpath /a\n',
    );
  });

  test('switches processes that have the store open over to the cluster without losing writes', async () => {
    const [daemon, worker] = [store('a.db'), store('a.db', false)];
    for (let i = 0; i < 200; i++) await put(daemon, `nodes/a/qemu-server/${100 + i}.conf`, 'memory: 512\n');
    const stop = new AbortController();
    const written = (async () => {
      for (let i = 0; ; i++) {
        await put(worker, 'counter', `${i}`);
        if (stop.signal.aborted) return i;
        await sleep(1);
      }
    })();
    await sleep(20);
    await daemon.createCluster(connection());
    await sleep(50);
    stop.abort();
    const last = await written;
    const other = store('b.db');
    await other.join(connection());
    expect(other.get('counter')?.text).toBe(`${last}`);
    expect(other.list('')).toEqual(daemon.list(''));
  });

  test('lets a worker write while the daemon is down, and the daemon catches up on restart', async () => {
    const daemon = store('a.db');
    await put(daemon, 'a', '1');
    await daemon.createCluster(connection());
    await daemon.close();
    const worker = store('a.db', false);
    await put(worker, 'a', '2');
    expect(worker.get('a')?.text).toBe('2');
    await worker.close();
    const other = store('b.db');
    await other.join(connection());
    await put(other, 'a', '3');
    const again = store('a.db');
    await vi.waitFor(() => expect(again.get('a')?.text).toBe('3'));
    expect((await again.history('a')).map(({ text }) => text)).toEqual(['3', '2', '1', '1']);
  });

  test('does not revert concurrent changes during a full reload', async () => {
    const [daemon, other] = [store('a.db'), store('b.db')];
    await daemon.createCluster(connection());
    await other.join(connection());
    const client = new EtcdClient(server.endpoints);
    const copy = openSqliteStore(join(folder, 'a.db'));
    const late = new EtcdFollower(client, connection().prefix, copy, 5000);
    const stop = new AbortController();
    const reading = (async () => {
      for (; !stop.signal.aborted; await sleep(1)) await late.reload();
    })();
    for (let i = 0; i < 500; i++) await put(other, `${i}`, '');
    stop.abort();
    await reading;
    await put(other, 'last', '');
    await vi.waitFor(() => expect(daemon.get('last')).toBeDefined());
    expect(daemon.list('')).toEqual(other.list(''));
    client.close();
    await copy.close();
  });

  test('keeps the documents and works standalone after the node leaves the cluster', async () => {
    const [first, second] = [store('a.db'), store('b.db')];
    await put(first, 'a', '1');
    await first.createCluster(connection());
    await second.join(connection());
    await second.leave();
    const revision = second.get('a')?.revision ?? 0;
    expect(await put(second, 'a', 'alone')).toBeGreaterThan(revision);
    expect(first.get('a')?.text).toBe('1');
  });
});
