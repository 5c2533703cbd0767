/**
 * Starts writeback of dirty pages early with sync_file_range(2), so that the disk does not sit idle until the
 * final sync.
 */
import { type FileHandle, open } from 'node:fs/promises';
import { setTimeout } from 'node:timers/promises';
import { callOnThreadPool, nativeLibrary } from './ffi.ts';

/** SYNC_FILE_RANGE_WRITE */
const syncFileRangeWrite = 2;

const syncRange = nativeLibrary('libc.so.6', (library) =>
  library.func('int sync_file_range(int file, int64_t offset, int64_t length, uint flags)'),
);

/**
 * Starts writeback of a file range without waiting for it. The caller must still sync the file, which is
 * where errors are reported. A `length` of 0 means up to the end of the file.
 */
export async function beginWriteBack(file: FileHandle, offset = 0, length = 0): Promise<void> {
  await callOnThreadPool(await syncRange(), file.fd, offset, length, syncFileRangeWrite);
}

const syncfs = nativeLibrary('libc.so.6', (library) => library.func('int syncfs(int file)'));

/** Like `sync --file-system`, for repeated calls. Starting a program blocks the main thread of a large process for too long. */
export async function syncFileSystem(folder: string): Promise<void> {
  const file = await open(folder, 'r');
  try {
    if ((await callOnThreadPool(await syncfs(), file.fd)) !== 0) throw new Error(`cannot sync '${folder}'`);
  } finally {
    await file.close();
  }
}

const writeBackIntervalMs = 50;

/**
 * Keeps starting writeback while `work` has another program write to the file. The caller must still sync it. That sync
 * reports any write error, because sync_file_range consumes errors only if it is told to wait.
 */
export function withWriteBack<T>(file: FileHandle, work: () => Promise<T>): Promise<T> {
  return withRepeatedFlush(() => beginWriteBack(file).catch(() => {}), writeBackIntervalMs, work);
}

/**
 * Calls `flush` with pauses of `pauseMs` while `work` runs, and waits for the last call. If a call fails, the result rejects
 * even though `work` has succeeded, because the kernel reports a write error only once.
 */
export async function withRepeatedFlush<T>(
  flush: () => Promise<void>,
  pauseMs: number,
  work: () => Promise<T>,
): Promise<T> {
  const done = new AbortController();
  const repeat = async () => {
    while (await setTimeout(pauseMs, true, { signal: done.signal }).catch(() => false)) await flush();
  };
  const flushed = repeat();
  const stopped = flushed.catch(() => {});
  let result: T;
  try {
    result = await work();
  } finally {
    done.abort();
    // The caller may close or unmount the target next.
    await stopped;
  }
  await flushed;
  return result;
}
