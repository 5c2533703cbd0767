/** Writing early what files have in the page cache, so that the disk is not idle until somebody waits for it; sync_file_range(2). */
import type { FileHandle } from 'node:fs/promises';
import { nativeLibrary, onThread } from './ffi.ts';

/** SYNC_FILE_RANGE_WRITE */
const startsWriting = 2;

const syncRange = nativeLibrary('libc.so.6', (library) =>
  library.func('int sync_file_range(int file, int64_t offset, int64_t length, uint flags)'),
);

/**
 * The disk begins to write this part of the file, which is no promise that it ends: errors come with the sync that has to follow.
 * `length`: 0 for all that is behind `offset`.
 */
export async function beginWriteBack(file: FileHandle, offset = 0, length = 0): Promise<void> {
  await onThread(await syncRange(), file.fd, offset, length, startsWriting);
}
