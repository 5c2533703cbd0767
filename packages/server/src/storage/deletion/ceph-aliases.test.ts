/** @module-tag safety */

import { partial } from '@ryokan/api/testing/partial.ts';
import { msg } from '@ryokan/api/text.ts';
import { expect, it } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { findUnusedEntries } from '../../guests/core/copy/stale-entries.ts';
import type { GuestDriver } from '../../guests/core/driver.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { readGuest, registerGuest } from '../../guests/core/guest-store.ts';
import { vmConfigRules } from '../../guests/qemu/config-rules.ts';
import { rescanDisks } from '../../guests/rescan.ts';
import { testServices, testTask } from '../../node/testing/services.ts';
import { formatStorageConfig, locationId } from '../core/config/storage-config.ts';
import { referencedNames } from '../images/referenced-names.ts';
import { SetAsideRecords } from './set-aside-records.ts';
import { findVolumeUsers } from './volume-users.ts';

/** Returns a node with VM 100 and two RBD storages that both list three of its images. */
async function nodeWith(second: Record<string, string>, guest: string): Promise<GuestServices> {
  const store = new MemoryStore();
  await registerGuest(store, 'qemu', 'pve1', 100, `${guest}\n`, 'test');
  const configs = [
    { storage: 'first', type: 'rbd', properties: { monhost: '192.0.2.1 192.0.2.2' } },
    { storage: 'second', type: 'rbd', properties: second },
  ];
  await store.commit([], [{ path: 'storage.cfg', text: formatStorageConfig(configs) }]);
  const storage = {
    configs: () => configs,
    config: (id: string) => configs.find((config) => config.storage === id) ?? expect.unreachable(),
    driver: async () => ({ capabilities: { localPath: false } }),
    summary: async () => ({ content: ['images'] as const, enabled: true }),
    list: async (id: string) => [0, 1, 2].map((n) => ({ volid: `${id}:vm-100-disk-${n}`, size: 1024 ** 2 })),
  };
  return testServices({ store, storage });
}

it.each([
  ['monhost', '192.0.2.2:6789', 1],
  ['pool', 'rbd', 1],
  ['monhost', '192.0.2.2 192.0.2.1', 1],
  ['monhost', '[v2:192.0.2.1:3300]', 1],
  ['monhost', '192.0.2.3', 1],
  ['monhost', 'ceph.example.com', 1],
  ['pool', 'other', 0],
  ['namespace', 'other', 0],
])('counts the users of an image through a second storage with %s %s as %i', async (key, value, count) => {
  const services = await nodeWith({ [key]: value }, 'scsi0: first:vm-100-disk-0');
  expect(findVolumeUsers(services, 'second:vm-100-disk-0')).toHaveLength(count);
});

it('lists each image once when a rescan finds it through two storages', async () => {
  const services = await nodeWith({}, 'scsi0: second:vm-100-disk-0,size=1M\nunused0: first:vm-100-disk-1');
  const driver = {
    type: 'qemu',
    label: 'VM',
    config: vmConfigRules,
    volumes: { content: 'images' },
  } as const;
  const task = { user: 'test', signal: new AbortController().signal, log: () => {} };
  await rescanDisks(partial<GuestDriver>(driver), services, { vmid: 100 }, testTask(task));
  expect(readGuest(services.store, 'qemu', 'pve1', 100).file.properties).toEqual({
    scsi0: 'second:vm-100-disk-0,size=1M',
    unused0: 'first:vm-100-disk-1',
    unused1: 'first:vm-100-disk-2',
  });
});

const recordsOf = ({ store, storage }: GuestServices, id: string) =>
  new SetAsideRecords(store, 'pve1', storage.config(id));
const reason = msg`[storage.setAsideUnknown] the reason was not recorded`;

it('honors the set-aside record of a removed storage with other monitors, and never drops it', async () => {
  const services = await nodeWith({ monhost: 'ceph.example.com' }, '');
  await recordsOf(services, 'first').write('first:vm-100-disk-0', { reason });
  await services.store.commit([], [{ path: 'storage.cfg', text: null }]);
  await recordsOf(services, 'second').drop('vm-100-disk-0');
  expect(recordsOf(services, 'second').find('vm-100-disk-0')).toBeDefined();
});

it.each(['first', 'second'])(
  'finds the set-aside record of an earlier release on the %s storage',
  async (id) => {
    const services = await nodeWith({ monhost: 'ceph.example.com' }, '');
    const record = { storage: 'renamed', backend: 'bedca62f9edff3608e7a4b4160d90aea', name: 'vm-100-disk-0' };
    await services.store.commit([], [{ path: 'set-aside/old.json', text: JSON.stringify(record) }]);
    expect(recordsOf(services, id).find('vm-100-disk-0')).toBeDefined();
  },
);

it('keeps an unused entry that may name an image of another cluster', async () => {
  const services = await nodeWith({ monhost: 'ceph.example.com' }, 'unused0: first:vm-100-disk-0');
  expect(findUnusedEntries(services, 'first:vm-100-disk-0')).toHaveLength(1);
  expect(findUnusedEntries(services, 'second:vm-100-disk-0')).toEqual([]);
});

it('reserves the names of a pool that may be the same, so that a moved disk can be told from its source', async () => {
  const services = await nodeWith({ monhost: 'ceph.example.com' }, 'scsi0: first:vm-100-disk-0');
  await recordsOf(services, 'first').write('first:vm-100-disk-1', { reason });
  const manager = { ...services.storage, store: services.store, node: 'pve1' };
  expect(referencedNames(manager, 'second', 100)).toEqual(['vm-100-disk-0', 'vm-100-disk-1']);
});

it('tells CephFS storages apart only by their folder', () => {
  const idOf = (properties: Record<string, string>) =>
    locationId({ storage: 'fs', type: 'cephfs', properties });
  expect(idOf({ monhost: 'ceph.example.com', 'fs-name': 'cephfs', subdir: '/' })).toBe(idOf({}));
  expect(idOf({ subdir: '/other' })).not.toBe(idOf({}));
});
