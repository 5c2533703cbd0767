/** Sets the modification time of a file to the nanosecond. `utimes` of Node.js keeps only microseconds. */
import type { FileHandle } from 'node:fs/promises';
import { callOnThreadPool, nativeLibrary } from './ffi.ts';

/** UTIME_OMIT, which leaves the access time unchanged. */
const omit = (1n << 30n) - 2n;

const futimens = nativeLibrary('libc.so.6', (library) => library.func('int futimens(int file, void *times)'));

export async function setModifiedTime(
  file: FileHandle,
  { seconds, nanoseconds }: { readonly seconds: number; readonly nanoseconds: number },
): Promise<void> {
  const times = BigInt64Array.of(0n, omit, BigInt(seconds), BigInt(nanoseconds));
  if ((await callOnThreadPool(await futimens(), file.fd, times)) !== 0)
    throw new Error('the modification time of a file cannot be set');
}
