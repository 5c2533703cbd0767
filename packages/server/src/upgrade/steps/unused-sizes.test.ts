import { expect, test } from 'vitest';
import { readGuest, registerGuest } from '../../guests/core/guest-store.ts';
import { testServices } from '../../node/testing/services.ts';
import { unusedDiskSizes } from './unused-sizes.ts';

test('removes the size of an unused disk, and keeps that of an attached one', async () => {
  const services = testServices();
  const [scsi0, unused0] = ['local:100/vm-100-disk-0.raw,size=1M', 'local:100/vm-100-disk-1.raw'];
  await registerGuest(
    services.store,
    'qemu',
    'pve1',
    100,
    `unused0: ${unused0},size=1M\nscsi0: ${scsi0}\n`,
    'test',
  );
  await unusedDiskSizes.run(services, { isUpgrade: true });
  expect(readGuest(services.store, 'qemu', 'pve1', 100).file.properties).toEqual({ scsi0, unused0 });
});
