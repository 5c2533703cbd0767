/** @module-tag safety */
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { ReservationPath } from '../../storage/hardware/san/reservation-commands.ts';
import { fenceVolume } from '../../storage/hardware/san/reservations.ts';
import * as topology from '../../storage/hardware/san/topology.ts';
import { lockoutPolicy } from './storage-fencing.ts';

const volid = 'san:vm-100-disk-0';
let store: MemoryStore;
let preempted: string[];

const write = (path: string, text: string) => store.commit([], [{ path, text }]);
const list = (volumes: string[]) =>
  write('san-registrations/pve2', JSON.stringify({ key: '0x2', luns: { 36: volumes } }));
const resign = (cause: string | undefined) =>
  write('ha/manager_status', JSON.stringify({ node_status: { pve2: 'online' }, resigned: { pve2: cause } }));
const fence = () => fenceVolume({ store, settings: { node: 'pve1' } }, volid, lockoutPolicy({ store }));

beforeEach(async () => {
  [store, preempted] = [new MemoryStore(), []];
  vi.stubEnv('RYOKAN_STORAGE_PATIENCE', '0.001');
  const paths = [partial<topology.LunPath>({ device: 'sdb', isUsable: true })];
  vi.spyOn(topology, 'readSanDevices').mockReturnValue([partial<topology.SanDevice>({ wwid: '36', paths })]);
  vi.spyOn(ReservationPath.prototype, 'reserve').mockResolvedValue(true);
  vi.spyOn(ReservationPath.prototype, 'reservation').mockResolvedValue('registrants');
  vi.spyOn(ReservationPath.prototype, 'keys').mockResolvedValue([]);
  vi.spyOn(ReservationPath.prototype, 'preempt').mockImplementation(
    async (_key, victim) => preempted.push(victim) > 0,
  );
  await list([volid, 'san:vm-101-disk-0']);
  await write('vmlist/100', 'qemu pve1\n');
});
afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

test.each([
  ['an administrator has fenced', 'fenced', 'pve2'],
  ['has a failed disk and no other guest on the LUN', 'disk', 'pve3'],
])('locks out an online node that %s', async (_case, cause, owner) => {
  await resign(cause);
  await write('vmlist/101', `qemu ${owner}\n`);
  await fence();
  expect(preempted).toEqual(['0x2']);
});

test.each([
  ['has not resigned', undefined, 'pve3'],
  ['has a failed disk and still runs a guest on the LUN', 'disk', 'pve2'],
])('fails instead of locking out an online node that %s', async (_case, cause, owner) => {
  await resign(cause);
  await write('vmlist/101', `qemu ${owner}\n`);
  await expect(fence()).rejects.toThrow('ha-manager fence pve2');
  expect(preempted).toEqual([]);
});

test('lets a fenced node withdraw the volume, so that its guests without HA keep the LUN', async () => {
  vi.stubEnv('RYOKAN_STORAGE_PATIENCE', '1');
  await resign('fenced');
  await Promise.all([fence(), list([])]);
  expect(preempted).toEqual([]);
});
