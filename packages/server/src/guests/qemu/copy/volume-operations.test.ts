import { expect, test } from 'vitest';
import type { StorageCapabilities, VolumeFormat } from '../../../storage/core/driver.ts';
import { createBtrfsDriver } from '../../../storage/drivers/btrfs/btrfs.ts';
import { createDirDriver } from '../../../storage/drivers/dir/dir.ts';
import { qemuDriver } from '../driver.ts';

const config = { storage: 'target', type: '', properties: { path: '/nonexistent' } };
const copyFormat = (capabilities: StorageCapabilities, format: VolumeFormat, wanted?: string) =>
  qemuDriver.volumes.copyFormat({ key: 'scsi0', format }, capabilities, wanted);

test('copies a disk to btrfs as raw, unless it is encrypted or a format is requested', () => {
  const { capabilities } = createBtrfsDriver(config);
  expect(copyFormat(capabilities, 'qcow2')).toBe('raw');
  expect(copyFormat(capabilities, 'vmdk')).toBe('raw');
  expect(copyFormat(capabilities, 'luks')).toBe('luks');
  expect(copyFormat(capabilities, 'raw', 'qcow2')).toBe('qcow2');
});

test('keeps the format of a disk that is copied to a directory', () => {
  expect(copyFormat(createDirDriver(config).capabilities, 'qcow2')).toBe('qcow2');
});
