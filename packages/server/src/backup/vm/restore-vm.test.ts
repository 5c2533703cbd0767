import { expect, test } from 'vitest';
import type { TaskContext } from '../../tasks/task.ts';
import { fillDisks } from './restore-vm.ts';

test.each([
  ['btrfs', 'qcow2', ['raw', 'qcow2'], ['raw'], 'raw'],
  ['btrfs with format=qcow2', 'qcow2', ['qcow2', 'raw'], ['raw'], 'qcow2'],
  ['btrfs', 'luks', ['raw', 'luks'], ['raw'], 'luks'],
  ['dir', 'raw', ['qcow2', 'raw'], ['qcow2'], 'raw'],
  ['dir with format=raw', 'qcow2', ['raw', 'qcow2'], ['qcow2'], 'qcow2'],
])('chooses the format on %s for a %s disk', async (_storage, format, imageFormats, snapshot, expected) => {
  const storage = {
    assertContentAllowed() {},
    driver: async () => ({ capabilities: { imageFormats, snapshot } }),
    allocate: (_name: string, request: object) => Promise.reject(request),
  };
  const source = { sizes: new Map([['drive-scsi0', 1024]]) };
  const disk = { key: 'scsi0', device: 'drive-scsi0', storage: 'target', format };
  await expect(
    fillDisks({ storage } as never, 100, source as never, [disk as never], {} as never, {} as TaskContext),
  ).rejects.toMatchObject({ format: expected });
});
