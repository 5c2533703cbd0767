/** @module-tag safety */
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, test } from 'vitest';
import { admitMember } from '../../cluster/admission.ts';
import { changeMembers, forgetMembers, markLeaving } from '../../cluster/member-changes.ts';
import { readMembers, requireMembers } from '../../cluster/members-document.ts';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { testServices } from '../../node/testing/services.ts';
import { removeWithGuests } from './departed-guests.ts';
import { comparableConfigs } from './guest-comparison.ts';
import { noRenames, planJoin } from './join-plan.ts';
import { documentsOf, importIntoCluster } from './join-task.ts';

async function storeOf(documents: Readonly<Record<string, string>>): Promise<MemoryStore> {
  const store = new MemoryStore();
  const all = { 'storage.cfg': 'dir: nas\n\tpath /nas\n\tshared 1\n', ...documents };
  await store.commit(
    [],
    Object.entries(all).map(([path, text]) => ({ path, text })),
  );
  return store;
}

const pathOf = (node: string, vmid = 100) => `nodes/${node}/qemu-server/${vmid}.conf`;
const guest = (node: string, text: string, vmid = 100) => ({
  [`vmlist/${vmid}`]: `qemu ${node}\n`,
  [pathOf(node, vmid)]: text,
});
const { settings } = testServices({ settings: { node: 'pve2' } });

/** Plans from the preview and imports, as a join of pve2 does. */
async function joinWith(own: MemoryStore, cluster: MemoryStore, isRunning = false) {
  const preview = documentsOf([
    ...cluster.list('vmlist/'),
    ...cluster.list('storage'),
    ...comparableConfigs(cluster),
  ]);
  const plan = planJoin({ node: 'pve2', own, cluster: preview, isRunning: () => isRunning });
  if (plan.blockers.length === 0) await importIntoCluster({ store: own, settings }, plan.renames, cluster);
  return plan;
}

test('renumbers a guest whose VMID an earlier installation of the node has left in the cluster', async () => {
  const cluster = await storeOf(guest('pve2', 'meta: uid=old\n'));
  await joinWith(await storeOf(guest('pve2', 'meta: uid=new\n')), cluster);
  expect([100, 101].map((vmid) => cluster.get(pathOf('pve2', vmid))?.text)).toEqual([
    'meta: uid=old\n',
    'meta: uid=new\n',
  ]);
});

test('updates the config of the same guest when its node rejoins', async () => {
  const cluster = await storeOf(guest('pve2', 'meta: uid=a\n'));
  const { conflicts } = await joinWith(await storeOf(guest('pve2', 'memory: 64\nmeta: uid=a\n')), cluster);
  expect(conflicts).toEqual([]);
  expect(cluster.get(pathOf('pve2'))?.text).toContain('memory: 64');
});

test('imports nothing if the plan has missed a conflict', async () => {
  const cluster = await storeOf(guest('pve2', 'meta: uid=old\n'));
  const store = await storeOf(guest('pve2', 'meta: uid=new\n'));
  await expect(importIntoCluster({ store, settings }, noRenames, cluster)).rejects.toThrow('Join again');
  expect(cluster.get(pathOf('pve2'))?.text).toContain('old');
});

test('does not duplicate a guest that the cluster has recovered on its shared disk', async () => {
  const config = 'scsi0: nas:100/vm-100-disk-0.raw,size=1G\n';
  const [own, cluster] = [await storeOf(guest('pve2', config)), await storeOf(guest('pve1', config))];
  expect(String((await joinWith(own, cluster, true)).blockers)).toContain('stop it here');
  expect(String((await joinWith(own, cluster)).conflicts)).toContain('has taken over');
  expect(cluster.list('vmlist/').map(({ text }) => text)).toEqual(['qemu pve1\n']);
});

