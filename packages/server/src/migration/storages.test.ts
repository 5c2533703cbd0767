/** An unused disk that stayed on a failed node does not block later migrations. */
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Testbed } from '../api/handlers/storage/testing/storage-testbed.ts';
import { parseConfigFile } from '../guests/core/config/config-file.ts';
import { registerGuest } from '../guests/core/guest-store.ts';
import { guestDrivers } from '../guests/drivers.ts';
import { loadGuest } from '../guests/guest.ts';
import { withPlacedVolumes } from './placed-volumes.ts';
import { migrationStrategies } from './strategies.ts';

let bed: Testbed;

beforeEach(async () => {
  bed = await Testbed.make();
  const text = `dir: own\n\tpath ${bed.services.paths.storage}\n\tcontent images,rootdir\n\ndir: away\n\tpath /nonexistent\n\tnodes pve3\n`;
  await bed.services.store.commit([], [{ path: 'storage.cfg', text }]);
});
afterEach(() => bed.cleanup());

async function plannedVolumes(type: 'qemu' | 'lxc', config: string): Promise<string[]> {
  const { services } = bed;
  await registerGuest(services.store, type, 'pve1', 100, config, 'test');
  const request = { type, vmid: 100, target: 'pve2', storages: new Map() };
  const migration = { services, guest: loadGuest(services, 100), request };
  const { volumes } = await migrationStrategies[type].plan(partial(migration));
  return volumes.map((volume) => Reflect.get(volume, 'volid'));
}

test.each(['qemu', 'lxc'] as const)('migrates only the unused disks that the node has (%s)', async (type) => {
  const volid = await bed.services.storage.allocate('own', { vmid: 100, format: 'raw', size: 1024 ** 2 });
  const config = `unused0: ${volid}\nunused1: own:100/vm-100-disk-7.raw\nunused2: away:100/vm-100-disk-0.raw\n`;
  expect(await plannedVolumes(type, config)).toEqual([volid]);
});

test('refuses a migration if an attached disk is missing', async () => {
  await expect(plannedVolumes('qemu', 'scsi0: own:100/vm-100-disk-7.raw\n')).rejects.toThrow('disk-7');
});

test('refuses a migration if an unused disk cannot be read', async () => {
  vi.spyOn(bed.services.storage, 'info').mockRejectedValue(new Error('EIO'));
  await expect(plannedVolumes('qemu', 'unused0: own:100/vm-100-disk-7.raw\n')).rejects.toThrow('EIO');
});

test('drops the entry of a disk that was left behind only if a copy takes its name', () => {
  const disk = (number: number) => `own:100/vm-100-disk-${number}.raw`;
  const file = parseConfigFile(`scsi0: ${disk(1)}\nunused0: ${disk(0)}\nunused1: ${disk(2)}\n`, '100.conf');
  const placed = new Map([[disk(1), { volid: disk(0) }]]);
  expect(withPlacedVolumes(guestDrivers.qemu.config, file, placed).properties).toEqual({
    scsi0: disk(0),
    unused1: disk(2),
  });
});

test('migrates only the snapshot memory that the node has', async () => {
  const request = { vmid: 100, format: 'raw', size: 1024 ** 2, name: 'vm-100-state-b.raw' } as const;
  const volid = await bed.services.storage.allocate('own', request);
  const config = `memory: 64\n\n[s1]\nvmstate: own:100/vm-100-state-a.raw\n\n[s2]\nvmstate: ${volid}\n`;
  expect(await plannedVolumes('qemu', config)).toEqual([volid]);
});

test('lets the target generate a cloud-init drive that the node does not have', async () => {
  const volid = 'own:100/vm-100-cloudinit.qcow2';
  expect(await plannedVolumes('qemu', `ide2: ${volid},media=cdrom\n`)).toEqual([volid]);
});

test('plans a migration without a snapshot disk that the node does not have', async () => {
  const config = 'memory: 64\n\n[s1]\nmp0: own:100/vm-100-disk-7.raw,mp=/srv\n';
  expect(await plannedVolumes('lxc', config)).toEqual([]);
  const guest = loadGuest(bed.services, 100);
  expect(await migrationStrategies.lxc.needsReplicationSeed(bed.services, guest)).toBe(false);
});

test('lists the pending and snapshot volumes of a container under keys of their own', () => {
  const mount = (number: number) => `mp0: own:100/vm-100-disk-${number}.raw,mp=/srv\n`;
  const file = parseConfigFile(`${mount(0)}\n[pve:pending]\n${mount(1)}\n[s1]\n${mount(2)}`, '100.conf');
  const keys = migrationStrategies.lxc.volumesIn(file).map(({ key }) => key);
  expect(keys).toEqual(['mp0', 'pending.mp0', 's1.mp0']);
});
