/**
 * Adopts guests on real ZFS pools, with the commands of docs/guide/adopt.md. Runs in the lab guest of
 * test/lab/storage-backends.test.ts.
 */
import { mkdtemp, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { GuestAdoptionPlan } from '../../../packages/api/src/methods/migration/adoption.ts';
import {
  bed,
  node,
  useTestbed,
} from '../../../packages/server/src/api/handlers/storage/testing/local-storage-testbed.ts';
import { readGuest } from '../../../packages/server/src/guests/core/guest-store.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { writeConfigDb } from '../../support/import/old-host.ts';
import { addLun, iscsiTarget, startIscsi } from './backends.ts';

useTestbed();
const url = `${node}/import-assistant/adoption`;
const members = 'nodelist {\n  node {\n    name: old\n  }\n  node {\n    name: peer\n  }\n}\n';

const sh = async (script: string) => (await run('bash', ['-ec', script])).stdout.trim();
const planOf = async (params: Record<string, unknown>) =>
  (await bed.call('GET', url, params)).data as GuestAdoptionPlan;
const expectPattern = async (volid: string, byte: number) =>
  run('qemu-io', ['-r', '-f', 'raw', '-c', `read -P ${byte} 0 4k`, await bed.services.storage.path(volid)]);

/** The shell function `fill ZVOL BYTE` writes the first block of a zvol. */
const fill = `fill() {
  until [ -e /dev/zvol/$1 ]; do sleep 0.2; done
  qemu-io -f raw -c "write -P $2 0 4k" /dev/zvol/$1
}`;

/** Leaves a pool marked as in use by another host, as a power failure does. */
const failHost = (pool: string) =>
  sh(`udevadm settle; zpool export -F ${pool}; zgenhostid -f; ! zpool import -N ${pool}`);

it('adopts the guests of a system pool that has the same name as the pool of this node', async () => {
  const disks = 'scsi0: local-zfs:vm-100-disk-0,size=4M\nscsi1: local:100/vm-100-disk-0.raw,size=1M\n';
  const rootfs = 'arch: amd64\nrootfs: local-zfs:subvol-103-disk-0,size=8M\nunprivileged: 1\n';
  const files = await mkdtemp('/run/old-');
  await writeConfigDb(files, {
    'storage.cfg': 'dir: local\n\tpath /var/lib/vz\n\nzfspool: local-zfs\n\tpool rpool/data\n\tsparse\n',
    'nodes/old/qemu-server/100.conf': `parent: one\n${disks}\n[one]\n${disks}snaptime: 5\nvmstate: local-zfs:vm-100-state-one\n`,
    'nodes/old/qemu-server/101.conf': 'scsi0: local-zfs:base-101-disk-0,size=4M\ntemplate: 1\n',
    'nodes/old/qemu-server/102.conf': 'scsi0: local-zfs:base-101-disk-0/vm-102-disk-0,size=4M\n',
    'nodes/old/lxc/103.conf': `parent: one\n${rootfs}\n[one]\n${rootfs}snaptime: 5\n`,
  });
  // The datasets are those of the installer of Proxmox VE.
  await sh(`${fill}
    zgenhostid -f; zpool create -R /target rpool /dev/vda
    zfs create rpool/ROOT; zfs create rpool/data
    zfs create -o mountpoint=/var/lib/vz -u rpool/var-lib-vz
    zfs create rpool/ROOT/pve-1; cp -r ${files}/var /target/rpool/ROOT/pve-1
    zfs mount rpool/var-lib-vz; mkdir -p /target/var/lib/vz/images/100
    qemu-img create -f raw /target/var/lib/vz/images/100/vm-100-disk-0.raw 1M
    for name in vm-100-disk-0 vm-100-state-one base-101-disk-0 vm-109-disk-0; do zfs create -s -V 4M rpool/data/$name; done
    fill rpool/data/vm-100-disk-0 1; zfs snapshot rpool/data/vm-100-disk-0@one; fill rpool/data/vm-100-disk-0 2
    fill rpool/data/base-101-disk-0 3; zfs snapshot rpool/data/base-101-disk-0@__base__
    zfs clone rpool/data/base-101-disk-0@__base__ rpool/data/vm-102-disk-0
    subvol=rpool/data/subvol-103-disk-0
    zfs create -o acltype=posixacl -o xattr=sa -o refquota=8M $subvol
    echo before >/target/$subvol/file; zfs snapshot $subvol@one; echo after >/target/$subvol/file
    zfs unmount -a; zfs set mountpoint=/ rpool/ROOT/pve-1; zfs unmount -a`);
  await failHost('rpool');
  await sh('zpool create rpool /dev/vdb; zfs create rpool/data');
  await bed.call('POST', '/storage', { storage: 'local-zfs', type: 'zfspool', pool: 'rpool/data' });

  await sh(`zpool import -f -N rpool oldpool
    zfs set mountpoint=/mnt/old oldpool/ROOT/pve-1
    zfs set mountpoint=/mnt/old/var/lib/vz oldpool/var-lib-vz
    zfs mount -a`);
  const path = '/mnt/old/var/lib/pve-cluster/config.db';
  expect((await planOf({ path })).guests.map(({ state }) => state)).toEqual(Array(4).fill('blocked'));
  const selection = { path, location: ['local-zfs=oldpool/data'] };
  const history = await sh('zpool history oldpool');
  expect(await planOf(selection)).toMatchObject({ hosts: ['old'], risks: [] });
  expect(await sh('zpool history oldpool')).toBe(history);

  const request = { ...selection, 'hosts-are-off': 'old', 'vmid-map': ['100=200', '102=202', '103=203'] };
  expect((await bed.task('POST', url, request)).status).toMatch(/^(OK|WARNINGS)/);
  const { store, storage } = bed.services;
  const snapshot = readGuest(store, 'qemu', 'pve1', 200).file.snapshots.one;
  expect(snapshot).toMatchObject({
    scsi0: 'old-local-zfs:vm-200-disk-0,size=4M',
    scsi1: 'old-local:200/vm-200-disk-0.raw,size=1M',
  });
  // Memory that Proxmox VE has saved cannot be loaded, so its volume stays set aside.
  expect(snapshot?.vmstate).toBeUndefined();
  const clone = 'old-local-zfs:base-101-disk-0/vm-202-disk-0';
  expect(readGuest(store, 'qemu', 'pve1', 202).file.properties.scsi0).toBe(`${clone},size=4M`);
  const setAside = (await storage.list('old-local-zfs')).filter((volume) => volume.setAside);
  expect(setAside.map(({ name }) => name).sort()).toEqual(['vm-100-state-one', 'vm-109-disk-0']);

  const containerFile = async () =>
    readFile(join(await storage.path('old-local-zfs:subvol-203-disk-0'), 'file'), 'utf8');
  await expectPattern(clone, 3);
  await expectPattern('old-local-zfs:vm-200-disk-0', 2);
  expect(await containerFile()).toBe('after\n');
  const driver = await storage.driver('old-local-zfs');
  for (const name of ['vm-200-disk-0', 'subvol-203-disk-0']) await driver.snapshotRollback(name, 'one');
  await expectPattern('old-local-zfs:vm-200-disk-0', 1);
  expect(await containerFile()).toBe('before\n');
});

it('adopts the guests of an unmounted data pool, and imports the pool again when it is missing', async () => {
  await sh(`${fill}
    zpool create -m /srv/guests tank /dev/vdc
    zfs create -V 4M tank/vm-100-disk-0; fill tank/vm-100-disk-0 4
    zfs create -o refquota=8M tank/subvol-101-disk-0; echo data >/srv/guests/subvol-101-disk-0/file`);
  await failHost('tank');
  await sh('zpool import -f -N tank');
  const path = await writeConfigDb(await mkdtemp('/run/old-'), {
    'storage.cfg': 'zfspool: tank\n\tpool tank\n\tmountpoint /srv/guests\n',
    'nodes/old/qemu-server/100.conf': 'scsi0: tank:vm-100-disk-0,size=4M\n',
    'nodes/old/lxc/101.conf': 'arch: amd64\nrootfs: tank:subvol-101-disk-0,size=8M\nunprivileged: 1\n',
  });
  expect((await bed.task('POST', url, { path, 'hosts-are-off': 'old' })).status).toMatch(/^(OK|WARNINGS)/);
  const { storage } = bed.services;
  await sh('udevadm settle; zpool export tank');
  await (await storage.driver('tank')).activate();
  await expectPattern('tank:vm-100-disk-0', 4);
  expect(await readFile(join(await storage.path('tank:subvol-101-disk-0'), 'file'), 'utf8')).toBe('data\n');
});

it('treats a pool on an iSCSI LUN as shared, and reports a risk unless it has multihost', async () => {
  await startIscsi();
  await addLun('3', 256);
  await sh(`iscsiadm --mode discovery --type sendtargets --portal 127.0.0.1 --login
    lun=/dev/disk/by-path/ip-127.0.0.1:3260-iscsi-${iscsiTarget}-lun-3
    until [ -e $lun ]; do sleep 0.2; done
    zpool create san $lun; zfs create -V 4M san/vm-100-disk-0`);
  const path = await writeConfigDb(await mkdtemp('/run/old-'), {
    'corosync.conf': members,
    'storage.cfg': 'zfspool: san\n\tpool san\n',
    'nodes/old/qemu-server/100.conf': 'scsi0: san:vm-100-disk-0,size=4M\n',
  });
  const refusal = await bed.call('POST', url, { path, 'hosts-are-off': 'old,peer' });
  expect(refusal.reason).toMatch(/multihost is off.*--accept-risk/);
  await sh('zpool set multihost=on san');
  expect(await planOf({ path })).toMatchObject({ hosts: ['old', 'peer'], risks: [] });
});
