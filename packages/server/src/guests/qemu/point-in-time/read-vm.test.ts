/**
 * Tests when a backup in the mode `stop` starts the VM again.
 *
 * @module-tag safety
 */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Testbed } from '../../../api/handlers/storage/testing/storage-testbed.ts';
import { run } from '../../../host/process/exec.ts';
import { testGuestLock, testTask } from '../../../node/testing/services.ts';
import { registerGuest } from '../../core/guest-store.ts';
import { hasLegacyFirmware } from '../firmware/efi-disk.ts';
import { readVm } from './read-vm.ts';

vi.setConfig({ testTimeout: 120_000 });

const [disk, other] = ['local:100/vm-100-disk-0.raw', 'local:100/vm-100-disk-1.raw'];
const started = new Error('the VM was started');
let bed: Testbed;

beforeEach(async () => {
  bed = await Testbed.make();
});
afterEach(() => bed.cleanup());

/** Returns the first byte of the disk in the backup. Rejects with `started` if the VM is started first. */
async function backUp(lines: string): Promise<number | undefined> {
  const services = { ...bed.services, beforeStart: () => Promise.reject(started) };
  await services.storage.allocate('local', { vmid: 100, format: 'raw', size: 1024 ** 2 });
  await run('qemu-io', ['-f', 'raw', '-c', 'write -P 7 0 4k', await services.storage.path(disk)]);
  await registerGuest(services.store, 'qemu', 'pve1', 100, `scsi0: ${disk}\n${lines}\n`, 'test');
  const task = testTask();
  const scsi0 = { key: 'scsi0', volid: disk };
  const data = Buffer.alloc(512);
  await readVm(
    services,
    await testGuestLock('qemu', 100),
    { mode: 'stop', restart: true, scratch: 'local', disks: [scsi0] },
    task,
    ({ open }) => open(scsi0, async (client) => void (await client.read(0, data))),
  );
  return data[0];
}

test.each([
  ['replaces a disk', `scsi0: ${other}`],
  ['adds a disk', `sata1: ${other}`],
  ['detaches a disk', 'delete: scsi0'],
  ['gives a disk an I/O thread', `scsi0: ${disk},iothread=1`],
])('reads the stopped VM if a pending change %s', async (_name, pending) => {
  expect(await backUp(`\n[PENDING]\n${pending}`)).toBe(7);
});

test('starts the VM first if no pending change concerns a disk', async () => {
  await expect(backUp('\n[PENDING]\ncores: 2')).rejects.toBe(started);
});

test('reads the stopped VM if its start would replace the 2 MB EFI disk', async () => {
  const backup = backUp(`bios: ovmf\nefidisk0: ${other},efitype=2m`);
  if (hasLegacyFirmware()) await expect(backup).rejects.toBe(started);
  else expect(await backup).toBe(7);
});
