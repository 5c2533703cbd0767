import { createServer } from 'node:net';
import { expect, test } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { testServices } from '../../node/testing/services.ts';
import {
  assertChecksPassed,
  assertRemovalSparesGuests,
  checkJobsThatEnd,
  checkLink,
  checkSharedDisks,
} from './change-checks.ts';
import { planJoin } from './join-plan.ts';

const textOf = async (...args: Parameters<typeof checkLink>) => {
  const { state, text } = await checkLink(...args);
  return `${state}: ${text}`;
};

test('accepts a link address only if it is local and the API listens on it', async () => {
  expect(await textOf('192.0.2.1', '0.0.0.0', [])).toMatch(/^error: .*does not have 192\.0\.2\.1/);
  expect(await textOf('127.0.0.2', '127.0.0.1', [])).toMatch(/^error: .*--listen 0\.0\.0\.0/);
  expect(await textOf('127.0.0.1', '127.0.0.1', [])).toMatch(/^ok/);
});

test('reports an etcd port that is in use before anything changes', async () => {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const address = server.address();
  const port = typeof address === 'object' && address ? address.port : 0;
  const found = await checkLink('127.0.0.1', '0.0.0.0', [port]);
  expect(found.state).toBe('error');
  expect(() => assertChecksPassed([found])).toThrow(`nothing was changed. Address: port ${port}`);
  await new Promise((resolve) => server.close(resolve));
  expect((await checkLink('127.0.0.1', '0.0.0.0', [port])).state).toBe('ok');
});

test('names the replication jobs that a node loses when it leaves and when it joins again', async () => {
  const own = new MemoryStore();
  await own.commit(
    [],
    [
      { path: 'vmlist/100', text: 'qemu pve1\n' },
      { path: 'replication.cfg', text: 'local: 100-0\n\ttarget pve2\n\nlocal: 200-0\n\ttarget pve3\n' },
    ],
  );
  expect(String(checkJobsThatEnd(own, 'pve1')[0]?.text)).toContain('set aside: 100-0.');
  expect(checkJobsThatEnd(own, 'pve2')).toEqual([]);
  const { notes } = planJoin({ node: 'pve1', own, cluster: new MemoryStore(), isRunning: () => false });
  expect(String(notes)).toContain('Replication jobs are not transferred: 100-0.');
});

test('warns a leaving node of the shared storages that the guests of other nodes use', async () => {
  const store = new MemoryStore();
  await store.commit(
    [],
    [{ path: 'nodes/pve2/qemu-server/100.conf', text: 'scsi0: nas:100/vm-100-disk-0.raw\n' }],
  );
  const storage = { configs: () => [{ storage: 'nas' }], summary: async () => ({ shared: true }) };
  const warningsOf = async (node: string) =>
    (await checkSharedDisks(testServices({ store, storage, settings: { node } }))).map(({ text }) =>
      String(text),
    );
  expect(await warningsOf('pve1')).toEqual([expect.stringContaining('guests of the cluster use nas')]);
  expect(await warningsOf('pve2')).toEqual([expect.stringContaining('disks of 100')]);
});

test('refuses to remove a live node that has HA guests', async () => {
  const store = new MemoryStore();
  await store.commit(
    [],
    [
      { path: 'cluster.json', text: '{"nodes":{"pve1":{},"pve2":{}}}' },
      { path: 'ha/resources.cfg', text: 'vm: 100\n' },
      ...[100, 101].map((vmid) => ({ path: `vmlist/${vmid}`, text: 'qemu pve1\n' })),
      { path: 'vmlist/200', text: 'qemu pve2\n' },
    ],
  );
  const remove = (name: string, online: boolean) => () =>
    assertRemovalSparesGuests(store, name, [{ name, online }]);
  expect(remove('pve1', true)).toThrow('without a shutdown: 100. Migrate them first');
  expect(remove('pve1', false)).not.toThrow();
  expect(remove('pve2', true)).not.toThrow();
});
