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
} from '../../../packages/server/src/api/handlers/storage/local-storage-testbed.ts';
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
