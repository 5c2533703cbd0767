import { expect, onTestFinished, test, vi } from 'vitest';
import { Testbed } from '../api/handlers/storage/testing/storage-testbed.ts';
import { readGuest, registerGuest } from '../guests/core/guest-store.ts';
import { guestDrivers } from '../guests/drivers.ts';
import { testTask } from '../node/testing/services.ts';
import { restoreBaseImages } from './base-images.ts';

test('converts only the copies of base images back to base images', async () => {
  const bed = await Testbed.make();
  onTestFinished(() => bed.cleanup());
  const { store, storage } = bed.services;
  const allocate = () => storage.allocate('local', { vmid: 100, format: 'qcow2', size: 1024 ** 2 });
  const [first, second] = [await allocate(), await allocate()];
  await registerGuest(store, 'qemu', 'pve1', 100, `scsi0: ${first}\nscsi1: ${second}\ntemplate: 1\n`, 'test');
  const before = { template: '1', scsi0: 'local:100/base-100-disk-0.qcow2', scsi1: second };
  const task = { signal: new AbortController().signal, user: 'test', log() {}, undo() {}, warn: vi.fn() };
  await restoreBaseImages(bed.services, guestDrivers.qemu, 100, before, testTask(task));
  expect(readGuest(store, 'qemu', 'pve1', 100).file.properties).toEqual(before);
  expect(task.warn).not.toHaveBeenCalled();
});
