/**
 * Tests etcd maintenance on real members: health checks, defragmentation, recovery from a full database, and
 * repair of an incomplete local replica.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, test, vi } from 'vitest';
import { EtcdMaintenance } from '../../../packages/server/src/cluster/etcd/maintenance.ts';
import { openConfigStore } from '../../../packages/server/src/config-store/config-store.ts';
import { EtcdClient } from '../../../packages/server/src/config-store/etcd/client.ts';
import { put } from '../../../packages/server/src/config-store/testing/store-conformance-fixture.ts';
import { createLogger } from '../../../packages/server/src/host/log.ts';
import { openSqlite } from '../../../packages/server/src/host/sqlite.ts';
import { type EtcdServer, startEtcd } from '../../support/cluster/store-etcd-server.ts';

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const close of cleanups.splice(0).reverse()) await close();
});

async function start(...extra: string[]): Promise<EtcdServer> {
  const server = await startEtcd(3, extra);
  cleanups.push(() => server.stop());
  return server;
}

/** Returns one instance per node. Only the instance on the leader's node performs maintenance. */
function createMaintenancePerNode(server: EtcdServer): EtcdMaintenance[] {
  const members = server.endpoints.map((url, index) => ({ name: `pve${index + 1}`, url }));
  return members.map(
    ({ name }) =>
      new EtcdMaintenance({
        node: name,
        members: () => members,
        tls: () => undefined,
        log: createLogger('test'),
        verify: async () => true,
      }),
  );
}

const request = async (server: EtcdServer, path: string, body: object) => {
  const client = new EtcdClient(server.endpoints);
  try {
    return await client.request<object>(path, body, Date.now() + 5000);
  } finally {
    client.close();
  }
};
const write = (server: EtcdServer, key: string, bytes: number) =>
  request(server, '/v3/kv/put', {
    key: Buffer.from(key).toString('base64'),
    value: Buffer.alloc(bytes, 'x').toString('base64'),
  });

test('reports the health of each member, including one that is down', async () => {
  const server = await start();
  await write(server, '/a', 10);
  const [maintenance] = createMaintenancePerNode(server) as [EtcdMaintenance];
  const members = await maintenance.checkHealth();
  expect(members.map(({ state }) => state?.leader)).toEqual(
    Array(3).fill(members.find(({ state }) => state?.id === state?.leader)?.state?.id),
  );
  for (const { state } of members) {
    expect(state).toMatchObject({ isLearner: false, alarms: [], quota: 2 * 1024 ** 3 });
    expect(state?.fsync).toBeGreaterThan(0);
    expect(state?.roundTrip).toBeGreaterThan(0);
    expect(state?.size).toBeGreaterThanOrEqual(state?.used ?? 0);
  }
  await server.members[1]?.kill();
  expect((await maintenance.checkHealth()).map(({ failure }) => failure !== undefined)).toEqual([
    false,
    true,
    false,
  ]);
});

test("the leader's node makes a full etcd database writable again", async () => {
  const server = await start('--quota-backend-bytes', String(16 * 1024 ** 2));
  const fill = async () => {
    for (let i = 0; i < 40; i++) await write(server, '/a', 1024 ** 2);
  };
  await expect(fill()).rejects.toThrow('space exceeded');
  const steps = [];
  for (const maintenance of createMaintenancePerNode(server)) steps.push(await maintenance.runOnce());
  expect(steps.filter((step) => step?.kind === 'make room')).toHaveLength(1);
  await write(server, '/a', 10);
  const [{ state } = {}] = await (createMaintenancePerNode(server)[0] as EtcdMaintenance).checkHealth();
  expect(state).toMatchObject({ alarms: [] });
  expect(state?.size).toBeLessThan(8 * 1024 ** 2);
});

test('verification restores a change that is missing from the local replica', async () => {
  const server = await start();
  const folder = mkdtempSync(join(tmpdir(), 'cluster-care-'));
  const file = join(folder, 'config.db');
  const store = openConfigStore(file, { follows: true });
  cleanups.push(async () => {
    await store.close();
    rmSync(folder, { recursive: true });
  });
  await store.createCluster({ endpoints: server.endpoints, prefix: '/ryokan' });
  await put(store, 'a', '1');
  await put(store, 'b', '1');
  expect(await store.verify()).toBe(true);
  const copy = openSqlite(file);
  for (const table of ['documents', 'history']) copy.exec(`DELETE FROM ${table} WHERE path = 'a'`);
  copy.close();
  expect(store.get('a')).toBeUndefined();
  expect(await store.verify()).toBe(false);
  await vi.waitFor(() => expect(store.get('a')?.text).toBe('1'), 5000);
});
