import { afterEach, beforeEach, expect, test } from 'vitest';
import { Testbed } from '../../api/handlers/storage/testing/storage-testbed.ts';
import { registerGuest } from '../../guests/core/guest-store.ts';
import { testServices } from '../../node/testing/services.ts';
import { defaultFleecingStorage, sharedDiskKeys } from './writer.ts';

let bed: Testbed;
beforeEach(async () => {
  bed = await Testbed.make();
});
afterEach(() => bed.cleanup());

const disk = (number: number) => `local:100/vm-100-disk-${number}.raw`;

test('finds the disks that another guest may write to', async () => {
  const { services } = bed;
  await registerGuest(services.store, 'qemu', 'pve1', 100, `scsi0: ${disk(0)}\n`, 'test');
  await registerGuest(services.store, 'qemu', 'pve1', 101, `scsi0: ${disk(2)}\n`, 'test');
  const properties = { scsi0: disk(0), scsi1: `${disk(1)},shared=1`, scsi2: disk(2) };
  expect(sharedDiskKeys(services, 100, properties)).toEqual(new Set(['scsi1', 'scsi2']));
});

test.each([
  [['fast:vm-100-disk-0', 'san:lun1'], 'fast'],
  [['san:lun1', 'fast:vm-100-disk-0'], 'fast'],
  [['san:lun1'], 'local'],
])('puts the fleecing images for %j on %s', async (volids, expected) => {
  const driver = async (id: string) => ({
    capabilities: { imageFormats: id === 'san' ? [] : ['raw' as const] },
  });
  const services = testServices({ storage: { driver } });
  const disks = volids.map((volid, number) => ({ key: `scsi${number}`, volid }));
  expect(await defaultFleecingStorage(services, disks)).toBe(expected);
});
