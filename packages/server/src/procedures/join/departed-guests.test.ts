import { expect, test } from 'vitest';
import { forgetMembers } from '../../cluster/member-changes.ts';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { SetAsideRecords } from '../../storage/deletion/set-aside-records.ts';
import { removeWithGuests } from './departed-guests.ts';
import { endSeparation, separationWrites } from './separated-volumes.ts';

const nas = { type: 'dir', storage: 'nas', properties: { path: '/srv/nas', shared: '1' } };
const servicesOf = (store: MemoryStore) => ({
  store,
  storage: { configs: () => [nas], config: () => nas },
  settings: { node: 'pve1' },
});

test.each([
  ['left', false],
  ['removed', true],
])('node that has %s: keeps the settings of its guests: %s', async (leaving, isKept) => {
  const store = new MemoryStore();
  const documents = {
    'cluster.json': JSON.stringify({ version: 1, nodes: { pve1: {}, pve2: { leaving } } }),
    'vmlist/100': 'qemu pve2\n',
    'vmlist/200': 'lxc pve1\n',
    'ha/resources.cfg': 'vm: 100\n\nct: 200\n',
    'ha/rules.cfg': 'node-affinity: web\n\tresources vm:100,ct:200\n\tnodes pve1\n',
    'user.cfg': 'user:ann@pve:1:0:::::\npool:web::100,200::\nacl:1:/vms/100:ann@pve:PVEVMAdmin:\n',
  };
  await store.commit(
    [],
    Object.entries(documents).map(([path, text]) => ({ path, text })),
  );
  await removeWithGuests(servicesOf(store), 'pve2', () => forgetMembers(store, ['pve2']));
  for (const path of ['ha/resources.cfg', 'ha/rules.cfg', 'user.cfg']) {
    expect(store.get(path)?.text.includes('100'), path).toBe(isKept);
    expect(store.get(path)?.text).toContain('200');
  }
});

const leaverConfig = {
  path: 'nodes/pve2/qemu-server/100.conf',
  text: 'ide2: nas:iso/a.iso,media=cdrom\nscsi0: nas:100/vm-100-disk-0.raw,size=1G\nscsi1: local:100/vm-100-disk-1.raw\n\n[s1]\nvmstate: nas:100/vm-100-state-a.raw\n',
};
const setAsideNames = (store: MemoryStore) => new SetAsideRecords(store, 'pve1', nas).names().sort();

async function clusterWithSharedDisks(leaving?: string): Promise<MemoryStore> {
  const store = new MemoryStore();
  await store.commit(
    [],
    [
      { path: 'cluster.json', text: JSON.stringify({ version: 1, nodes: { pve1: {}, pve2: { leaving } } }) },
      { path: 'vmlist/100', text: 'qemu pve2\n' },
      { path: 'vmlist/200', text: 'lxc pve1\n' },
      { path: 'nodes/pve1/lxc/200.conf', text: 'rootfs: volume=nas:200/vm-200-disk-0.raw\n' },
      leaverConfig,
    ],
  );
  return store;
}

test('sets aside the shared volumes of the guests that leave, until they return', async () => {
  const store = await clusterWithSharedDisks('left');
  await removeWithGuests(servicesOf(store), 'pve2', () => forgetMembers(store, ['pve2']));
  expect(setAsideNames(store)).toEqual(['100/vm-100-disk-0.raw', '100/vm-100-state-a.raw']);
  await store.commit([], [leaverConfig]);
  await endSeparation(servicesOf(store), 'pve2');
  expect(setAsideNames(store)).toEqual([]);
});

test('sets nothing aside if the removal of the node is refused', async () => {
  const store = await clusterWithSharedDisks();
  const refuse = () => Promise.reject(new Error('refused'));
  await expect(removeWithGuests(servicesOf(store), 'pve2', refuse)).rejects.toThrow('refused');
  expect(setAsideNames(store)).toEqual([]);
});

test('sets aside the shared volumes of the cluster on the node that leaves', async () => {
  const store = await clusterWithSharedDisks();
  await store.commit(
    [],
    separationWrites(servicesOf(store), ({ node }) => node !== 'pve2'),
  );
  expect(setAsideNames(store)).toEqual(['200/vm-200-disk-0.raw']);
});