test('does not duplicate a VM that the cluster has recovered on its shared host disk', async () => {
  const config = 'meta: uid=a\nscsi0: /dev/disk/by-id/wwn-0x6001405abcdef012\n';
  const [own, cluster] = [await storeOf(guest('pve2', config)), await storeOf(guest('pve1', config))];
  expect(String((await joinWith(own, cluster)).conflicts)).toContain('has taken over');
  expect(cluster.list('vmlist/').map(({ text }) => text)).toEqual(['qemu pve1\n']);
});

test.each([
  ['another VM with the same shared host disk', 'b', '/dev/sdb,shared=1'],
  ['a VM with the same local host disk', 'a', '/dev/sdb'],
])('renumbers %s', async (_name, uid, disk) => {
  const cluster = await storeOf(guest('pve1', `meta: uid=a\nscsi0: ${disk}\n`));
  await joinWith(await storeOf(guest('pve2', `meta: uid=${uid}\nscsi0: ${disk}\n`)), cluster);
  expect(cluster.get(pathOf('pve2', 101))?.text).toContain(disk);
});

test('reports a guest of a lost node instead of importing its VMID without a config', async () => {
  const cluster = await storeOf({});
  const { conflicts } = await joinWith(await storeOf(guest('lost', 'memory: 32\n')), cluster);
  expect(String(conflicts)).toContain('pvecm recover-guests lost');
  expect(cluster.list('vmlist/')).toEqual([]);
});

test('a withdrawn join removes only the guests that it has brought', async () => {
  const cluster = await storeOf({
    'cluster.json': JSON.stringify({
      version: 1,
      nodes: { pve1: { id: 1, address: '127.0.0.1', authority: 'a' } },
    }),
    'ha/resources.cfg': 'vm: 100\n',
    ...guest('pve2', 'meta: uid=old\n'),
  });
  await admitMember(cluster, requireMembers(readMembers(cluster)), partial({ name: 'pve2' }));
  await joinWith(await storeOf(guest('pve2', 'meta: uid=new\n', 200)), cluster);
  await removeWithGuests(
    testServices({ store: cluster, storage: { configs: () => [] }, settings: {} }),
    'pve2',
    async () => {
      await changeMembers(cluster, (members) => markLeaving(members, 'pve2', 'left'));
      await forgetMembers(cluster, ['pve2']);
    },
  );
  expect([...cluster.list('vmlist/'), ...cluster.list('nodes/')].map(({ path }) => path)).toEqual([
    'vmlist/100',
    pathOf('pve2'),
  ]);
  expect(cluster.get('ha/resources.cfg')?.text).toContain('100');
});

test('reports no conflict for a guest that was kept in a forced leave and is still in the cluster', async () => {
  const config = 'scsi0: nas:100/vm-100-disk-0.raw,size=1G\n';
  const [own, cluster] = [await storeOf(guest('pve3', config)), await storeOf(guest('pve1', config))];
  expect((await joinWith(own, cluster)).conflicts).toEqual([]);
  expect(cluster.list('vmlist/').map(({ text }) => text)).toEqual(['qemu pve1\n']);
});

test.each([
  ['rootfs: /mnt/nas/root,shared=1', 1],
  ['rootfs: /dev/sdb,shared=1', 1],
  ['rootfs: local:100/vm-100-disk-0.raw\nmp0: /dev/sdb,mp=/data,shared=1', 1],
  ['rootfs: local:100/vm-100-disk-0.raw\nmp0: /mnt/nas/media,mp=/data,shared=1', 2],
  ['rootfs: /srv/root', 2],
])('a rejoin with a recovered container that has %j leaves %i guests', async (volumes, count) => {
  const containerOn = (node: string) =>
    storeOf({ 'vmlist/100': `lxc ${node}\n`, [`nodes/${node}/lxc/100.conf`]: `meta: uid=a\n${volumes}\n` });
  const cluster = await containerOn('pve1');
  await joinWith(await containerOn('pve2'), cluster);
  expect(cluster.list('vmlist/')).toHaveLength(count);
});
