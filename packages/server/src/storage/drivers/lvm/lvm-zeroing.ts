/** Zeroes the extents that a thick volume has received, which still hold the data of their previous owner. */
import { run } from '../../../host/process/exec.ts';

/** Marks a new volume until it is zeroed, so that it cannot be used after a power failure in between. */
export const unzeroedTag = 'ryokan-unzeroed';

const pageBytes = 4096;

/** Zeroes a block device from the page that contains `start` to its end. */
export async function zeroFrom(device: string, start: number): Promise<void> {
  const size = Number((await run('blockdev', ['--getsize64', device])).stdout);
  const offset = start - (start % pageBytes);
  if (offset >= size) return;
  const range = ['--offset', String(offset), '--length', String(size - offset), device];
  try {
    // On a block device, this succeeds only if the hardware guarantees zeros. It lets thin LUNs and SSDs unmap the range.
    await run('fallocate', ['--punch-hole', ...range]);
  } catch {
    // --force is needed for a volume that is mounted while it grows.
    await run('blkdiscard', ['--zeroout', '--force', ...range]);
  }
}
