/** Schedules the reading of a VM's disks. */
import type { GuestDisk } from '../../guests/core/driver.ts';
import type { VmContent } from '../../guests/qemu/point-in-time/read-vm.ts';
import { mapConcurrent } from '../../util/map-concurrent.ts';
import type { ReadChunksOptions } from './read-chunks.ts';

type Pace = ReadChunksOptions & { readonly depth: number };

/** Reads the disks in sequence, or all at once if one is not fleeced, because its writes cannot wait for its turn. */
export async function forEachDisk(
  { disks, orders }: VmContent,
  pace: Pace,
  work: (disk: GuestDisk, number: number, pace: Pace) => Promise<void>,
): Promise<void> {
  const concurrency = orders?.size ? disks.length : 1;
  const failed = new AbortController();
  const signal = AbortSignal.any([
    pace.signal,
    failed.signal,
    ...[...(orders?.values() ?? [])].map((order) => order.signal),
  ]);
  const [workers, depth] = [Math.ceil(pace.workers / concurrency), Math.ceil(pace.depth / concurrency)];
  await mapConcurrent(disks.length, concurrency, (number) => {
    const disk = disks[number] as GuestDisk;
    const share = { ...pace, signal, workers, depth, order: orders?.get(disk.key) };
    return work(disk, number, share).catch((error: unknown) => {
      failed.abort(error);
      throw failed.signal.reason;
    });
  });
}
