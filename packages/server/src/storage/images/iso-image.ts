/**
 * Checks whether a file looks like an optical disc image. The result is only used for a warning, since the
 * firmware decides what it can boot.
 */
import { open } from 'node:fs/promises';

/**
 * Identifiers at byte 1 of the volume descriptors that start at sector 16, for ISO 9660 (ECMA-119 8.4) and
 * UDF (ECMA-167 2/9.1).
 */
const identifiers = ['CD001', 'BEA01', 'NSR02', 'NSR03'];

/** Returns the reason why the file does not look like a disc image, or undefined if it does. */
export async function isoProblem(path: string): Promise<string | undefined> {
  const file = await open(path, 'r');
  try {
    const descriptor = Buffer.alloc(8);
    const { bytesRead } = await file.read(descriptor, 0, descriptor.length, 16 * 2048);
    if (bytesRead < descriptor.length) return 'it is too short';
    const found = identifiers.includes(descriptor.toString('latin1', 1, 6));
    return found ? undefined : 'it has neither an ISO 9660 nor a UDF descriptor';
  } finally {
    await file.close();
  }
}
