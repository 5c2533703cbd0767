/** Drops cached pages with posix_fadvise(2), which Node.js does not expose. */
import type { FileHandle } from 'node:fs/promises';
import { callOnThreadPool, nativeLibrary } from './ffi.ts';

/** POSIX_FADV_DONTNEED */
const adviceDontNeed = 4;

const advise = nativeLibrary('libc.so.6', (library) =>
  library.func('int posix_fadvise(int file, int64_t offset, int64_t length, int advice)'),
);

/** Drops the clean pages of a file or block device, so that the next reads come from the disk. */
export async function dropPageCache(file: FileHandle): Promise<void> {
  const errno = await callOnThreadPool(await advise(), file.fd, 0, 0, adviceDontNeed);
  if (errno !== 0) throw new Error(`posix_fadvise failed with errno ${String(errno)}`);
}
