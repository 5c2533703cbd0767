/**
 * Tests the lifecycle of a disk on LVM volume groups. Runs on User-Mode Linux (see
 * test/integration/storage/lvm.test.ts).
 */

import { open, readdir, writeFile } from 'node:fs/promises';
import { beforeAll, expect, it } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { createLvmDriver } from '../../../packages/server/src/storage/drivers/lvm/lvm.ts';
import { createLvmThinDriver } from '../../../packages/server/src/storage/drivers/lvm/lvm-thin.ts';
import { checkTrashRoundTrip } from '../../../packages/server/src/storage/testing/conformance-trash.ts';
import { checkReplicaStaging } from '../../support/storage/replica-staging.ts';
import { checkDiskLifecycle } from '../../support/storage/short-conformance.ts';
import { servicesWithStorages } from '../../support/storage/storage-services.ts';
import { minimalDriverHost, storageSubject } from '../../support/storage/storage-subject.ts';

const mib = 1024 ** 2;
const host = minimalDriverHost('/run/lvm-test');
const config = (type: string, properties: Record<string, string>) => ({
  storage: 'test',
  type,
  properties: { vgname: 'data', ...properties },
});

beforeAll(async () => {
  // udev is not running here, and the default LVM config is read-only.
  const settings = [
    'activation { monitoring = 0 udev_sync = 0 udev_rules = 0 reserved_memory = 256 }',
    'backup { backup = 0 archive = 0 }',
    'global { thin_check_executable = "" }',
  ];
  await writeFile('/run/lvm/lvm.conf', settings.join('\n'));
  await run('vgcreate', ['data', '/dev/ubdb']);
  await run('lvcreate', ['--type', 'thin-pool', '--size', '1G', '--name', 'pool', 'data']);
});

it('preserves disk data on thin volumes', () => {
  const thin = config('lvmthin', { thinpool: 'pool' });
  return checkDiskLifecycle(
    storageSubject(
      () => createLvmThinDriver(thin, host),
      async () => {},
    ),
  );
});

it('preserves disk data on thick volumes with snapshots as volume chains', () => {
  const chain = config('lvm', { shared: '1', 'snapshot-as-volume-chain': '1', tagged_only: '1' });
  return checkDiskLifecycle(
    storageSubject(
      () => createLvmDriver(chain, host),
      async () => {},
    ),
  );
});

it('returns thin, thick and layered disks from the trash', async () => {
  const subjectOf = (create: typeof createLvmDriver, type: string, properties: Record<string, string>) =>
    storageSubject(
      () => create(config(type, properties), host),
      async () => {},
    );
  await checkTrashRoundTrip(subjectOf(createLvmThinDriver, 'lvmthin', { thinpool: 'pool' }), 'raw');
  const properties = { shared: '1', 'snapshot-as-volume-chain': '1', saferemove: '1' };
  for (const format of ['qcow2', 'raw'] as const)
    await checkTrashRoundTrip(subjectOf(createLvmDriver, 'lvm', properties), format);
});

it('stages the changes to a replica on thick and thin volumes', async () => {
  const text = 'lvm: thick\n\tvgname data\n\nlvmthin: thin\n\tvgname data\n\tthinpool pool\n';
  const services = await servicesWithStorages(text, '/run/staging');
  for (const id of ['thick', 'thin']) await checkReplicaStaging(services, id);
});

it('uses disks, snapshots, templates and clones created by Proxmox VE', async () => {
  const make = (name: string, ...args: readonly string[]) =>
    run('lvcreate', ['--yes', '--name', name, ...args]);
  const write = (name: string, format: string, byte: number) =>
    run('qemu-io', ['-f', format, '-c', `write -q -P ${byte} 1M 4k`, `/dev/data/${name}`]);
  const thin = ['--virtualsize', '4M', '--thinpool', 'data/pool'];
  await make('vm-100-disk-0', ...thin);
  await write('vm-100-disk-0', 'raw', 7);
  await make('snap_vm-100-disk-0_before', '--permission', 'r', '--snapshot', 'data/vm-100-disk-0');
  await write('vm-100-disk-0', 'raw', 8);
  await make('base-101-disk-0', ...thin);
  await write('base-101-disk-0', 'raw', 9);
  await run('lvchange', ['--permission', 'r', '--setactivationskip', 'y', 'data/base-101-disk-0']);
  await run('lvchange', ['--activate', 'n', 'data/base-101-disk-0']);
  const clone = ['--permission', 'rw', '--setactivationskip', 'n', '--snapshot', 'data/base-101-disk-0'];
  await make('vm-102-disk-0', ...clone);

  const pool = storageSubject(
    () => createLvmThinDriver(config('lvmthin', { thinpool: 'pool' }), host),
    async () => {},
  );
  const names = (await pool.driver.list()).map(({ name, vmid }) => `${name} ${vmid}`);
  expect(names.sort()).toEqual(['base-101-disk-0 101', 'vm-100-disk-0 100', 'vm-102-disk-0 102']);
  expect(await pool.driver.snapshotList('vm-100-disk-0')).toEqual(['before']);
  expect(await pool.peek('vm-100-disk-0', mib)).toBe(8);
  await pool.driver.snapshotRollback('vm-100-disk-0', 'before');
  expect(await pool.peek('vm-100-disk-0', mib)).toBe(7);
  expect(await pool.peek('vm-102-disk-0', mib)).toBe(9);
  expect(await pool.peek(await pool.driver.linkedClone('base-101-disk-0', 103), mib)).toBe(9);

  const thick = ['--size', '8M', '--addtag', 'pve-vm-200', '--addtag', '@pve-vm-200-disk-0.qcow2', 'data'];
  const [current, snapshotVolume] = ['vm-200-disk-0.qcow2', 'snap_vm-200-disk-0_one.qcow2'];
  await make(current, ...thick);
  await run('qemu-img', ['create', '-q', '-f', 'qcow2', `/dev/data/${current}`, '4096K']);
  await write(current, 'qcow2', 7);
  await run('lvrename', ['data', current, snapshotVolume]);
  await make(current, ...thick);
  const backed = ['-F', 'qcow2', '-b', snapshotVolume, '-o', 'extended_l2=on,cluster_size=128k'];
  await run('qemu-img', ['create', '-q', ...backed, '-f', 'qcow2', `/dev/data/${current}`]);
  await write(current, 'qcow2', 8);

  const chain = storageSubject(
    () => createLvmDriver(config('lvm', { 'snapshot-as-volume-chain': '1', tagged_only: '1' }), host),
    async () => {},
  );
  expect(await chain.driver.list()).toMatchObject([{ name: current, vmid: 200, size: 4 * mib }]);
  expect(await chain.driver.snapshotList(current)).toEqual(['one']);
  expect(await chain.peek(current, mib)).toBe(8);
  await chain.driver.snapshotRollback(current, 'one');
  expect(await chain.peek(current, mib)).toBe(7);
  await chain.driver.remove(current);
  expect(await chain.driver.list()).toEqual([]);
});

