/** Reads the last bytes of an archive. */
import type { FileHandle } from 'node:fs/promises';
import { isAllZeros } from '../../../storage/copy/blocks/compare.ts';

/** A tar archive ends with 1 KiB of zeros, and with up to 128 KiB more to fill its last record. */
export const maxZeroBytes = 132 * 1024;

export async function readAt(file: FileHandle, position: number, length: number): Promise<Buffer> {
  const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(length), 0, length, position);
  return buffer.subarray(0, bytesRead);
}

export const readTail = (file: FileHandle, size: number, length: number): Promise<Buffer> =>
  readAt(file, Math.max(0, size - length), length);

/** Returns true if the file ends in more zeros than any format pads it with, as an interrupted, preallocated copy does. */
export const endsInZeros = async (file: FileHandle, size: number): Promise<boolean> =>
  isAllZeros(await readTail(file, size, maxZeroBytes + 1));
