/** Decides how much of a storage an increment may take. */

import type { StorageStatus } from '../../storage/core/driver.ts';
import { reserveOf } from '../../storage/core/free-space-reserve.ts';

const mib = 1024 ** 2;
/** The default extent size of LVM. */
const stepBytes = 4 * mib;
const minSegmentBytes = 8 * mib;
const firstSegmentBytes = 32 * mib;
/** Space for the node's databases, which may be on the same file system. */
const minFreeBytes = 128 * mib;

/**
 * Returns the bytes that staging leaves free. Guests may use the storage, so this is the reserve of a backup. If little
 * more than that is free to begin with, staging may take half, so that a quiet guest is still replicated.
 */
export const stagingReserve = ({ total, available }: Pick<StorageStatus, 'total' | 'available'>): number =>
  Math.min(reserveOf({ blocks: total, bsize: 1 }), Math.max(minFreeBytes, available / 2));

/**
 * Returns the size of the next segment, and the free space that it requires. A merge frees each segment before it
 * applies the next, so it needs space for one of them, and takes that from half of the reserve. Only the segments of a
 * very large increment outgrow that half, which keeps their number low.
 */
export function planSegment(
  stagedBytes: number,
  reserveBytes: number,
): { size: number; neededBytes: number } {
  const usual = Math.min(Math.max(firstSegmentBytes, 3 * stagedBytes), reserveBytes / 2);
  const size = Math.floor(Math.max(minSegmentBytes, usual, stagedBytes / 16) / stepBytes) * stepBytes;
  return { size, neededBytes: size + Math.max(reserveBytes, size + reserveBytes / 2) };
}
