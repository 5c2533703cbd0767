import { expect, onTestFinished, test, vi } from 'vitest';
import { Testbed } from '../../../api/handlers/storage/testing/storage-testbed.ts';
import { testTask } from '../../../node/testing/services.ts';
import { checkCopy } from '../../../storage/copy/local-copy.ts';
import { qemuDriver } from '../../qemu/driver.ts';
import { importVolume } from '../../qemu/import-disk.ts';
import { assertSpaceForCopies, planCopy } from './volume-copy.ts';

const mib = 1024 ** 2;

/** Tries a move, a copy and an import of an empty disk that is larger than the free space of its storage. */
async function copyEmptyDisk(preallocation: string) {
  const bed = await Testbed.make();
  onTestFinished(() => bed.cleanup());
  const { services } = bed;
  const source = await services.storage.allocate('local', { vmid: 100, format: 'raw', size: 64 * mib });
  expect((await bed.call('PUT', '/storage/local', { preallocation })).status).toBe(200);
  const driver = await services.storage.driver('local');
  const status = { total: 1024 * mib, used: 992 * mib, available: 32 * mib, active: true };
  vi.spyOn(driver, 'status').mockResolvedValue(status);
  const plan = await planCopy(services, qemuDriver, { key: 'scsi0', volid: source }, {});
  const request = { key: 'scsi0', source, storage: 'local', onStaged() {}, onPlaced() {} };
  const results = await Promise.allSettled([
    assertSpaceForCopies(services, [plan]),
    checkCopy(services, { source, target: 'local:102/vm-102-disk-0.raw' }),
    importVolume(services, 101, { ...request, format: 'raw' }, testTask()),
  ]);
  return results.map((result) => (result.status === 'fulfilled' ? 'fits' : result.reason.code));
}

test('counts only the data of a disk on a storage that keeps it sparse', async () => {
  expect(await copyEmptyDisk('off')).toEqual(['fits', 'fits', 'fits']);
});

test('counts the full size of a disk on a storage that preallocates it', async () => {
  expect(await copyEmptyDisk('falloc')).toEqual(['no-space', 'no-space', 'no-space']);
});
