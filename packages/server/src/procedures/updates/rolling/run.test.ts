import { expect, it } from 'vitest';
import { downloads, FakeCluster, nodeB } from '../testing/update-cluster.ts';
import { readRun } from './record.ts';

it('updates the coordinator last, and finishes in a new task after its reboot', async () => {
  const cluster = new FakeCluster();
  await cluster.start();
  expect(readRun(cluster.store)?.state).toBe('running');
  await cluster.resume();
  expect(cluster.changes).toEqual([...downloads, ...nodeB, 'c install', 'c reboot', 'a install', 'a reboot']);
  expect(readRun(cluster.store)?.state).toBe('done');
});

it('skips a node that is up to date, and reboots none if told so', async () => {
  const cluster = new FakeCluster();
  cluster.node('b').updates = 0;
  await cluster.start({ reboot: 'never' });
  expect(cluster.changes).toEqual(['c download', 'a download', 'c install', 'a install']);
});

it.each([
  ['no package needs a reboot', { hasKernel: 0, asksForReboot: 0 }, {}],
  ['it may not reboot', {}, { reboot: 'never' }],
] as const)(
  'leaves the guests on a node if %s, even those that cannot migrate',
  async (_title, packages, options) => {
    const cluster = new FakeCluster();
    Object.assign(cluster.node('b'), packages);
    cluster.onQuery = (path) =>
      path === '/qemu/100/migrate'
        ? { local_resources: ['usb0'], local_disks: [], allowed_nodes: [] }
        : undefined;
    await cluster.start({ nodes: 'b', ...options });
    expect(cluster.changes).toEqual(['b download', 'b install']);
    expect(readRun(cluster.store)?.state).toBe('done');
  },
);

it('moves the guests after the installation if a package then asks for a reboot', async () => {
  const cluster = new FakeCluster();
  cluster.node('b').hasKernel = 0;
  await cluster.start({ nodes: 'b' });
  expect(cluster.changes).toEqual([
    'b download',
    'b install',
    'b migrate to c',
    'b reboot',
    'c migrate to b',
  ]);
});

it('waits for a backup job on the temporary node before a guest returns', async () => {
  const cluster = new FakeCluster();
  let polls = 0;
  // The first poll after the reboot is that of the updated node.
  cluster.onQuery = (path) =>
    path === '/tasks' && cluster.changes.at(-1) === 'b reboot' && ++polls > 1 && polls < 5
      ? [{ type: 'vzdump', id: '' }]
      : undefined;
  cluster.onChange = (change) => change === 'c migrate to b' && polls < 5 && 'VM is locked (backup)';
  await cluster.start({ nodes: 'b' });
  expect(cluster.changes).toEqual(['b download', ...nodeB]);
});

it('waits for its own reboot if the node has also rebooted while the update waited for a task', async () => {
  const cluster = new FakeCluster();
  const node = cluster.node('b');
  let shutdownPolls = 0;
  cluster.onQuery = (path) => {
    if (path === '/tasks' && cluster.changes.at(-1) === 'b install') node.boot = 2;
    // The node still responds while it shuts down.
    if (path === '/apt/readiness' && cluster.changes.at(-1) === 'b reboot' && ++shutdownPolls < 5)
      return { 'boot-id': '2', interfaces: [], connected: node.connected };
    return undefined;
  };
  cluster.onChange = (change) => change === 'c migrate to b' && shutdownPolls < 5 && 'b is shutting down';
  await cluster.start({ nodes: 'b' });
  expect(cluster.changes).toEqual(['b download', ...nodeB]);
});

it('does not finish a rebooted node until Ceph has recovered', async () => {
  const cluster = new FakeCluster();
  const node = cluster.node('b');
  let polls = 0;
  cluster.onQuery = (path) => {
    if (path !== '/apt/readiness' || node.boot === 1 || ++polls > 20) return undefined;
    return { 'boot-id': '2', interfaces: [], connected: node.connected, 'ceph-recovery': 'recovering' };
  };
  await cluster.start({ nodes: 'b' });
  expect([polls, readRun(cluster.store)?.state]).toEqual([21, 'done']);
});
