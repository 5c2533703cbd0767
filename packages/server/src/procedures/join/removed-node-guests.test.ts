/** @module-tag safety */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, onTestFinished, test, vi } from 'vitest';
import * as guard from '../../cluster/fencing/guard.ts';
import * as formerMember from '../../cluster/former-member.ts';
import { Membership } from '../../cluster/membership.ts';
import { openConfigStore } from '../../config-store/config-store.ts';
import * as drivers from '../../guests/drivers.ts';
import { dataPaths } from '../../host/paths.ts';
import { testTask } from '../../node/testing/services.ts';
import { leaveCluster, leaveFormerCluster } from './membership-tasks.ts';

const disks = { 100: 'local:ha', 101: 'local:replicated', 102: 'nfs:a', 103: 'unknown:a', 104: 'local:a' };
const configPath = (vmid: string) => `nodes/pve1/qemu-server/${vmid}.conf`;
const forcedLeave: typeof leaveFormerCluster = (services, task) =>
  leaveCluster(services, { force: true }, task);

test.each<[string, number | undefined, typeof forcedLeave, string[], object?]>([
  ['a removed node leaves', 1, forcedLeave, ['104']],
  ['a removed node joins again', 1, leaveFormerCluster, ['104']],
  [
    'a node that is cut off from the majority leaves',
    undefined,
    forcedLeave,
    ['104'],
    { pve2: {}, pve1: {} },
  ],
  ['the last surviving node leaves', undefined, forcedLeave, Object.keys(disks)],
])(
  'keeps onboot only for guests that cannot run elsewhere when %s',
  async (_title, removed, leave, kept, nodes: object = { pve1: {}, pve2: {} }) => {
    const paths = dataPaths(mkdtempSync(join(tmpdir(), 'ryokan-removed-')));
    const store = openConfigStore(paths.configDb);
    onTestFinished(async () => {
      vi.restoreAllMocks();
      await store.close();
      rmSync(paths.root, { recursive: true });
    });
    await store.commit(
      [],
      [
        { path: 'ha/resources.cfg', text: 'vm: 100\n' },
        { path: 'replication.cfg', text: 'local: 101-0\n\ttarget pve2\n' },
        ...Object.entries(disks).flatMap(([vmid, volid]) => [
          { path: `vmlist/${vmid}`, text: 'qemu pve1\n' },
          { path: configPath(vmid), text: `onboot: 1\nscsi0: ${volid}\n` },
        ]),
      ],
    );
    const summary = async (name: string) => {
      if (name === 'unknown') throw new Error('no such storage');
      return { shared: name === 'nfs' };
    };
    const parts = { store, paths, settings: { node: 'pve1' }, storage: { summary, configs: () => [] } };
    const membership = new Membership(partial(parts));
    const mark = vi.spyOn(store, 'removed', 'get').mockReturnValue(removed);
    vi.spyOn(formerMember, 'wasRemoved').mockResolvedValue(removed !== undefined);
    vi.spyOn(membership, 'members', 'get').mockReturnValue(partial({ nodes }));
    vi.spyOn(membership, 'hasQuorum').mockResolvedValue(false);
    vi.spyOn(membership, 'discardClusterState').mockResolvedValue();
    const warn = vi.fn();
    await leave(partial({ ...parts, membership }), testTask({ warn }));
    mark.mockRestore();
    const starting = Object.keys(disks).filter((vmid) =>
      store.get(configPath(vmid))?.text.includes('onboot: 1'),
    );
    expect(starting).toEqual(kept);
    expect(warn).toHaveBeenCalledTimes(5 - kept.length);
    const { revision = 0 } = store.get(configPath('100')) ?? {};
    expect(await store.commit([], [{ path: 'later', text: '' }])).toBeGreaterThan(revision);
  },
);

test.each([
  ['keeps the guests of lost nodes that are on shared storage', false, ['vmlist/200']],
  ['drops the guests of a cluster that has removed this node', true, []],
])('a forced leave %s', async (_title, isRemoved, kept) => {
  const paths = dataPaths(mkdtempSync(join(tmpdir(), 'ryokan-removed-')));
  const store = openConfigStore(paths.configDb);
  onTestFinished(async () => {
    vi.restoreAllMocks();
    await store.close();
    rmSync(paths.root, { recursive: true });
  });
  await store.commit(
    [],
    Object.entries({ 200: 'common', 201: 'local' }).flatMap(([vmid, name]) => [
      { path: `vmlist/${vmid}`, text: 'qemu pve2\n' },
      { path: `nodes/pve2/qemu-server/${vmid}.conf`, text: `scsi0: ${name}:${vmid}/vm-${vmid}-disk-0.raw\n` },
    ]),
  );
  const configs = () => [{ storage: 'common', type: 'dir', properties: { shared: '1' } }];
  const parts = { store, paths, settings: { node: 'pve1' }, storage: { configs } };
  const membership = new Membership(partial(parts));
  vi.spyOn(formerMember, 'wasRemoved').mockResolvedValue(isRemoved);
  vi.spyOn(membership, 'members', 'get').mockReturnValue(partial({ nodes: { pve1: {}, pve2: {} } }));
  vi.spyOn(membership, 'discardClusterState').mockResolvedValue();
  const log = vi.fn();
  await forcedLeave(partial({ ...parts, membership }), testTask({ log }));
  expect(store.list('vmlist/').map(({ path }) => path)).toEqual(kept);
  expect(store.list('former-nodes/')).toHaveLength(kept.length);
  expect(log.mock.calls.join().includes('pvecm recover-guests pve2')).toBe(!isRemoved);
});

test.each<[string, typeof forcedLeave]>([
  ['leave', (services, task) => leaveCluster(services, {}, task)],
  ['leave by force', forcedLeave],
  ['join again', leaveFormerCluster],
])('a removed node cannot %s until its guard has stopped the HA guests', async (_title, leave) => {
  const paths = dataPaths(mkdtempSync(join(tmpdir(), 'ryokan-removed-')));
  const store = openConfigStore(paths.configDb);
  onTestFinished(async () => {
    vi.restoreAllMocks();
    await store.close();
    rmSync(paths.root, { recursive: true });
  });
  await store.commit(
    [],
    [
      { path: 'cluster.json', text: '{"nodes":{"pve1":{},"pve2":{}}}' },
      { path: 'ha/resources.cfg', text: 'vm: 100\n' },
      { path: 'vmlist/100', text: 'qemu pve1\n' },
      { path: configPath('100'), text: 'memory: 32\n' },
    ],
  );
  const parts = { store, paths, settings: { node: 'pve1' }, storage: { configs: () => [] } };
  const membership = new Membership(partial(parts));
  vi.spyOn(store, 'removed', 'get').mockReturnValue(1);
  vi.spyOn(formerMember, 'wasRemoved').mockResolvedValue(true);
  vi.spyOn(membership, 'members', 'get').mockReturnValue(partial({ nodes: { pve1: {}, pve2: {} } }));
  vi.spyOn(guard, 'guardStatus').mockResolvedValue(partial({ phase: 'alive' }));
  const isRunning = vi.spyOn(drivers, 'isGuestRunning').mockReturnValue(true);
  const discard = vi.spyOn(membership, 'discardClusterState').mockResolvedValue();
  const run = () => leave(partial({ ...parts, membership }), testTask());
  await expect(run()).rejects.toThrow('which still run here: 100.');
  expect(store.get('ha/resources.cfg')).toBeDefined();
  isRunning.mockReturnValue(false);
  await run();
  expect(discard).toHaveBeenCalledOnce();
});
