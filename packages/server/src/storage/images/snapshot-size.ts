/**
 * QEMU's tools read an internal qcow2 snapshot at the current size of the image, and do not report the size that the
 * disk had in the snapshot. That size is larger after a rollback to a snapshot from before a resize.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Read } from './image-header.ts';

/** Size of the fixed part of an entry in the snapshot table. See docs/interop/qcow2.txt in QEMU. */
const entryBytes = 40;

/** Throws 'state' if a copy of the snapshot would be truncated. QEMU must have accepted the image as valid. */
export async function assertSnapshotFits(read: Read, volume: string, snapshot: string): Promise<void> {
  const head = await read(0, 72);
  const imageSize = head.readBigUInt64BE(24);
  let offset = Number(head.readBigUInt64BE(64));
  for (let left = head.readUInt32BE(60); left > 0; left--) {
    // The fixed part is followed by extra data, the ID and the name. The disk size is at byte 8 of the extra data.
    const entry = await read(offset, entryBytes + 16);
    const extraBytes = entry.readUInt32BE(36);
    const nameOffset = offset + entryBytes + extraBytes + entry.readUInt16BE(12);
    const nameBytes = entry.readUInt16BE(14);
    offset = Math.ceil((nameOffset + nameBytes) / 8) * 8;
    const size = extraBytes >= 16 ? entry.readBigUInt64BE(entryBytes + 8) : imageSize;
    if (size <= imageSize || (await read(nameOffset, nameBytes)).toString() !== snapshot) continue;
    throw new RyokanError(
      'state',
      msg(
        'storage.snapshotLarger',
      )`Snapshot '${snapshot}' of '${volume}' is larger than the disk is now, so it cannot be copied completely. Resize the disk to at least ${String(size)} bytes, or roll back to the snapshot, and try again`,
    );
  }
}
