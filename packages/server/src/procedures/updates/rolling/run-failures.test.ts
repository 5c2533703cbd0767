/** Tests when a rolling update refuses to start or stops, and how it resumes. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { expect, it, vi } from 'vitest';
import { membersPath } from '../../../cluster/members-document.ts';
import { update } from '../../../config-store/store.ts';
import { guestOwner } from '../../../guests/core/guest-store.ts';
import { downloads, FakeCluster, nodeB } from '../testing/update-cluster.ts';
import { storeLocalEnd } from './local-end.ts';
import { cancelRun, readRun, statusOf } from './record.ts';

it('stops at a failed installation, and repeats it with refreshed lists when resumed', async () => {
  const cluster = new FakeCluster();
  cluster.onChange = (change) => change === 'b install' && 'postinst failed';
  await expect(cluster.start({ nodes: 'b' })).rejects.toThrow("node 'b': postinst failed");
  expect(readRun(cluster.store)).toMatchObject({ state: 'failed', nodes: [{ step: 'install' }] });
  await expect(cluster.start()).rejects.toThrow('another cluster update is unfinished');
  cluster.onChange = () => undefined;
  cluster.changes.length = 0;
  await cluster.resume();
  expect(cluster.changes).toEqual(['b refresh', 'b download', ...nodeB.slice(1)]);
});

it.each([
  ['c download', downloads],
  ['b migrate to c', [...downloads, 'b migrate to c']],
])('changes nothing more after "%s" has failed', async (failing, changes) => {
  const cluster = new FakeCluster();
  cluster.onChange = (change) => change === failing && 'broken';
  await expect(cluster.start()).rejects.toThrow('broken');
  expect(cluster.changes).toEqual(changes);
});

it.each([
  ['the new kernel is incomplete', 'b install', 'b', { bootProblem: 'no initramfs' }, 'no initramfs'],
  ['another node has failed', 'b install', 'c', { online: 0 }, 'would lose its quorum'],
  ['the node does not come back', 'b reboot', 'b', { online: 0 }, 'has not finished its reboot'],
  ['a storage does not come back', 'b reboot', 'b', { storage: 0 }, "storage 'nfs' is not active"],
  ['a bridge comes back without its port', 'b reboot', 'b', { connected: [] }, 'lan has no port with a link'],
])('stops if %s', async (_title, last, node, fault, error) => {
  const cluster = new FakeCluster();
  cluster.onChange = (change) => change === last && Object.assign(cluster.node(node), fault);
  await expect(cluster.start()).rejects.toThrow(error);
  expect(cluster.changes.at(-1)).toBe(last);
});

it('does not reboot a node if another one has failed while the update waited for a task', async () => {
  const cluster = new FakeCluster();
  cluster.onQuery = (path) => {
    if (path !== '/tasks' || cluster.changes.at(-1) !== 'b install' || !cluster.node('c').online) return;
    cluster.node('c').online = 0;
    return [{ type: 'vzdump', id: '' }];
  };
  await expect(cluster.start()).rejects.toThrow('would lose its quorum');
  expect(cluster.changes.at(-1)).toBe('b install');
});

it('does not start with another plan than the confirmed one, or if a reboot would cost the quorum', async () => {
  const cluster = new FakeCluster();
  await expect(cluster.start({ digest: 'other' })).rejects.toThrow('have changed');
  cluster.node('c').online = 0;
  await expect(cluster.start({ nodes: 'b' })).rejects.toThrow(/^node 'b': .*would lose its quorum/);
  expect(readRun(cluster.store)).toBeUndefined();
});

it.each([
  ['canceled', (cluster: FakeCluster) => cancelRun(cluster.store, 'root@pam')],
  ['stopped', (cluster: FakeCluster) => cluster.abort.abort()],
])('does not reboot the node once the update is %s', async (state, end) => {
  const cluster = new FakeCluster();
  cluster.onChange = (change) => change === 'b install' && end(cluster);
  await expect(cluster.start()).rejects.toThrow();
  expect(cluster.changes.at(-1)).toBe('b install');
  expect(readRun(cluster.store)?.state).toBe(state);
});

const failQuery = () => {
  throw new Error('timeout');
};

/** Lets `fault` answer the first `count` migration checks after the plan. */
function clusterWithFault(count: number, fault: () => unknown): FakeCluster {
  const cluster = new FakeCluster();
  let left = count;
  cluster.onQuery = (path) =>
    path === '/qemu/100/migrate' && cluster.changes.length > 0 && left-- > 0 ? fault() : undefined;
  return cluster;
}

