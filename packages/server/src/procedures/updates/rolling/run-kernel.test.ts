/** Tests how a cluster update deals with the trial of a node's new kernel. */
import { expect, it } from 'vitest';
import { downloads, FakeCluster, nodeB } from '../testing/update-cluster.ts';
import { readRun } from './record.ts';

/** The trial on node b lasts for a few queries, and then ends with the next of `results`. */
function clusterWithTrials(...results: string[]): FakeCluster {
  const cluster = new FakeCluster();
  const node = cluster.node('b');
  let queries = 0;
  cluster.onChange = (change) => {
    if (change === 'b install') node.kernelTrial = 'pending';
    if (change === 'b reboot') [node.kernelTrial, queries] = ['running', 0];
    if (change === 'c migrate to b') expect(node.kernelTrial).not.toBe('running');
  };
  cluster.onQuery = (path) => {
    if (path === '/apt/readiness' && node.kernelTrial === 'running' && ++queries > 5)
      node.kernelTrial = results.shift() ?? '';
  };
  return cluster;
}

it('brings the guests back only after the new kernel has passed its trial', async () => {
  const cluster = clusterWithTrials('');
  await cluster.start({ nodes: 'b' });
  expect(cluster.changes).toEqual(['b download', ...nodeB]);
  expect(readRun(cluster.store)?.warnings).toBeUndefined();
});

it('stops before the next node if the kernel fails, and keeps the old kernel when resumed', async () => {
  const cluster = clusterWithTrials('failed');
  await expect(cluster.start()).rejects.toThrow("node 'b': the new kernel does not work. kernel failed");
  expect(cluster.changes).toEqual([...downloads, ...nodeB.slice(0, 3)]);
  await cluster.resume();
  expect(cluster.changes.filter((change) => change === 'b reboot')).toHaveLength(1);
  expect(cluster.changes).toContain('c install');
  expect(readRun(cluster.store)?.warnings).toEqual(["Node 'b': kernel failed"]);
});

it('reboots the node again if the user has asked for another trial, and stops if that fails too', async () => {
  const cluster = clusterWithTrials('failed', 'failed');
  await expect(cluster.start({ nodes: 'b' })).rejects.toThrow('does not work');
  Object.assign(cluster.node('b'), { kernelTrial: 'pending', needsReboot: 1 });
  await expect(cluster.resume()).rejects.toThrow('does not work');
  expect(cluster.changes.filter((change) => change === 'b reboot')).toHaveLength(2);
});

it.each(['unavailable', 'failed'])(
  'warns before the reboot and continues if the trial is already %s',
  async (state) => {
    const cluster = new FakeCluster();
    cluster.node('b').kernelTrial = state;
    let warnings: readonly string[] | undefined;
    cluster.onChange = (change) => {
      if (change === 'b reboot') warnings = readRun(cluster.store)?.warnings;
    };
    await cluster.start({ nodes: 'b' });
    expect(warnings).toEqual([`Node 'b': kernel ${state}`]);
  },
);
