/** Checks the findings of a real cluster while it grows, has a wrong clock, and loses its nodes one by one. */
import { totalmem } from 'node:os';
import { afterAll, expect, onTestFinished, test, vi } from 'vitest';
import type { ResultOf } from '../../../packages/api/src/method.ts';
import type { healthHistory, healthReport } from '../../../packages/api/src/methods/cluster/health.ts';
import { type ClusterNode, clusterNodes, joinCluster } from '../../support/cluster/cluster.ts';

const waitOptions = { timeout: 60_000, interval: 1000 };
const nodes = clusterNodes(3);
const [first, second, third] = nodes as [ClusterNode, ClusterNode, ClusterNode];

afterAll(() => Promise.all(nodes.map((node) => node.stop())));

/** Waits until the node lists all of `present` and none of `absent`. */
const expectFindings = (node: ClusterNode, present: readonly string[], absent: readonly string[] = []) =>
  vi.waitFor(async () => {
    const output = await node.cli('pvesh', 'create', '/cluster/health/refresh', '--output-format', 'json');
    const { findings } = JSON.parse(output) as ResultOf<typeof healthReport>;
    expect(findings.map(({ id, severity }) => `${severity} ${id}`)).toEqual(
      expect.arrayContaining([...present]),
    );
    expect(findings.filter(({ id }) => absent.includes(id))).toEqual([]);
  }, waitOptions);

test('reports the single vote of two nodes, and a third node whose clock is ahead', async () => {
  await first.up();
  await second.up();
  await first.cli('pvecm', 'create', 'test');
  await joinCluster(second, first);
  await expectFindings(second, ['warning single-vote'], ['node-pve1', 'clocks']);
  // Only the node's own processes get the wrong time.
  vi.stubEnv('NODE_OPTIONS', '--import=data:text/javascript,Date.now=(now=>()=>now()+6000)(Date.now)');
  await third.up().finally(() => vi.unstubAllEnvs());
  await joinCluster(third, first);
  await expectFindings(first, ['warning clocks'], ['single-vote', 'votes-missing', 'node-pve2', 'node-pve3']);
  expect(await first.get('/cluster/config/voters')).toMatchObject(Array(3).fill({ started: 1 }));
});

test('records a finding once, although every node has announced it and the coordinator has failed', async () => {
  await second.cli('pvesh', 'delete', '/cluster/backup/default-backup');
  await second.cli('qm', 'create', '100', '--memory', '32', '--scsi0', 'local:0.01');
  for (const node of [second, third, first]) await expectFindings(node, ['warning backups-no-job']);
  await first.kill('daemon');
  await first.kill('etcd');
  await vi.waitFor(() => second.cli('pvesr', 'create-local-job', '100-0', 'pve1'), waitOptions);
  await expectFindings(third, ['unknown node-pve1', 'warning votes-missing', 'warning replica-100-0']);
  const history = await third.get<ResultOf<typeof healthHistory>>('/cluster/health/history');
  expect(history.filter(({ id }) => id === 'backups-no-job')).toMatchObject([{ change: 'new' }]);
});

test('reports that the remaining node could not take over the guests of the other', async () => {
  // The guests have no operating system, so they touch almost none of this memory.
  const memory = String(Math.round((totalmem() * 0.55) / 1024 ** 2));
  for (const [vmid, node] of Object.entries({ 101: second, 102: third })) {
    await expectFindings(node, [], ['capacity']);
    await node.cli('qm', 'create', vmid, '--memory', memory);
    onTestFinished(async () => void (await node.cli('qm', 'stop', vmid)));
    await node.cli('qm', 'start', vmid);
  }
  await expectFindings(second, ['info capacity']);
});

test('answers without quorum', async () => {
  await third.kill('daemon');
  await third.kill('etcd');
  await expectFindings(second, ['danger pve2:no-quorum', 'danger votes-missing', 'unknown node-pve3']);
});
