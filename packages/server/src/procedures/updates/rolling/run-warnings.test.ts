import { expect, it } from 'vitest';
import { readQueue } from '../../../notifications/queue.ts';
import { bootPartitionsOutdated } from '../install.ts';
import { FakeCluster } from '../testing/update-cluster.ts';
import { readRun, statusOf } from './record.ts';

it('includes the warnings of an earlier task in the status and the final notification', async () => {
  const cluster = new FakeCluster();
  cluster.onChange = (change) => (change === 'c install' ? 'dpkg failed' : undefined);
  await expect(cluster.start({ reboot: 'never' })).rejects.toThrow();
  cluster.onChange = () => undefined;
  await cluster.resume();
  const { entries } = await readQueue(cluster.services.paths.root);
  const events = entries.map(({ notification }) => notification.event);
  const event = events.find(({ subject }) => subject === 'Cluster update complete');
  expect(event?.severity).toBe('warning');
  expect(event?.text.match(/^Warning: .*A reboot is required/gm)).toHaveLength(3);
  const { warnings, texts } = statusOf(readRun(cluster.store));
  expect(warnings).toHaveLength(3);
  expect(JSON.stringify(texts?.warnings)).toContain('updates.rebootRequired');
});

it('warns of a node that is skipped although its package lists are outdated', async () => {
  const cluster = new FakeCluster();
  Object.assign(cluster.node('b'), { updates: 0, oldLists: 1 });
  await cluster.start({ nodes: 'b,c' });
  expect(statusOf(readRun(cluster.store)).warnings?.join()).toMatch(/^Node 'b': .*missing or outdated/);
});

it('names the packages that are kept back, also on a node with nothing to install', async () => {
  const cluster = new FakeCluster();
  Object.assign(cluster.node('b'), { updates: 0, held: ['qemu'] });
  cluster.onChange = (change) => change === 'c install' && cluster.node('c').held.push('zfs', 'lxc');
  await cluster.start();
  await cluster.resume();
  expect(statusOf(readRun(cluster.store)).nodes.map(({ held }) => held)).toEqual([
    ['qemu'],
    ['zfs', 'lxc'],
    undefined,
  ]);
  const { entries } = await readQueue(cluster.services.paths.root);
  const event = entries[0]?.notification.event;
  expect(event?.severity).toBe('warning');
  expect(event?.text).toMatch(/Node 'b': .*: qemu\n.*Node 'c': .*: zfs, lxc\n/);
});

it('warns of an incomplete kernel instead of asking for a reboot', async () => {
  const cluster = new FakeCluster();
  cluster.node('b').bootProblem = 'no initramfs';
  await cluster.start({ nodes: 'b', reboot: 'never' });
  expect(readRun(cluster.store)?.warnings).toEqual(["Node 'b': no initramfs"]);
});

it('warns of a node that is skipped although it needs a reboot', async () => {
  const cluster = new FakeCluster();
  Object.assign(cluster.node('b'), { updates: 0, needsReboot: 1 });
  await cluster.start({ nodes: 'b', reboot: 'never' });
  expect(readRun(cluster.store)?.warnings?.join()).toMatch(/^Node 'b': A reboot is required/);
});

it('reports the warnings of a migration', async () => {
  const cluster = new FakeCluster();
  cluster.onChange = (change) => change === 'b migrate to c' && 'WARNINGS: 1';
  cluster.onQuery = (path) => (path === '/log' ? [{ t: 'copying' }, { t: 'WARN: killed' }] : undefined);
  await cluster.start({ nodes: 'b' });
  expect(readRun(cluster.store)).toMatchObject({ state: 'done', warnings: ['Guest 100: killed'] });
});

it('reports a boot loader that the installation could not update', async () => {
  const cluster = new FakeCluster();
  cluster.onChange = (change) => change === 'b install' && 'WARNINGS: 1';
  cluster.onQuery = (path) => (path === '/log' ? [{ t: `WARN: ${bootPartitionsOutdated}` }] : undefined);
  await cluster.start({ nodes: 'b' });
  expect(readRun(cluster.store)?.warnings).toEqual([`Node 'b': ${bootPartitionsOutdated}`]);
});

it('warns of a finished node that lacks the updates which a resumed update has installed on the others', async () => {
  const cluster = new FakeCluster();
  cluster.onChange = (change) => change === 'c install' && 'postinst failed';
  await expect(cluster.start({ nodes: 'b,c' })).rejects.toThrow('postinst failed');
  // The repository now has a corrected package, which each node sees after a refresh.
  cluster.onChange = (change) => change === 'b refresh' && Object.assign(cluster.node('b'), { updates: 1 });
  await cluster.resume();
  expect(readRun(cluster.store)).toMatchObject({
    state: 'done',
    warnings: [expect.stringMatching(/^Node 'b': Updates that are still pending: 1/)],
  });
});

it('warns of a node that has come back from its reboot without the updates', async () => {
  const cluster = new FakeCluster();
  cluster.onChange = (change) => change === 'b reboot' && Object.assign(cluster.node('b'), { updates: 1 });
  await cluster.start({ nodes: 'b' });
  const { entries } = await readQueue(cluster.services.paths.root);
  expect(entries[0]?.notification.event).toMatchObject({
    severity: 'warning',
    text: expect.stringContaining("Node 'b': Updates that are still pending: 1"),
  });
});

it('finishes with a warning if the final check of a node fails', async () => {
  const cluster = new FakeCluster();
  cluster.onChange = (change) => change === 'c install' && 'postinst failed';
  await expect(cluster.start({ nodes: 'b,c' })).rejects.toThrow('postinst failed');
  cluster.onChange = (change) => change === 'b refresh' && 'no route';
  await cluster.resume();
  expect(readRun(cluster.store)).toMatchObject({
    state: 'done',
    warnings: [expect.stringMatching(/^Node 'b': Failed to check .*no route/)],
  });
});
