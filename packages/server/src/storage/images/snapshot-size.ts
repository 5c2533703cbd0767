/**
 * QEMU's tools read an internal qcow2 snapshot at the current size of the image, and do not report the size that the
 * disk had in the snapshot. That size is larger after a rollback to a snapshot from before a resize.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ImageSource } from '../core/driver.ts';
import { type Read, withImageFile } from './image-header.ts';

export interface ResizedSnapshot {
  readonly l1Offset: bigint;
  readonly l1Size: number;
  /** Size of the disk in the snapshot, in bytes. */
  readonly size: bigint;
  readonly isLarger: boolean;
}

/** Size of the fixed part of an entry in the snapshot table. See docs/interop/qcow2.txt in QEMU. */
const entryBytes = 40;

/**
 * Returns undefined if the snapshot has the size of the image or does not exist. QEMU must have accepted the image
 * as valid.
 */
async function findResized(read: Read, snapshot: string): Promise<ResizedSnapshot | undefined> {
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
    if (size === imageSize || (await read(nameOffset, nameBytes)).toString() !== snapshot) continue;
    return {
      l1Offset: entry.readBigUInt64BE(0),
      l1Size: entry.readUInt32BE(8),
      size,
      isLarger: size > imageSize,
    };
  }
  return undefined;
}

/** Returns the snapshot that `image` names, if it is inside a local file whose size has changed since. */
export async function resizedSnapshotOf({
  source,
  format,
  snapshot,
}: ImageSource): Promise<ResizedSnapshot | undefined> {
  if (snapshot === undefined || format !== 'qcow2' || source.driver !== 'file') return undefined;
  return withImageFile(String(source.filename), (read) => findResized(read, snapshot));
}

/** Throws 'state' if a copy of the snapshot would be truncated. Local files use snapshot-view.ts instead. */
export async function assertSnapshotFits(read: Read, volume: string, snapshot: string): Promise<void> {
  const resized = await findResized(read, snapshot);
  if (!resized?.isLarger) return;
  const { size } = resized;
  throw new RyokanError(
    'state',
    msg`[storage.snapshotLarger] snapshot '${snapshot}' of '${volume}' is larger than the disk is now, so it cannot be copied completely. Resize the disk to at least ${String(size)} bytes, or roll back to the snapshot, and try again`,
  );
}
