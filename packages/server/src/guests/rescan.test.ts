import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { AnyText } from '@ryokan/api/text.ts';
import { expect, test } from 'vitest';
import { MemoryStore } from '../config-store/memory-store.ts';
import { createLogger } from '../host/log.ts';
import { dataPaths } from '../host/paths.ts';
import { testTask } from '../node/testing/services.ts';
import { createStorageManager } from '../storage/core/configured-storages.ts';
import type { Volume } from '../storage/core/manager.ts';
import { newConfigFile } from './core/config/config-file.ts';
import type { GuestServices } from './core/guest-services.ts';
import { readGuest, registerGuest } from './core/guest-store.ts';
import { lxcDriver } from './lxc/driver.ts';
import { qemuDriver } from './qemu/driver.ts';
import { rescanDisks, rescanned } from './rescan.ts';

const gib = 1024 ** 3;
const volume = (name: string, size = gib): Volume => ({
  volid: `local:${name}`,
  name,
  content: 'images',
  format: 'qcow2',
  size,
  used: 0,
  vmid: 100,
});

test('updates sizes from the volumes and keeps other options', () => {
  const file = newConfigFile({ scsi0: 'local:100/vm-100-disk-0.qcow2,discard=on,size=1G', name: 'a' });
  const found = rescanned(qemuDriver, file, [volume('100/vm-100-disk-0.qcow2', 3 * gib)]);
  expect(found.file.properties).toEqual({
    scsi0: 'local:100/vm-100-disk-0.qcow2,discard=on,size=3G',
    name: 'a',
  });
  expect(found.changes.map(String)).toEqual(["size of 'scsi0' is 3G"]);
});

test('adds orphaned disks as unused, but not snapshot, pending, cloud-init or state volumes', () => {
  const file = {
    ...newConfigFile({
      unused0: 'local:100/vm-100-disk-9.qcow2',
      ide2: 'local:100/vm-100-cloudinit.qcow2,media=cdrom',
    }),
    snapshots: { one: { scsi0: 'local:100/vm-100-disk-1.qcow2' } },
    pending: { properties: { scsi2: 'local:100/vm-100-disk-2.qcow2' }, delete: {} },
  };
  const names = ['disk-9', 'disk-1', 'disk-2', 'disk-3', 'cloudinit', 'state-one'];
  const { properties } = rescanned(
    qemuDriver,
    file,
    names.map((name) => volume(`100/vm-100-${name}.qcow2`)),
  ).file;
  expect(properties).toEqual({ ...file.properties, unused1: 'local:100/vm-100-disk-3.qcow2' });
});

test('removes the unused entry of a disk that is attached', () => {
  const volid = 'local:100/vm-100-disk-0.qcow2';
  const found = rescanned(qemuDriver, newConfigFile({ scsi0: `${volid},size=1G`, unused3: volid }), [
    volume('100/vm-100-disk-0.qcow2'),
  ]);
  expect(found.file.properties).toEqual({ scsi0: `${volid},size=1G` });
});

test('reports no changes when the config is up to date', () => {
  const file = newConfigFile({ scsi0: 'local:100/vm-100-disk-0.qcow2,size=1G' });
  const found = rescanned(qemuDriver, file, [volume('100/vm-100-disk-0.qcow2')]);
  expect(found).toEqual({ file, changes: [] });
});

test('updates sizes and adds orphaned volumes for a container, and ignores bind mounts', () => {
  const file = newConfigFile({
    rootfs: 'local:100/vm-100-disk-0.raw,size=1G',
    mp0: '/srv,mp=/srv',
    mp1: 'pool:100/subvol-100-disk-0.subvol,mp=/data,backup=1,size=2G',
  });
  const found = rescanned(lxcDriver, file, [
    volume('100/vm-100-disk-0.raw', 3 * gib),
    volume('100/vm-100-disk-1.raw'),
    { ...volume('100/subvol-100-disk-0.subvol', 0), volid: 'pool:100/subvol-100-disk-0.subvol' },
  ]);
  expect(found.file.properties).toEqual({
    rootfs: 'local:100/vm-100-disk-0.raw,size=3G',
    mp0: '/srv,mp=/srv',
    mp1: 'pool:100/subvol-100-disk-0.subvol,backup=1,mp=/data,size=0',
    unused0: 'local:100/vm-100-disk-1.raw',
  });
});

test('adds disks left by an earlier guest with the same VMID only if the caller administers the storage', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-rescan-'));
  const paths = dataPaths(folder);
  const store = new MemoryStore();
  const log = createLogger('test', 'silent');
  const storage = createStorageManager({ store, paths, node: 'pve1', log });
  const locks: GuestServices['locks'] = { with: (_name, work) => work(), holder: () => undefined };
  const services = {
    beforeStart: async () => {},
    beforeConfigRemoval: async () => {},
    settings: { node: 'pve1', port: 8006, controlGroup: 'ryokan-test' },
    paths,
    store,
    storage,
    locks,
    log,
  };
  const make = () => storage.allocate('local', { vmid: 100, format: 'raw', size: 1024 ** 2 });
  const lines: string[] = [];
  const task = testTask({
    user: 'b@pve',
    log: (line: AnyText) => void lines.push(String(line)),
    warn: (line: AnyText) => void lines.push(String(line)),
  });
  try {
    const old = await make();
    await sleep(1100);
    await registerGuest(store, 'qemu', 'pve1', 100, '', 'test');
    const own = await make();
    const disks = async (administers: boolean) => {
      await rescanDisks(qemuDriver, services, { vmid: 100, administers: () => administers }, task);
      return Object.values(readGuest(store, 'qemu', 'pve1', 100).file.properties);
    };
    expect(await disks(false)).toEqual([own]);
    expect(lines.join('\n')).toContain(`'${old}' was skipped`);
    expect(await disks(true)).toEqual([own, old]);
  } finally {
    await rm(folder, { recursive: true });
  }
});
