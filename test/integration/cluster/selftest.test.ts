/** `ryokan selftest` in a cluster of two nodes. */
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Report } from '../../../packages/server/src/procedures/selftest/report.ts';
import { type ClusterNode, clusterNodes, joinCluster } from '../../support/cluster/cluster.ts';
import { killWorker } from '../../support/node/kill-worker.ts';
import { waitFor } from '../../support/node/wait.ts';

const nodes = clusterNodes(2);
const [first, second] = nodes as [ClusterNode, ClusterNode];
const timeout = 600_000;

const filesIn = (node: ClusterNode, folder: string): Promise<string[]> =>
  readdir(join(node.data, folder), { recursive: true }).catch(() => []);
const start = async () => (await first.cli('selftest', '--checks', 'migration', '--detach')).trim();

async function expectNoLeftovers(): Promise<void> {
  const isDone = async () => !(await filesIn(first, 'selftest')).some((name) => name.startsWith('journal-'));
  await waitFor(isDone, { timeout: 300, what: 'the cleanup' });
  for (const node of nodes) {
    const isIdle = async () => {
      const args = ['--source', 'active', '--output-format', 'json'];
      return (await node.cli('pvesh', 'get', `/nodes/${node.name}/tasks`, ...args)).trim() === '[]';
    };
    await waitFor(isIdle, { timeout: 300, every: 1000, what: 'the end of all tasks' });
    expect(await node.get(`/nodes/${node.name}/qemu`)).toEqual([]);
    expect(await node.get(`/nodes/${node.name}/storage/local/content`)).toEqual([]);
  }
}

beforeAll(async () => {
  await Promise.all(nodes.map((node) => node.up()));
  await first.cli('pvecm', 'create', 'test');
  await joinCluster(second, first);
}, timeout);
afterAll(() => Promise.all(nodes.map((node) => node.stop())));

test('migrates a writing VM to each node, and reports its pause and throughput', { timeout }, async () => {
  await start();
  const { checks } = await waitFor(
    async () => {
      const report = await first.get<Report>('/cluster/selftest');
      return ['finished', 'interrupted'].includes(report.state) && report;
    },
    { timeout: 500, every: 2000, what: 'the report' },
  );
  const passed = {
    outcome: 'passed',
    values: { 'pause-ms': expect.any(Number), 'mib-per-second': expect.any(Number) },
  };
  expect(checks, JSON.stringify(checks)).toMatchObject([
    { node: 'pve1', ...passed },
    { node: 'pve2', ...passed },
    { check: 'cleanup', outcome: 'info' },
  ]);
  await expectNoLeftovers();
});

test('removes the VM from both nodes after the task was killed during a migration', { timeout }, async () => {
  const upid = await start();
  const hasDisk = async () =>
    (await filesIn(second, 'storage/images')).some((name) => name.includes('-disk-'));
  await waitFor(hasDisk, { timeout: 300, what: 'the disk on the target' });
  await killWorker(upid);
  await expectNoLeftovers();
});

test('reports a node that does not respond as failed', { timeout }, async () => {
  await second.kill('daemon');
  await expect(first.cli('selftest', '--checks', 'iommu')).rejects.toThrow('0 passed, 1 failed');
});

test('lists a member that has not reported its status since the restart', { timeout }, async () => {
  await first.kill('daemon');
  await first.up();
  expect(await first.get('/nodes')).toMatchObject([{ node: 'pve1', status: 'online' }, { node: 'pve2' }]);
});
