/**
 * Checks the order of listing, covering and registering. test/lab/san-failover.test.ts uses a real array.
 *
 * @module-tag safety
 */
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import * as guard from '../../cluster/fencing/guard.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { guestDrivers } from '../../guests/drivers.ts';
import { testServices } from '../../node/testing/services.ts';
import * as configured from '../../storage/hardware/san/configured.ts';
import * as openVolumes from '../../storage/hardware/san/open-volumes.ts';
import * as registeredPaths from '../../storage/hardware/san/registered-paths.ts';
import { ReservationPath } from '../../storage/hardware/san/reservation-commands.ts';
import * as topology from '../../storage/hardware/san/topology.ts';
import { ReservationKeeper } from './reservation-keeper.ts';

const volid = 'san:vm-100-disk-0';
const lun = partial<topology.SanDevice>({ wwid: '36', transport: 'iscsi', paths: [] });
const storageText = 'lvm: san\n\tvgname san\n\tshared 1\n\tbase array:0.0.1.scsi-36\n';
let services: ReturnType<typeof testServices>;
let keeper: ReservationKeeper;
let state: { isRegistered: boolean; isOpen: boolean; running: number[]; events: string[] };

const write = (path: string, text: string) => services.store.commit([], [{ path, text }]);
const listed = () => catalog.sanRegistration.read(services.store, 'pve1')?.luns[lun.wwid];

beforeEach(async () => {
  state = { isRegistered: false, isOpen: true, running: [100], events: [] };
  services = testServices({
    membership: { catchUp: async () => {} },
    storage: { configs: () => [], config: () => ({ storage: 'san', type: 'lvm', properties: {} }) },
  });
  const member = { id: 1, address: '192.0.2.1', port: 8006, fingerprint: '', publicKey: '' };
  const nodes = { pve1: member, pve2: { ...member, id: 2 } };
  await write('cluster.json', JSON.stringify({ name: 'a', version: 1, nodes }));
  await write('storage.cfg', `${storageText}\tpersistent-reservations 1\n`);
  await write('ha/resources.cfg', 'vm: 100\n\tstate started\n');
  await write('vmlist/100', 'qemu pve1\n');
  await write('nodes/pve1/qemu-server/100.conf', `scsi0: ${volid}\n`);
  vi.spyOn(topology, 'readSanDevices').mockReturnValue([lun]);
  vi.spyOn(configured, 'lunsOfVolume').mockReturnValue([lun]);
  vi.spyOn(openVolumes, 'openVolumeLookup').mockResolvedValue(() => state.isOpen);
  vi.spyOn(registeredPaths, 'isRegistering').mockReturnValue(false);
  vi.spyOn(guestDrivers.qemu.lifecycle, 'runningVmids').mockImplementation(() => state.running);
  vi.spyOn(guard, 'announceMethod').mockImplementation(async (_paths, _vmid, method) => {
    state.events.push(method);
  });
  vi.spyOn(ReservationPath.prototype, 'register').mockImplementation(async () => {
    state.events.push(`register with ${keeper.covered.size} covered`);
    state.isRegistered = true;
  });
  keeper = new ReservationKeeper(services, {
    findUnregistered: async () => (state.isRegistered ? [] : [new ReservationPath('sdb')]),
    withdraw: async () => void state.events.push('withdraw'),
    forget: async () => {},
  });
  await keeper.reconcile();
  await keeper.reconcile();
  state.events = [];
});
afterEach(() => vi.restoreAllMocks());

test('lists and covers the volume of a running HA guest', () => {
  expect([listed(), [...keeper.covered]]).toEqual([[volid], [volid]]);
});

test('covers no volume that it could not list', async () => {
  await write('nodes/pve1/qemu-server/100.conf', `scsi0: ${volid}\nscsi1: san:vm-100-disk-1\n`);
  vi.spyOn(services.store, 'commit').mockRejectedValue(new Error('no quorum'));
  await expect(keeper.reconcile()).rejects.toThrow('no quorum');
  expect([...keeper.covered]).toEqual([volid]);
});

test('gives the guests the method reset for as long as it registers a path', async () => {
  state.isRegistered = false;
  await keeper.reconcile();
  expect(state.events).toEqual(['reset', 'register with 0 covered']);
  vi.spyOn(registeredPaths, 'isRegistering').mockReturnValueOnce(true);
  await keeper.reconcile();
  expect(keeper.covered.size).toBe(0);
  await keeper.reconcile();
  expect(keeper.covered.size).toBe(1);
});

test('registers nothing while the guests are frozen', async () => {
  state.isRegistered = false;
  vi.spyOn(guard, 'announceMethod').mockRejectedValue(new Error('late'));
  await expect(keeper.reconcile()).rejects.toThrow('late');
  expect(state.isRegistered).toBe(false);
});

test('registers again only after the volume of a guest that was taken over is closed', async () => {
  state.isRegistered = false;
  // The takeover becomes visible only when the node catches up.
  vi.spyOn(services.membership, 'catchUp').mockImplementation(async () => {
    await write('vmlist/100', 'qemu pve2\n');
  });
  await keeper.reconcile();
  state.running = [];
  await keeper.reconcile();
  expect([state.isRegistered, listed()]).toEqual([false, [volid]]);
  state.isOpen = false;
  await keeper.reconcile();
  expect([state.isRegistered, listed()]).toEqual([true, []]);
});

test('releases the LUN after the option is turned off, but not while another node relies on the fence', async () => {
  const other = (volumes: string[]) =>
    write(
      catalog.sanRegistration.path('pve2'),
      JSON.stringify({ key: '0x1', luns: { [lun.wwid]: volumes } }),
    );
  await other(['san:vm-101-disk-0']);
  await write('storage.cfg', storageText);
  await keeper.reconcile();
  await keeper.reconcile();
  expect([state.events, listed(), keeper.covered.size]).toEqual([['reset'], [], 0]);
  await other([]);
  await keeper.reconcile();
  expect([state.events, listed()]).toEqual([['reset', 'withdraw'], undefined]);
});
