/**
 * Runs VMs on a Ceph storage with the default options, where the kernel maps their disks and QEMU has no key. pve1 has no
 * kernel client, so it uses librbd as release 0.3.0 does. The tests build on each other.
 *
 * @module-tag safety
 */
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { KernelCluster, type KernelNode, switchAddress } from '../support/lab/fencing/kernel-cluster.ts';
import { RecordedGuest } from '../support/lab/fencing/recorded-guest.ts';
import { cephBootScript, storeCephResponses } from '../support/storage/ceph-boot-script.ts';
import { CephCluster } from '../support/storage/ceph-cluster.ts';

// In User-Mode Linux, each snapshot or rollback takes about a minute, because it starts `rbd` many times.
vi.setConfig({ testTimeout: 900_000 });

const cluster = new KernelCluster();
const { pve2, pve3 } = cluster;
const vm = new RecordedGuest(cluster, 'vm', 100);
const runFolder = '/var/lib/ryokan/run';
let ceph: CephCluster | undefined;

const rbd = async (...args: string[]) => (await ceph?.rbd('--pool', 'guests', ...args)) ?? '';
async function contentOf(image: string): Promise<Buffer> {
  const copy = join(cluster.folder, 'export');
  await rbd('export', '--no-progress', image, copy);
  return readFile(copy).finally(() => rm(copy));
}

const pidOf = (vmid: number) => `$(grep -om1 '^[0-9]*' ${runFolder}/qemu/${vmid}.pid)`;
const mappedOn = async (node: KernelNode) =>
  (await node.sh('cat /sys/bus/rbd/devices/*/name 2> /dev/null || true')).split('\n').filter(Boolean).sort();
const expectMapped = (node: KernelNode, ...images: string[]) =>
  expect.poll(() => mappedOn(node), { timeout: 30_000, interval: 500 }).toEqual(images);

/** Returns whether QEMU sees the keyring, or has ever loaded its Ceph client. */
const holdsKey = async (node: KernelNode, vmid = 100) =>
  (await node.sh(`process=/proc/${pidOf(vmid)}; test -d $process/root/usr
    find $process/root${runFolder} -name keyring; grep block-rbd $process/maps || true`)) !== '';

async function expectAllRecords(image = 'vm-100-disk-0'): Promise<void> {
  await vm.waitForNewRecords();
  expect(await vm.findViolations((path) => rbd('export', '--no-progress', image, path))).toEqual([]);
}

async function guestsWithKey(): Promise<number[] | undefined> {
  const findings = await cluster.json<{ id: string; evidence: string }[]>('pvesh get /nodes/pve2/warnings');
  return findings
    .find(({ id }) => id.endsWith('ceph-keys'))
    ?.evidence.match(/\d+/g)
    ?.map(Number);
}

beforeAll(async () => {
  await cluster.startSwitch();
  const network = { host: switchAddress, prefix: cluster.network.prefix };
  await Promise.all([
    CephCluster.start('guests', { standardPorts: true, network }).then((started) => {
      ceph = started;
      return storeCephResponses(started, cluster.shared);
    }),
    cluster.startNodes(cephBootScript(cluster.shared)),
  ]);
  const keyring = join(cluster.folder, 'keyring');
  await writeFile(keyring, ceph?.keyring ?? '');
  await cluster.cli(
    `pvesm add rbd ceph --pool guests --monhost ${switchAddress} --keyring ${keyring} --content images`,
  );
  await vm.create('pve1', 'ceph');
  await cluster.cli('qm set 100 --scsihw virtio-scsi-pci');
  for (const vmid of [104, 105]) await cluster.cli(`qm clone 100 ${vmid} --full 1`);
  await cluster.cli('qm template 105');
  for (const vmid of [104, 105]) await cluster.cli(`qm migrate ${vmid} pve2`);
  await cluster.cli('qm start 100');
  await vm.waitForNewRecords();
}, 900_000);

afterAll(async () => {
  await cluster.remove();
  await ceph?.stop();
});

