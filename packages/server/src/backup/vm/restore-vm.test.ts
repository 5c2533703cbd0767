import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, test } from 'vitest';
import { qemuDriver } from '../../guests/qemu/driver.ts';
import { hasFuse } from '../../guests/qemu/tpm-volume.ts';
import { testServices } from '../../node/testing/services.ts';
import { createDirDriver } from '../../storage/drivers/dir/dir.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { fillDisks } from './restore-vm.ts';

test.each([
  ['btrfs', 'qcow2', ['raw', 'qcow2'], ['raw'], 'raw'],
  ['btrfs with format=qcow2', 'qcow2', ['qcow2', 'raw'], ['raw'], 'qcow2'],
  ['btrfs', 'luks', ['raw', 'luks'], ['raw'], 'luks'],
  ['dir', 'raw', ['qcow2', 'raw'], ['qcow2'], 'raw'],
  ['dir with format=raw', 'qcow2', ['raw', 'qcow2'], ['qcow2'], 'qcow2'],
] as const)(
  'chooses the format on %s for a %s disk',
  async (_storage, format, imageFormats, snapshot, expected) => {
    const storage = {
      assertContentAllowed() {},
      driver: async () => ({ capabilities: { imageFormats, snapshot } }),
      allocate: (_name: string, request: object) => Promise.reject(request),
    };
    const source = { sizes: new Map([['drive-scsi0', 1024]]) };
    const disk = { key: 'scsi0', device: 'drive-scsi0', storage: 'target', format };
    await expect(
      fillDisks(
        testServices({ storage }),
        100,
        partial(source),
        [partial(disk)],
        partial({}),
        {} as TaskContext,
      ),
    ).rejects.toMatchObject({ format: expected });
  },
);

test.skipIf(!hasFuse())('restores and clones a TPM state as qcow2', async () => {
  const format = 'qcow2';
  const { capabilities } = createDirDriver({
    storage: 'target',
    type: 'dir',
    properties: { path: '/nonexistent' },
  });
  const services = testServices({
    storage: {
      assertContentAllowed() {},
      driver: async () => ({ capabilities }),
      allocate: (_name: string, request: object) => Promise.reject(request),
    },
  });
  const disk = { key: 'tpmstate0', device: 'tpm', storage: 'target', format: 'qcow2' };
  const source = { sizes: new Map([['tpm', 1024]]) };
  await expect(
    fillDisks(services, 100, partial(source), [partial(disk)], partial({}), partial({})),
  ).rejects.toMatchObject({ format });
  expect(qemuDriver.volumes.copyFormat({ ...disk, format: 'raw' }, capabilities, 'qcow2')).toBe(format);
});
