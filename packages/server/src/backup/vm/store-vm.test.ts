import { setTimeout as sleep } from 'node:timers/promises';
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, test } from 'vitest';
import type { VmContent } from '../../guests/qemu/point-in-time/read-vm.ts';
import type { NewBackup } from '../../storage/datastore/datastore.ts';
import { chunkSize } from '../../storage/datastore/index-file.ts';
import type { NbdClient } from '../../storage/images/nbd/client.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { RateLimit } from '../../util/rate-limit.ts';
import { storeVm } from './store-vm.ts';

test('uploads no more chunks at a time than there are workers', async () => {
  const disk = partial<NbdClient>({
    size: 6 * chunkSize,
    extents: async (_offset, length) => [{ length, zero: false }],
    read: async () => {},
  });
  const content: VmContent = { disks: [{ key: 'scsi0', volid: 'disk' }], open: (_disk, work) => work(disk) };
  let [uploads, peak] = [0, 0];
  const insert = async () => {
    peak = Math.max(peak, ++uploads);
    await sleep(200);
    return uploads--;
  };
  const backup = partial<NewBackup>({
    vmid: 100,
    beginIndex: async () => ({ reuse: async () => false, insert, finish: async () => {} }),
  });
  const task = partial<TaskContext>({ signal: new AbortController().signal, progress() {}, log() {} });
  await storeVm(content, [], backup, new Map(), { limit: new RateLimit(undefined), workers: 1 }, task);
  expect(peak).toBe(1);
});