test('migrates a running VM from librbd to the kernel client, where QEMU sees only its own device', async () => {
  await cluster.cli('qm migrate 100 pve2 --online');
  await expectAllRecords();
  await expectMapped(pve2, 'vm-100-disk-0');
  expect(await holdsKey(pve2)).toBe(false);
  const seen = await pve2.sh(`find /proc/${pidOf(100)}/root/dev -exec test -b {} ';' -printf '%f\\n'`);
  expect(seen.split('\n').sort()).toEqual(['rbd0', 'vm-100-disk-0']);
  expect(await guestsWithKey()).toBeUndefined();
});

test('migrates the running VM between two kernel clients and to librbd, and leaves no mapping', async () => {
  await pve2.cli('qm migrate 100 pve3 --online');
  await expectAllRecords();
  await expectMapped(pve2);
  await pve3.cli('qm migrate 100 pve1 --online');
  await expectAllRecords();
  await expectMapped(pve3);
  await cluster.cli('qm stop 100');
  await cluster.cli('qm migrate 100 pve2');
});

test('adds, grows, moves and removes a disk of the running VM', async () => {
  await pve2.cli('qm start 100');
  await pve2.cli('qm set 100 --scsi1 ceph:0.015625');
  await expectMapped(pve2, 'vm-100-disk-0', 'vm-100-disk-1');
  const device = '/dev/rbd-pve/*/guests/vm-100-disk-1';
  await pve2.sh(`echo marker | dd of=$(echo ${device}) conv=fsync`);
  await pve2.cli('qm disk resize 100 scsi1 +16M');
  expect(await pve2.sh(`blockdev --getsize64 ${device}`)).toBe(String(32 * 2 ** 20));
  await pve2.cli('qm disk move 100 scsi1 local --format raw --delete 1');
  await expectMapped(pve2, 'vm-100-disk-0');
  const usedKib = await pve2.sh('du -kc /var/lib/ryokan/storage/images/100 | tail -1 | cut -f1');
  expect.soft(Number(usedKib)).toBeLessThan(8 * 1024);
  await pve2.cli('qm disk move 100 scsi1 ceph --delete 1');
  const [, image = ''] = /^scsi1: ceph:([^,]+)/m.exec(await pve2.cli('qm config 100')) ?? [];
  expect((await contentOf(image)).toString('latin1', 0, 6)).toBe('marker');
  await pve2.cli('qm disk unlink 100 --idlist scsi1 --force 1');
  await expectMapped(pve2, 'vm-100-disk-0');
  expect(await holdsKey(pve2)).toBe(false);
});

test('backs up the running VM with a fleecing image on Ceph, restores it and clones it', async () => {
  await pve2.cli('vzdump 100 --storage local --fleecing enabled=1,storage=ceph');
  const [archive] = /^local:backup\S+/m.exec(await pve2.cli('pvesm list local --content backup')) ?? [];
  await pve2.cli(`qmrestore ${archive} 101 --storage ceph`);
  await pve2.cli('qm clone 100 102 --full 1');
  for (const image of ['vm-101-disk-0', 'vm-102-disk-0'])
    expect((await contentOf(image)).includes('RREC')).toBe(true);
  await expectMapped(pve2, 'vm-100-disk-0');
  expect(await holdsKey(pve2)).toBe(false);
  await expectAllRecords();
});

test('keeps a VM working that was started with librbd, and reports it until it is restarted', async () => {
  await pve2.cli('qm stop 100');
  await pve2.cli('pvesm set ceph --krbd 0');
  await pve2.cli('qm start 100');
  await pve2.cli('pvesm set ceph --delete krbd');
  expect([await holdsKey(pve2), await guestsWithKey()]).toEqual([true, [100]]);
  await pve2.cli('qm disk resize 100 virtio0 +4M');
  await pve2.cli('qm set 100 --scsi1 ceph:0.015625');
  await pve2.cli('qm snapshot 100 mixed');
  await pve2.cli('vzdump 100 --storage local');
  expect(await mappedOn(pve2)).toEqual([expect.not.stringMatching(/disk-0/)]);
  await expectAllRecords();
  await pve2.cli('qm stop 100');
  await expectMapped(pve2);
});

