/** Refuses a merge of two layer files that cannot fit, because it would leave the storage full for all guests. */
import { stat, statfs } from 'node:fs/promises';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { type ImageExtent, ownExtents } from '../../images/qemu-img.ts';
import type { Merge } from '../layer-snapshots.ts';

export async function assertMergeFits(merge: Merge): Promise<void> {
  const { bavail, bfree, blocks, bsize } = await statfs(merge.into);
  // Unlike QEMU, qemu-img runs as root and may use the reserved blocks.
  const available = (merge.isLive ? bavail : bfree) * bsize;
  const allocated = (await stat(merge.from)).blocks * 512;
  if (blocks === 0 || allocated <= available) return;
  // Without an estimate, the merge is tried: it may be the only way to free space.
  const needed = await growthOf(merge, allocated).catch(() => 0);
  if (needed > available) throw mergeRefusal(merge.into, needed, available);
}

/** The context tells the caller that a rollback to the snapshot is still safe. */
export function mergeRefusal(path: string, needed: number, available: number): RyokanError {
  return new RyokanError(
    'no-space',
    msg`[storage.mergeNoSpace] removing the snapshot temporarily needs ${readableSize(needed)} for '${path}', but only ${readableSize(available)} are free. Free some space, then remove the snapshot again`,
    { context: { snapshotState: 'intact', neededBytes: needed } },
  );
}

async function growthOf({ from, into, isCommit }: Merge, allocated: number): Promise<number> {
  const data = (await ownExtents(from)).filter(({ zero }) => !zero);
  // A commit overwrites data in place. In the other direction, the zeros of the upper layer hide data too.
  const covered = (await ownExtents(into)).filter(({ zero }) => !isCommit || !zero);
  const compressionRatio = Math.min(1, allocated / (unionBytes(data) || 1));
  return Math.floor((unionBytes([...data, ...covered]) - unionBytes(covered)) * compressionRatio);
}

function unionBytes(extents: readonly ImageExtent[]): number {
  let [bytes, end] = [0, 0];
  for (const { start, length } of [...extents].sort((a, b) => a.start - b.start)) {
    bytes += Math.max(0, start + length - Math.max(start, end));
    end = Math.max(end, start + length);
  }
  return bytes;
}
