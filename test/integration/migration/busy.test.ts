/**
 * Migrates guests that keep changing their memory and disks, as under KVM.
 *
 * @module-tag safety
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { createLogger } from '../../../packages/server/src/host/log.ts';
import { dataPaths } from '../../../packages/server/src/host/paths.ts';
import { testServices } from '../../../packages/server/src/node/testing/services.ts';
import { mergeIncrement } from '../../../packages/server/src/replication/target/replica.ts';
import { createStorageManager } from '../../../packages/server/src/storage/core/configured-storages.ts';
import { type ClusterNode, clusterNodes, joinCluster } from '../../support/cluster/cluster.ts';
import { pretendKvm } from '../../support/vm/pretend-kvm.ts';
import { installBootSector } from '../../support/vm/record-guest.ts';

const nodes = clusterNodes(2);
const [first, second] = nodes as [ClusterNode, ClusterNode];
const waitOptions = { timeout: 60_000, interval: 200 };
const image = (node: ClusterNode, vmid: string) =>
  join(node.data, `storage/images/${vmid}/vm-${vmid}-disk-0.raw`);
const rollbackLog = join(second.data, 'replication/100-0/increment');

/** Returns the counters that the guest has written, in ascending order. */
function counters(node: ClusterNode, vmid = '100'): number[] {
  const disk = readFileSync(image(node, vmid));
  const all = Array.from({ length: 1024 }, (_, index) => disk.readUInt32LE(index * 65_536 + 512));
  return all.filter(Boolean).sort((a, b) => a - b);
}
const lastCounter = (node: ClusterNode, vmid = '100') => counters(node, vmid).at(-1) ?? 0;

function expectNoGaps(node: ClusterNode): void {
  const last = lastCounter(node);
  const length = Math.min(last, 1024);
  expect(counters(node)).toEqual(Array.from({ length }, (_, index) => last - length + 1 + index));
}

async function startGuest(vmid: string, load: Record<'USED' | 'HOT' | 'WRITES', number>): Promise<void> {
  const disk = ['--virtio0', 'local:0.0625,format=raw', '--boot', 'order=virtio0'];
  await first.cli(
    'qm',
    'create',
    vmid,
    '--memory',
    '32',
    '--migrate_downtime',
    '0.025',
    ...disk,
    '--args',
    '-boot menu=off',
  );
  await installBootSector(image(first, vmid), 'busy-guest.s', load);
  await first.cli('qm', 'start', vmid);
  const run = join(first.data, 'run');
  const socket = readdirSync(run, { recursive: true, encoding: 'utf8' }).find((name) =>
    name.endsWith(`${vmid}.qmp`),
  );
  await pretendKvm(join(run, String(socket)));
  await vi.waitFor(() => expect(lastCounter(first, vmid)).toBeGreaterThan(0), waitOptions);
}

const migrate = (vmid: string, kibPerSecond: number) =>
  first.cli(
    'qm',
    'migrate',
    vmid,
    'pve2',
    '--online',
    '--with-local-disks',
    '--bwlimit',
    String(kibPerSecond),
  );

beforeAll(async () => {
  for (const node of nodes) await node.up();
  await first.cli('pvecm', 'create', 'test');
  await joinCluster(second, first);
});
afterAll(async () => {
  const stop = (vmid: string) => nodes.map((node) => node.cli('qm', 'stop', vmid, '--skiplock'));
  await Promise.allSettled(['100', '101'].flatMap(stop));
  await Promise.all(nodes.map((node) => node.stop()));
});

test('raises the allowed pause until a guest that keeps changing its memory has migrated', async () => {
  await startGuest('101', { USED: 1536, HOT: 1536, WRITES: 1 });
  const log = await migrate('101', 20_000);
  await second.cli('qm', 'stop', '101');
  expect(log).toContain('auto-increased downtime to continue migration: 50 ms');
  expect(log).toMatch(/MiB\/s\); the guest was paused for \d+ ms/);
});

test('writes to the replica while the guest runs, and keeps it valid if the migration is stopped', async () => {
  await startGuest('100', { USED: 6144, HOT: 1, WRITES: 1 });
  await first.cli('pvesr', 'create-local-job', '100-0', 'pve2', '--schedule', '*-02-29 03:00');
  const job = async () => (await first.get<{ last_sync: number; pid?: number }[]>('/cluster/replication'))[0];
  await vi.waitUntil(() => job().then((now) => now?.last_sync && !now.pid), waitOptions);
  // A run would apply the rollback log before this test does.
  await first.cli('pvesr', 'disable', '100-0');
  const failed = migrate('100', 1500).catch(() => 'failed');
  await vi.waitFor(
    () => expect(readFileSync(`${rollbackLog}.json`, 'utf8')).toContain('isRollback'),
    waitOptions,
  );
  const written = lastCounter(first);
  await vi.waitFor(() => expect(lastCounter(second)).toBeGreaterThan(written + 10), waitOptions);
  const tasks = async (node: ClusterNode): Promise<{ upid: string }[]> =>
    JSON.parse(
      await node.cli(
        'pvesh',
        'get',
        `/nodes/${node.name}/tasks`,
        '--source',
        'active',
        '--output-format',
        'json',
      ),
    );
  // Reading the name of the log takes no time, while a command could outlast the migration on a busy machine.
  const logs = readdirSync(join(first.data, 'log/tasks'), { recursive: true, encoding: 'utf8' });
  const upid = /UPID:\S+:qmigrate:100:root@pam:/.exec(logs.join(' '))?.[0];
  await first.cli('pvesh', 'delete', `/nodes/pve1/tasks/${upid}`);
  expect(await failed).toBe('failed');
  await vi.waitFor(async () => expect(await tasks(second)).toEqual([]), waitOptions);
  expect((await job())?.last_sync).toBeGreaterThan(0);
  // A failover begins with this merge.
  const paths = dataPaths(second.data);
  const services = testServices({ paths });
  const storage = createStorageManager({
    store: services.store,
    paths,
    log: createLogger('test', 'silent'),
    node: 'pve2',
  });
  await mergeIncrement({ ...services, storage }, '100-0', {
    signal: new AbortController().signal,
    undo() {},
  });
  expect(lastCounter(second)).toBeLessThanOrEqual(written);
  expectNoGaps(second);
});

test('loses no write of a replicated guest in the next migration', async () => {
  await migrate('100', 20_000);
  const atHandover = lastCounter(first);
  await vi.waitFor(() => expect(lastCounter(second)).toBeGreaterThan(atHandover), waitOptions);
  await second.cli('qm', 'stop', '100');
  expectNoGaps(second);
  expect(existsSync(`${rollbackLog}.json`)).toBe(false);
  expect(readdirSync(join(second.data, 'storage/images/100'))).toEqual(['vm-100-disk-0.raw']);
});
