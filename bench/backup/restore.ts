/**
 * Benchmarks the full restore of a VM with 4 GiB of data from a deduplicated backup in a folder. The baseline is
 * `qemu-img convert`, which copies the original image. Both read from the page cache and flush their result.
 * RYOKAN_BENCH_MIB sets the amount of data, RYOKAN_BENCH_FORMAT the image format, and RYOKAN_BENCH_ROUNDS the repetitions.
 */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '@ryokan/server/host/process/exec.ts';
import {
  appendCopies,
  assertSameImage,
  backupsOf,
  Comparison,
  createVm,
  type DataBench,
  diskFormat,
  imageOf,
  longRun,
  numberFromEnv,
  roundCount,
  timed,
  withDataBench,
  writeSampleData,
} from '../lib/data-path.ts';
import { asSize, type BenchContext, type Measured } from '../lib/figure.ts';
import { addDatastore } from '../lib/storages.ts';

const [vmid, restoredVmid] = [100, 200];
/** A minimal installation has little more than this in /usr, so larger disks repeat the sample. */
const maxSampleMib = 1024;

export function vmRestore(context: BenchContext): Promise<Measured[]> {
  return withDataBench(context, async (bench) => {
    const { node, admin, ends, note } = bench;
    const mib = numberFromEnv('RYOKAN_BENCH_MIB', 4096);
    note('filling the disk');
    const disk = await createFilledVm(bench, mib);
    note('backup');
    const archive = await backUp(bench);
    const comparison = new Comparison(
      `restore of a deduplicated VM with ${mib} MiB / qemu-img convert`,
      0.9,
      { id: 'restore', size: asSize(mib), baseline: '`qemu-img convert`' },
    );
    for (let round = 1; round <= roundCount(); round++) {
      note(`round ${round}`);
      const ours = await timed(() =>
        ends.run('POST', `${node.path}/qemu`, { vmid: restoredVmid, archive, unique: 1 }),
      );
      // The comparison also brings the original back into the page cache.
      if (round === 1) await assertSameImage(disk, imageOf(bench, restoredVmid));
      await admin.run('DELETE', `${node.path}/qemu/${restoredVmid}`);
      comparison.add(ours, await convert(bench, disk));
    }
    return [comparison.figure()];
  });
}

async function createFilledVm(bench: DataBench, mib: number): Promise<string> {
  const copies = Math.ceil(mib / maxSampleMib);
  const sample = await writeSampleData(bench, Math.ceil(mib / copies));
  const disk = await createVm(bench, vmid, sample);
  await appendCopies(disk, sample, copies - 1);
  await rm(sample);
  return disk;
}

/** Returns the volume ID of the backup. */
async function backUp(bench: DataBench): Promise<string> {
  const { node, ends, folder } = bench;
  const storage = 'store';
  await addDatastore(node, folder, storage);
  await ends.run('POST', `${node.path}/vzdump`, { vmid, storage });
  const [archive = ''] = await backupsOf(bench, storage, vmid);
  return archive;
}

async function convert({ folder }: DataBench, disk: string): Promise<number> {
  const copy = join(folder, 'copy');
  // This cache mode makes qemu-img flush.
  const args = ['convert', '-t', 'writeback', '-f', diskFormat, '-O', diskFormat, disk, copy];
  const ms = await timed(() => run('qemu-img', args, longRun));
  await rm(copy);
  return ms;
}