it('ignores the leftover of an interrupted rollback on a thin disk larger than its pool', async () => {
  const { driver, poke, peek } = storageSubject(
    () => createLvmThinDriver(config('lvmthin', { thinpool: 'pool' }), host),
    async () => {},
  );
  const disk = await driver.allocate({ vmid: 500, format: 'raw', size: 4096 * mib });
  const leaveCopy = () =>
    run('lvcreate', ['--snapshot', '--addtag', 'pve-vm-500', '--name', `restored_${disk}`, `data/${disk}`]);
  await leaveCopy();
  await poke(disk, mib, 1);
  await driver.snapshotCreate(disk, 'wanted');
  await driver.snapshotRollback(disk, 'wanted');
  expect(await peek(disk, mib)).toBe(1);
  await leaveCopy();
  await driver.remove(disk);
  expect(await driver.list({ vmid: 500 })).toEqual([]);
});

/**
 * Runs LVM commands as a second node would. They change the metadata on the shared disk, but not the
 * device-mapper tables of this kernel.
 */
async function onOtherNode(...commands: readonly string[]): Promise<void> {
  for (const command of commands) {
    const [program = '', ...args] = command.split(' ');
    await run(program, ['--driverloaded', 'n', '--yes', ...args]);
  }
}

const sharedGroup = () => {
  const shared = config('lvm', { shared: '1', 'snapshot-as-volume-chain': '1' });
  return storageSubject(
    () => createLvmDriver(shared, host),
    async () => {},
  );
};

const activeVolumes = async (vmid: number) =>
  (await readdir('/dev/mapper')).filter((name) => name.includes(`vm--${vmid}--`));

it('does not write through a stale mapping after another node has reused or extended a volume', async () => {
  const { driver, poke, peek } = sharedGroup();
  const disk = await driver.allocate({ vmid: 300, format: 'raw', size: 4 * mib });
  await poke(disk, mib, 1);
  // The space of the disk goes to VM 301, and VM 300 gets a new disk with the same name.
  await onOtherNode(`lvrename data ${disk} vm-301-disk-0`, `lvcreate -an -Zn -L4M -n ${disk} data`);
  await poke(disk, mib, 2);
  expect(await peek('vm-301-disk-0', mib)).toBe(1);

  await onOtherNode(`lvextend -L8M data/${disk}`);
  await poke(disk, 6 * mib, 3);

  const guest = await open(driver.path(disk));
  await driver.release?.(300);
  expect(await activeVolumes(300)).toHaveLength(1);
  await guest.close();
  await driver.release?.(300);
  expect([await activeVolumes(300), await activeVolumes(301)]).toEqual([[], ['data-vm--301--disk--0']]);

  await onOtherNode('lvremove data/vm-301-disk-0');
  expect(await driver.allocate({ vmid: 301, format: 'raw', size: 4 * mib })).toBe('vm-301-disk-0');
});

it('remaps and releases all layers of a volume chain that another node has changed', async () => {
  const { driver, poke, peek } = sharedGroup();
  const disk = await driver.allocate({ vmid: 400, format: 'qcow2', size: 4 * mib });
  await poke(disk, mib, 1);
  await driver.snapshotCreate(disk, 'one');
  await poke(disk, mib, 2);
  // Swap the two layers, so that each mapping has the name of the other one.
  const lower = 'snap_vm-400-disk-0_one.qcow2';
  const swap = [`${disk} spare`, `${lower} ${disk}`, `spare ${lower}`].map(
    (names) => `lvrename data ${names}`,
  );
  await onOtherNode(...swap);
  expect(await peek(disk, mib)).toBe(1);
  await onOtherNode(...swap);

  await driver.release?.(400);
  expect([(await driver.info(disk)).size, await activeVolumes(400)]).toEqual([4 * mib, []]);
  expect(await peek(disk, mib)).toBe(2);
});
