/** A manual recovery names every requested guest that it does not move. */
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Testbed } from '../api/handlers/storage/testing/storage-testbed.ts';
import { MemoryStore } from '../config-store/memory-store.ts';
import { guestOwner, registerGuest } from '../guests/core/guest-store.ts';
import { fenceBeforeStart } from '../guests/core/ha-start.ts';
import { guestDrivers } from '../guests/drivers.ts';
import { dataPaths } from '../host/paths.ts';
import { testServices, testTask } from '../node/testing/services.ts';
import { allDueFences } from '../storage/core/activation/due-fence-records.ts';
import { recoverGuests } from './manual-recovery.ts';

test('warns about requested guests that are not on the failed node', async () => {
  const store = new MemoryStore();
  for (const vmid of [100, 101]) await registerGuest(store, 'lxc', 'pve1', vmid, 'memory: 64\n', 'test');
  await registerGuest(store, 'lxc', 'pve3', 102, 'memory: 64\n', 'test');
  const services = { store, paths: dataPaths('/nonexistent'), settings: { node: 'pve2' } };
  const task = { signal: new AbortController().signal, log() {}, warn: vi.fn() };
  const recovery = { source: 'pve1', only: new Set([100, 102, 999]) };
  expect(await recoverGuests(testServices(services), recovery, 'test', testTask(task))).toEqual([100]);
  expect([101, 102].map((vmid) => guestOwner(store, vmid)?.node)).toEqual(['pve1', 'pve3']);
  expect(task.warn.mock.calls.map(String)).toEqual([
    "Guest 102 was not recovered, because it is not on node 'pve1'. Check the VMID and the node",
    "Guest 999 was not recovered, because it is not on node 'pve1'. Check the VMID and the node",
  ]);
});

test('reports the new owner of a guest whose disks cannot be prepared after the handover', async () => {
  const store = new MemoryStore();
  await registerGuest(store, 'lxc', 'pve1', 100, 'memory: 64\n', 'test');
  const locks = { with: () => Promise.reject(new Error('lock timeout')) };
  const services = { store, locks, paths: dataPaths('/nonexistent'), settings: { node: 'pve2' } };
  const task = { signal: new AbortController().signal, log() {}, warn: vi.fn() };
  const recovery = { source: 'pve1', only: undefined };
  expect(await recoverGuests(testServices(services), recovery, 'test', testTask(task))).toEqual([]);
  expect(guestOwner(store, 100)?.node).toBe('pve2');
  expect(task.warn.mock.calls.map(String)).toEqual([
    expect.stringMatching(/100 now belongs to node pve2, but .*lock timeout/),
  ]);
});

test('warns about a hibernated VM whose memory stayed on the failed node, and does not start it', async () => {
  const bed = await Testbed.make();
  onTestFinished(() => bed.cleanup());
  const config = 'lock: suspended\nvmstate: local:100/vm-100-state-suspend.raw\n';
  await registerGuest(bed.services.store, 'qemu', 'pve2', 100, config, 'test');
  const task = { signal: new AbortController().signal, log() {}, warn: vi.fn() };
  const recovery = { source: 'pve2', only: undefined };
  expect(await recoverGuests(bed.services, recovery, 'test', testTask(task))).toEqual([]);
  expect(task.warn.mock.calls.map(String)).toEqual([
    expect.stringMatching(/stayed on node 'pve2'.*qm unlock 100 && qm start 100/),
  ]);
});

test('warns about a pending disk that stayed on the failed node, and does not start the guest', async () => {
  const bed = await Testbed.make();
  onTestFinished(() => bed.cleanup());
  const { store, settings } = bed.services;
  const withPending = (line: string) => `memory: 64\n\n[PENDING]\n${line}\n`;
  await registerGuest(store, 'qemu', 'pve2', 100, withPending('sata0: local:100/vm-100-disk-0.raw'), 'test');
  await registerGuest(store, 'qemu', 'pve2', 101, withPending('memory: 128'), 'test');
  const task = { signal: new AbortController().signal, log() {}, warn: vi.fn() };
  const recovery = { source: 'pve2', only: undefined };
  expect(await recoverGuests(bed.services, recovery, 'test', testTask(task))).toEqual([101]);
  expect(guestOwner(store, 100)?.node).toBe(settings.node);
  expect(task.warn.mock.calls.map(String)).toEqual([
    expect.stringMatching(/100 .*pending disks.*: sata0\..*qm set 100 --revert sata0/),
  ]);
});

/** Registers VM 100 on the failed node pve2, with a disk on Ceph. */
async function vmOnCeph(config = 'scsi0: ceph:vm-100-disk-0\n') {
  const bed = await Testbed.make();
  onTestFinished(() => bed.cleanup());
  const { services } = bed;
  const { store, storage } = services;
  await registerGuest(store, 'qemu', 'pve2', 100, config, 'test');
  await store.commit([], [{ path: 'storage.cfg', text: 'rbd: ceph\n\tpool guests\n\tcontent images\n' }]);
  const seize = vi.fn(async () => {});
  vi.spyOn(storage, 'summary').mockResolvedValue(partial({ shared: true, active: true }));
  vi.spyOn(storage, 'driver').mockResolvedValue(partial({ seize }));
  const recover = () => recoverGuests(services, { source: 'pve2', only: undefined }, 'test', testTask());
  return { services, seize, recover };
}

test.each([
  ['fences the disks of a stopped guest', false, 1],
  ['spares the client of a guest that HA has started after the handover', true, 0],
])('%s', async (_title, isRunning, fences) => {
  const { seize, recover } = await vmOnCeph();
  const running = vi.spyOn(guestDrivers.qemu.lifecycle, 'isRunning').mockReturnValue(isRunning);
  onTestFinished(() => running.mockRestore());
  expect(await recover()).toEqual([100]);
  expect(seize).toHaveBeenCalledTimes(fences);
});

test('starts a guest without HA only after its fence has succeeded', async () => {
  const { services, seize, recover } = await vmOnCeph();
  const beforeStart = () => fenceBeforeStart(services, guestDrivers.qemu.config, 100);
  seize.mockRejectedValue(new Error('access denied'));
  await recover();
  await expect(beforeStart()).rejects.toThrow('access denied');
  seize.mockResolvedValue();
  await beforeStart();
  expect(allDueFences(services.store)).toEqual([]);
});

test('spares the clones that are reading a recovered template', async () => {
  const { seize, recover } = await vmOnCeph('scsi0: ceph:base-100-disk-0\ntemplate: 1\n');
  await recover();
  expect(seize).not.toHaveBeenCalled();
});
