/** @module-tag safety */
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import * as nodeCalls from '../../cluster/rpc/node-calls.ts';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { guestOwner, registerGuest } from '../../guests/core/guest-store.ts';
import * as treeTransfer from '../../guests/lxc/copy/tree-transfer.ts';
import * as foreignUse from '../../guests/lxc/volumes/foreign-use.ts';
import { dataPaths } from '../../host/paths.ts';
import { testServices } from '../../node/testing/services.ts';
import * as disks from '../../storage/hardware/disks/read.ts';
import * as endpoint from '../../transfer/endpoint.ts';
import * as targetTask from '../../transfer/target-task.ts';
import { startMigration } from '../migrate.ts';
import * as plan from './plan.ts';
import { sendContainer } from './send.ts';

const ceph = { storage: 'ceph', type: 'rbd', properties: { krbd: '1' } };
let store: MemoryStore;

beforeEach(async () => {
  store = new MemoryStore();
  await registerGuest(store, 'lxc', 'pve1', 100, 'rootfs: ceph:vm-100-disk-0\n', 'test');
  vi.spyOn(disks, 'isHeldExclusively').mockResolvedValue(true);
  vi.spyOn(plan, 'planContainerMigration').mockResolvedValue({ running: false, volumes: [], replicas: [] });
  vi.spyOn(targetTask, 'startTargetTask').mockResolvedValue('UPID');
  vi.spyOn(targetTask, 'waitForTargetEndpoint').mockResolvedValue(partial({}));
  vi.spyOn(endpoint, 'streamAddressOf').mockReturnValue(partial({}));
  vi.spyOn(treeTransfer, 'forEachMountedTree').mockResolvedValue();
  vi.spyOn(foreignUse, 'waitForImageUnmount').mockRejectedValue(new Error('still mounted'));
  vi.spyOn(nodeCalls, 'callNode').mockRejectedValue(new Error('handed over'));
});
afterEach(() => vi.restoreAllMocks());

const activate = async () => ({ capabilities: { localPath: true }, path: () => '/dev/rbd0' });

const servicesWith = (driver = activate) =>
  testServices({
    store,
    storage: { driver, config: () => ceph, configs: () => [ceph] },
    settings: { node: 'pve1' },
    paths: dataPaths('/nonexistent'),
    tasks: { start: async () => 'UPID' },
  });

function migrateStopped(driver = activate): Promise<void> {
  return sendContainer(
    partial({
      services: servicesWith(driver),
      request: { vmid: 100 },
      target: 'pve2',
      task: { user: 'test', undo() {}, log() {} },
    }),
  );
}

test('does not hand over a stopped container whose shared volume is still mounted', async () => {
  await expect(migrateStopped()).rejects.toThrow('still mounted');
});

test('moves a stopped container away from a node that has lost the storage', async () => {
  await expect(migrateStopped(() => Promise.reject(new Error('offline')))).rejects.toThrow('handed over');
});

test('does not wait for a volume that another container has attached', async () => {
  await registerGuest(store, 'lxc', 'pve1', 101, 'mp0: ceph:vm-100-disk-0,mp=/data\n', 'test');
  await expect(migrateStopped()).rejects.toThrow('handed over');
});

test('HA moves a container without a task only once its shared volume is unmounted', async () => {
  const move = () => startMigration(servicesWith(), { vmid: 100, target: 'pve2' }, 'test');
  await store.commit([], [{ path: 'cluster.json', text: '{"nodes":{"pve1":{},"pve2":{}}}' }]);
  expect(await move()).toBe('UPID');
  expect(guestOwner(store, 100)?.node).toBe('pve1');
  vi.spyOn(disks, 'isHeldExclusively').mockResolvedValue(false);
  expect(await move()).toBeUndefined();
});