test('unmaps the disks of a QEMU that has crashed', async () => {
  await pve2.cli('qm start 100');
  await expectAllRecords();
  expect([await holdsKey(pve2), await guestsWithKey()]).toEqual([false, undefined]);
  await pve2.sh(`kill -KILL ${pidOf(100)}`);
  await expectMapped(pve2);
});

test('rolls back to snapshots with and without memory', async () => {
  await pve2.cli('qm start 100');
  await pve2.cli('qm snapshot 100 memory --vmstate 1');
  await pve2.cli('qm snapshot 100 plain');
  await vm.waitForNewRecords();
  await pve2.cli('qm rollback 100 plain');
  expect((await contentOf('vm-100-disk-0')).equals(await contentOf('vm-100-disk-0@plain'))).toBe(true);
  await expectMapped(pve2);
  const boots = await vm.bootCount();
  await pve2.cli('qm rollback 100 memory');
  await vm.waitForNewRecords();
  expect([await vm.bootCount(), await holdsKey(pve2)]).toEqual([boots, false]);
  await pve2.cli('qm stop 100');
});

test('starts a linked clone with EFI, TPM and cloud-init disks and a disk of another VM, and unmaps them all', async () => {
  await pve2.cli('qm clone 105 103');
  const disks =
    '--efidisk0 ceph:1 --tpmstate0 ceph:1,version=v2.0 --ide2 ceph:cloudinit --scsi2 ceph:vm-104-disk-0';
  await pve2.cli(`qm set 103 --bios ovmf --memory 128 --freeze 1 --delete args ${disks}`);
  expect(await pve2.cli('qm showcmd 103')).toContain('/dev/rbd-pve/');
  await expectMapped(pve2);
  await pve2.cli('qm start 103');
  await pve2.cli('qm set 103 --ciuser changed');
  await pve2.cli('qm cloudinit update 103');
  await pve2.sh('grep -aq changed /dev/rbd-pve/*/guests/vm-103-cloudinit');
  expect([(await mappedOn(pve2)).length, await holdsKey(pve2, 103)]).toEqual([5, false]);
  await pve2.cli('qm stop 103');
  await expectMapped(pve2);
  await pve2.cli('qm destroy 103');
});

test('starts a VM with librbd if the kernel lacks a feature of its image, and says so', async () => {
  await rbd('feature', 'enable', 'vm-104-disk-0', 'journaling');
  await pve2.cli('qm start 104');
  const log = await pve2.sh('cat /var/lib/ryokan/log/tasks/*/*:qmstart:104:*:');
  expect(log).toMatch(/QEMU gets the key.*vm-104-disk-0/);
  expect(await guestsWithKey()).toEqual([104]);
  await pve2.cli('qm stop 104');
});

test("activates the volume group in an image of the node, but not that in a guest's image or logical volume", async () => {
  await pve3.cli('pvesm list ceph');
  await rbd('create', '--size', '64M', 'own');
  const output = await pve3.sh(`ceph='--conf ${runFolder}/storage/ceph/ceph.conf --pool guests'
    # Debian 13 probes these devices, and Debian 12 does not.
    echo 'KERNEL=="rbd*", ACTION!="remove", IMPORT{builtin}="blkid"' > /etc/udev/rules.d/60-probe.rules
    udevadm control --reload
    device=$(rbd $ceph map own)
    vgcreate inner $device; lvcreate --size 16M --name vm-200-disk-0 inner
    mkfs.ext4 -q /dev/inner/vm-200-disk-0
    udevadm trigger --settle /dev/inner/vm-200-disk-0
    echo "volume $(udevadm info --query property --property ID_FS_TYPE --value /dev/inner/vm-200-disk-0)"
    previous=own
    for name in vm-201-disk-0 own; do
      vgchange -an inner; rbd $ceph unmap $device
      rbd $ceph rename $previous $name; previous=$name; rm -f /run/lvm/*_online/*
      device=$(rbd $ceph map $name); udevadm settle
      echo "$name $(dmsetup ls | grep -c inner)"
    done`);
  expect(output.match(/^(?:volume|own|vm-201\S+) \S+$/gm)).toEqual([
    'volume ryokan_guest',
    'vm-201-disk-0 0',
    'own 1',
  ]);
});
