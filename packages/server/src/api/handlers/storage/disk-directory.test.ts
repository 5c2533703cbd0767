import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, onTestFinished, test, vi } from 'vitest';
import * as attached from '../../../guests/core/config/attached-devices.ts';
import * as definitions from '../../../storage/core/config/definitions.ts';
import * as prepare from '../../../storage/hardware/disks/prepare.ts';
import * as read from '../../../storage/hardware/disks/read.ts';
import { Testbed } from './testing/storage-testbed.ts';

test('gives the storage on a new disk a retention and deduplication', async () => {
  const bed = await Testbed.make();
  onTestFinished(async () => {
    vi.restoreAllMocks();
    await bed.cleanup();
  });
  // A unit test can neither format nor mount a disk.
  vi.spyOn(attached, 'assertDeviceNotAttached').mockImplementation(vi.fn());
  vi.spyOn(read, 'requireEmptyDisk').mockImplementation(vi.fn());
  vi.spyOn(prepare, 'createDirectory').mockResolvedValue(partial({ path: '/mnt/pve/second' }));
  const create = vi.spyOn(definitions, 'createDefinition').mockImplementation(vi.fn());
  const params = { device: '/dev/ryokanabsent', name: 'second', add_storage: 1 };
  expect((await bed.task('POST', '/nodes/pve1/disks/directory', params)).status).toBe('OK');
  expect(create.mock.lastCall?.[3]).toMatchObject({
    deduplicate: true,
    'prune-backups': 'keep-daily=7,keep-weekly=4,keep-monthly=6',
  });
});
