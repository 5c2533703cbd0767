import { afterEach, beforeEach, expect, test } from 'vitest';
import { Testbed } from '../../api/handlers/storage/storage-testbed.ts';
import { registerGuest } from '../../guests/core/guest-store.ts';
import { sharedDiskKeys } from './writer.ts';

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