it.each([
  ['its migration check fails', failQuery],
  ['no node can take it', () => ({ local_resources: [], local_disks: [], allowed_nodes: [] })],
])('migrates a guest instead of shutting it down if %s for a moment', async (_title, fault) => {
  const cluster = clusterWithFault(3, fault);
  await cluster.start({ nodes: 'b', 'shutdown-guests': true });
  expect(cluster.changes).toEqual(['b download', ...nodeB]);
});

it('stops instead of shutting down a guest whose migration check keeps failing', async () => {
  const cluster = clusterWithFault(Infinity, failQuery);
  await expect(cluster.start({ nodes: 'b', 'shutdown-guests': true })).rejects.toThrow('timeout');
  expect(cluster.changes).toEqual(['b download']);
});

it('records a stop without quorum once the quorum has returned', async () => {
  const cluster = new FakeCluster();
  const { store, paths } = cluster.services;
  const commit = vi.spyOn(store, 'commit');
  cluster.onChange = (change) => {
    if (change !== 'b install') return;
    commit.mockRejectedValue(new RyokanError('unavailable', 'no quorum'));
    cluster.abort.abort();
  };
  await expect(cluster.start()).rejects.toThrow();
  expect(readRun(store)?.state).toBe('running');
  commit.mockRestore();
  await storeLocalEnd(store, paths, 'a');
  expect(readRun(store)?.state).toBe('stopped');
});

/** The update has failed on node b, whose guest is still away. Then the coordinator is lost. */
async function failedWithLostNode(): Promise<FakeCluster> {
  const cluster = new FakeCluster();
  cluster.onChange = (change) => change === 'c migrate to b' && 'broken';
  Object.assign(cluster.node('c'), { hasKernel: 0, asksForReboot: 0 });
  await expect(cluster.start()).rejects.toThrow('broken');
  cluster.onChange = () => undefined;
  cluster.node('a').online = 0;
  cluster.services.settings.node = 'c';
  return cluster;
}

it('brings the guests back when resumed, although a later node is offline', async () => {
  const cluster = await failedWithLostNode();
  await expect(cluster.resume()).rejects.toThrow("node 'a'");
  expect(guestOwner(cluster.store, 100)?.node).toBe('b');
  expect(cluster.changes).not.toContain('c install');
});

it('finishes with a warning after a lost node was removed from the cluster', async () => {
  const cluster = await failedWithLostNode();
  const nodes = { b: { id: 2 }, c: { id: 3 } };
  await update(cluster.store, membersPath, () => JSON.stringify({ name: 'lab', version: 2, nodes }));
  await cluster.resume();
  const status = statusOf(readRun(cluster.store));
  expect(status).toMatchObject({ state: 'done', nodes: [{ node: 'b' }, { node: 'c' }] });
  expect(status.warnings?.join()).toContain("Node 'a' is no longer in the cluster");
});

it('refuses a list of nodes that names none', async () => {
  const cluster = new FakeCluster();
  await expect(cluster.start({ nodes: ',' })).rejects.toMatchObject({ code: 'parameter' });
  expect(readRun(cluster.store)).toBeUndefined();
});

it('installs nothing on a node that Ceph cannot spare', async () => {
  const cluster = new FakeCluster();
  cluster.onQuery = (path) =>
    path === '/apt/readiness'
      ? { 'boot-id': '1', interfaces: [], 'ceph-problem': 'osd.0 is needed' }
      : undefined;
  await expect(cluster.start({ nodes: 'b' })).rejects.toThrow('osd.0 is needed');
  expect(cluster.changes).not.toContain('b install');
});

it('fails if a Ceph daemon does not return from the reboot, unless it was down before', async () => {
  const run = (before: string[], after: string[]) => {
    const cluster = new FakeCluster();
    const node = cluster.node('b');
    cluster.onQuery = (path) =>
      path === '/apt/readiness'
        ? { 'boot-id': String(node.boot), interfaces: [], 'ceph-down': node.boot === 1 ? before : after }
        : undefined;
    return cluster.start({ nodes: 'b' });
  };
  await run(['osd.1'], ['osd.1']);
  await expect(run(['osd.1'], ['osd.1', 'osd.2'])).rejects.toThrow(/reboot: osd\.2\./);
});
