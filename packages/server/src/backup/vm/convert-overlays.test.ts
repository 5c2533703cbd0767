import { afterEach, beforeEach, expect, test } from 'vitest';
import { Testbed } from '../../api/handlers/storage/testing/storage-testbed.ts';
import { readGuest, registerGuest } from '../../guests/core/guest-store.ts';
import { testTask } from '../../node/testing/services.ts';
import { convertOverlays } from './convert-overlays.ts';

let bed: Testbed;
beforeEach(async () => {
  bed = await Testbed.make();
});
afterEach(() => bed.cleanup());

const ignore = () => {};
const task = testTask({
  ...{ log: ignore, warn: ignore, keep: ignore, undo: ignore, progress: ignore },
  user: 'root@pam',
});

test.each(['raw', 'qcow2'])(
  'leaves a %s disk on a storage that snapshots only that format',
  async (format) => {
    const { store, storage } = bed.services;
    const { capabilities } = await storage.driver('local');
    Object.assign(capabilities, { imageFormats: ['raw', 'qcow2'], snapshot: [format] });
    const volid = await storage.allocate('local', { vmid: 100, format: 'qcow2', size: 1024 ** 2 });
    await registerGuest(store, 'qemu', 'pve1', 100, `scsi0: ${volid}\n`, 'test');
    await convertOverlays(bed.services, 100, [{ key: 'scsi0', volid }], () => undefined, task);
    const volumes = await storage.list('local', { content: 'images' });
    expect(volumes).toMatchObject([{ format }]);
    expect(readGuest(store, 'qemu', 'pve1', 100).file.properties.scsi0).toContain(volumes[0]?.volid);
  },
);
