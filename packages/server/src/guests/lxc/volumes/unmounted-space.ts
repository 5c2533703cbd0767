/** Reads the usage of a container volume without mounting it. */
import { createReadStream } from 'node:fs';
import type { GuestServices } from '../../core/guest-services.ts';

interface Space {
  readonly size: number;
  readonly used: number;
  readonly available: number;
}

/** Returns undefined if the usage is unknown, so that one unavailable volume does not hide the others. */
export async function unmountedSpace(
  storage: GuestServices['storage'],
  volid: string,
): Promise<Space | undefined> {
  try {
    const { format, size, used } = await storage.info(volid);
    if (format === 'subvol') return { size, used, available: Math.max(0, size - used) };
    const chunks = await createReadStream(await storage.path(volid), { start: 1024, end: 2047 }).toArray();
    return ext4Space(Buffer.concat(chunks));
  } catch {
    return undefined;
  }
}

/** The offsets are in Documentation/filesystems/ext4/super.rst of Linux. */
function ext4Space(superblock: Buffer): Space | undefined {
  if (superblock.readUInt16LE(0x38) !== 0xef53) return undefined;
  const field = (offset: number) => superblock.readUInt32LE(offset);
  const blockBytes = 1024 * 2 ** field(0x18);
  const bytes = (low: number, high: number) => (field(low) + field(high) * 2 ** 32) * blockBytes;
  const [total, reserved, free] = [bytes(0x4, 0x150), bytes(0x8, 0x154), bytes(0xc, 0x158)];
  const size = total - field(0x248) * blockBytes;
  if (!Number.isSafeInteger(size) || free > size) return undefined;
  return { size, used: size - free, available: Math.max(0, free - reserved) };
}
