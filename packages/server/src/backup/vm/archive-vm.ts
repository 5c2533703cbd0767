/** Backs up a VM to a VMA archive. */

import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { msg } from '@ryokan/api/text.ts';
import type { VmContent } from '../../guests/qemu/point-in-time/read-vm.ts';
import { chunkSize } from '../../storage/datastore/index-file.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { ReadLimits } from '../../util/rate-limit.ts';
import type { CompressedFile } from '../core/compress.ts';
import { transferredLine } from '../core/monitored-lines.ts';
import { deviceOf } from './disk-map.ts';
import { forEachDisk } from './each-disk.ts';
import { dataBytesByChunk, readChunks } from './read-chunks.ts';
import { clusterSize, type VmaFile } from './vma/layout.ts';
import { VmaWriter } from './vma/writer.ts';

export async function archiveVm(
  vmid: number,
  vm: VmContent,
  files: readonly VmaFile[],
  output: CompressedFile,
  pace: ReadLimits,
  task: TaskContext,
): Promise<void> {
  const { disks, open } = vm;
  const devices: { name: string; size: number }[] = [];
  for (const disk of disks)
    await open(disk, async ({ size }) => void devices.push({ name: deviceOf(disk.key), size }));
  const content = { files, devices };
  const writer = await VmaWriter.begin(content, Math.floor(Date.now() / 1000), (bytes) =>
    output.write(bytes),
  );
  const total = devices.reduce((sum, { size }) => sum + size, 0);
  const begin = performance.now();
  let [done, zeros] = [0, 0];
  const depth = pace.workers + output.threads;
  await forEachDisk(vm, { ...pace, depth, signal: task.signal }, (disk, device, share) =>
    open(disk, async (client) => {
      const withData = await dataBytesByChunk(client, client.size);
      const dataBytes = (chunk: number) => withData[chunk] ?? 0;
      await readChunks(client, dataBytes, share, async ({ number, length, data }) => {
        const cluster = (number * chunkSize) / clusterSize;
        if (data) await writer.data(device, cluster, data);
        else await writer.zeros(device, cluster, Math.ceil(length / clusterSize));
        zeros += length - dataBytes(number);
        done += length;
        task.progress(done / total, `VM ${vmid}`);
      });
    }),
  );
  await writer.finish();
  task.log(transferredLine(total, begin));
  if (zeros > 0)
    task.log(
      msg`[backup.unusedSpace] ${readableSize(zeros)} of it are unused (${Math.floor((zeros / total) * 100)}%)`,
    );
}
