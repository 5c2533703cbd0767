/** @module-tag safety */
import { expect, it } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import type { GuestDriver } from '../../guests/core/driver.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { readGuest, registerGuest } from '../../guests/core/guest-store.ts';
import { vmConfigRules } from '../../guests/qemu/config-rules.ts';
import { rescanDisks } from '../../guests/rescan.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { findVolumeUsers } from '../deletion/volume-users.ts';

/** Returns a node with VM 100 and two RBD storages that both list three of its images. */
async function nodeWith(second: Record<string, string>, guest: string): Promise<GuestServices> {
  const store = new MemoryStore();
  await store.commit([], [{ path: 'ceph.conf', text: '[global]\n\tmon_host = 192.0.2.1 192.0.2.2\n' }]);
  await registerGuest(store, 'qemu', 'pve1', 100, `${guest}\n`, 'test');
  const configs = [
    { storage: 'first', type: 'rbd', properties: {} },
    { storage: 'second', type: 'rbd', properties: second },
  ];
  const storage = {
    configs: () => configs,
    config: (id: string) => configs.find((config) => config.storage === id),
    driver: async () => ({ capabilities: { localPath: false } }),
    summary: async () => ({ content: ['images'], enabled: true }),
    list: async (id: string) => [0, 1, 2].map((n) => ({ volid: `${id}:vm-100-disk-${n}`, size: 1024 ** 2 })),
  };
  const locks = { with: (_name: string, work: () => Promise<unknown>) => work() };
  return { store, storage, locks, settings: { node: 'pve1' } } as unknown as GuestServices;
}

it.each([
  ['monhost', '192.0.2.2:6789', 1],
  ['pool', 'rbd', 1],
  ['monhost', '192.0.2.20', 0],
  ['pool', 'other', 0],
  ['namespace', 'other', 0],
])('counts the users of an image through a second storage with %s %s as %i', async (key, value, count) => {
  const services = await nodeWith({ [key]: value }, 'scsi0: first:vm-100-disk-0');
  expect(findVolumeUsers(services, 'second:vm-100-disk-0')).toHaveLength(count);
});

it('lists each image once when a rescan finds it through two storages', async () => {
  const services = await nodeWith({}, 'scsi0: second:vm-100-disk-0,size=1M\nunused0: first:vm-100-disk-1');
  const driver = { type: 'qemu', label: 'VM', config: vmConfigRules, volumes: { content: 'images' } };
  const task = { user: 'test', signal: new AbortController().signal, log: () => {} };
  await rescanDisks(
    driver as unknown as GuestDriver,
    services,
    { vmid: 100 },
    task as unknown as TaskContext,
  );
  expect(readGuest(services.store, 'qemu', 'pve1', 100).file.properties).toEqual({
    scsi0: 'second:vm-100-disk-0,size=1M',
    unused0: 'first:vm-100-disk-1',
    unused1: 'first:vm-100-disk-2',
  });
});
