/** Adopts guests on real volume groups. Runs on User-Mode Linux (see test/integration/storage/adopt-backends.test.ts). */
import { existsSync } from 'node:fs';
import { mkdtemp, writeFile } from 'node:fs/promises';
import { expect, it } from 'vitest';
import type { GuestAdoptionPlan } from '../../../packages/api/src/methods/migration/adoption.ts';
import {
  bed,
  node,
  useTestbed,
} from '../../../packages/server/src/api/handlers/storage/testing/local-storage-testbed.ts';
import { readGuest, usedVmids } from '../../../packages/server/src/guests/core/guest-store.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { adoptGuests } from '../../../packages/server/src/import/adopt/adopt.ts';
import { planGuestAdoption } from '../../../packages/server/src/import/adopt/plan.ts';
import { testTask } from '../../../packages/server/src/node/testing/services.ts';
import { writeConfigDb } from '../../support/import/old-host.ts';
import { waitFor } from '../../support/node/wait.ts';

useTestbed();
const url = `${node}/import-assistant/adoption`;
const members = 'nodelist {\n  node {\n    name: old\n  }\n  node {\n    name: peer\n  }\n}\n';

const create = (name: string, ...args: string[]) => run('lvcreate', ['--yes', '--name', name, ...args]);
const io = (path: string, command: string) => run('qemu-io', ['-f', 'raw', '-c', command, path]);
const planOf = async (path: string) => (await bed.call('GET', url, { path })).data as GuestAdoptionPlan;
const oldHost = async (files: Record<string, string>) =>
  writeConfigDb(await mkdtemp('/run/old-'), { 'corosync.conf': members, ...files });

async function createGroup(name: string, device: string): Promise<void> {
  // udev is not running here, and the default LVM config is read-only.
  const settings = [
    'activation { monitoring = 0 udev_sync = 0 udev_rules = 0 reserved_memory = 256 }',
    'backup { backup = 0 archive = 0 }',
    'global { thin_check_executable = "" }',
  ];
  await writeFile('/run/lvm/lvm.conf', settings.join('\n'));
  await run('vgcreate', [name, device]);
}

it('adopts inactive thick and thin volumes on a local disk, with a snapshot and a new VMID', async () => {
  // The start check reads the accelerator from the settings of the node.
  await writeFile(bed.services.paths.nodeJson, '{}');
  await createGroup('pve', '/dev/ubdb');
  await create('data', '--type', 'thin-pool', '--size', '64M', 'pve');
  for (const name of ['vm-100-disk-0', 'vm-101-disk-0'])
    await create(name, '--virtualsize', '4M', '--thinpool', 'pve/data');
  await create('vm-102-disk-0', '--size', '4M', 'pve');
  await io('/dev/pve/vm-100-disk-0', 'write -P 1 0 4k');
  await create('snap_vm-100-disk-0_one', '--snapshot', 'pve/vm-100-disk-0');
  await io('/dev/pve/vm-100-disk-0', 'write -P 2 0 4k');
  await io('/dev/pve/vm-102-disk-0', 'write -P 3 0 4k');
  await run('vgchange', ['--activate', 'n', 'pve']);
  const thin = 'scsi0: local-lvm:vm-100-disk-0,size=4M\n';
  const path = await oldHost({
    'storage.cfg': 'lvmthin: local-lvm\n\tvgname pve\n\tthinpool data\n\nlvm: thick\n\tvgname pve\n',
    'nodes/old/qemu-server/100.conf': `name: a\nparent: one\n${thin}\n[one]\n${thin}snaptime: 5\n`,
    'nodes/old/qemu-server/102.conf': 'name: b\nscsi0: thick:vm-102-disk-0,size=4M\n',
  });
  expect(await planOf(path)).toMatchObject({ hosts: ['old'], risks: [] });

  const task = await bed.task('POST', url, {
    path,
    'hosts-are-off': 'old',
    'vmid-map': ['100=200', '102=202'],
  });
  expect(task.status).toBe('OK');
  const { store, storage } = bed.services;
  expect(readGuest(store, 'qemu', 'pve1', 200).file.snapshots.one?.scsi0).toBe(
    'local-lvm:vm-200-disk-0,size=4M',
  );
  expect(readGuest(store, 'qemu', 'pve1', 202).file.properties.scsi0).toBe('thick:vm-202-disk-0,size=4M');
  const setAside = (await storage.list('local-lvm')).filter((volume) => volume.setAside);
  expect(setAside.map(({ name }) => name)).toEqual(['vm-101-disk-0']);
  await io(await storage.path('thick:vm-202-disk-0'), 'read -P 3 0 4k');
  await io(await storage.path('local-lvm:vm-200-disk-0'), 'read -P 2 0 4k');
  await (await storage.driver('local-lvm')).snapshotRollback('vm-200-disk-0', 'one');
  await io(await storage.path('local-lvm:vm-200-disk-0'), 'read -P 1 0 4k');
});

it('treats a group on a multipath LUN as shared although the old host did not, and notices a write', async () => {
  await waitFor(() => existsSync('/dev/sda'), { timeout: 60, what: 'the disk of scsi_debug' });
  await run('dmsetup', ['create', 'lun', '--uuid', 'mpath-lun', '--noudevsync'], {
    input: '0 16384 multipath 0 0 1 1 round-robin 0 1 1 /dev/sda 1',
  });
  await run('dmsetup', ['mknodes']);
  await createGroup('san', '/dev/mapper/lun');
  await create('vm-100-disk-0', '--size', '4M', 'san');
  const path = await oldHost({
    'storage.cfg': 'lvm: san\n\tvgname san\n',
    'nodes/old/qemu-server/100.conf': 'name: a\nscsi0: san:vm-100-disk-0,size=4M\n',
  });
  const refusal = await bed.call('POST', url, { path, 'hosts-are-off': 'old,peer' });
  expect(refusal.reason).toMatch(/^Other hosts can reach the storage 'san'.*--accept-risk/);

  const task = testTask({ user: 'root@pam' });
  const attempt = async (watch: () => Promise<unknown>) => {
    const plan = await planGuestAdoption(bed.services, { node: 'pve1', path }, task.signal);
    expect(plan.hosts).toEqual(['old', 'peer']);
    await adoptGuests(bed.services, plan, task, async () => void (await watch()));
  };
  // Another host writes to the LUN past this node's volume, whose data starts at 1 MiB.
  await expect(attempt(() => io('/dev/sda', 'write -P 9 1M 4k'))).rejects.toThrow('is in use');
  expect(usedVmids(bed.services.store).size).toBe(0);
  await attempt(async () => {});
  await io(await bed.services.storage.path('san:vm-100-disk-0'), 'read -P 9 0 4k');
});
