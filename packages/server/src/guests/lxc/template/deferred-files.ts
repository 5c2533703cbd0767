/**
 * Writes the data of large files after tar has created them as one hole, with their final size and metadata. tar needs the
 * holes of a file before its data, which would mean reading the backup twice, and it writes a sparse file in steps of 512 bytes.
 */
import type { FileHandle } from 'node:fs/promises';
import { isNoSpace, writeAllAt } from '../../../host/files.ts';
import { setModifiedTime } from '../../../host/native/modified-time.ts';
import { type MustWait, spaceWaiter } from '../../../host/process/pause-when-full.ts';
import type { IdRange } from '../../../host/process/user-namespace.ts';
import type { FileEntry } from '../../../util/tar-stream/file-entry.ts';
import { ContainerTree } from '../setup/tree.ts';
import { backupTooLarge, repeatedName } from './unpack-errors.ts';

export interface DeferredFile {
  readonly entry: Pick<FileEntry, 'path' | 'size' | 'time'>;
  /** Passes each range with data to `write`, concurrently and in any order. Settles only after all calls have. */
  read(write: (offset: number, data: Buffer) => Promise<void>): Promise<void>;
}

/** See `UnpackOptions`. */
interface FillOptions {
  readonly root: string;
  readonly ids: readonly IdRange[];
  readonly signal?: AbortSignal;
  readonly pace?: ((bytes: number) => Promise<void>) | undefined;
  readonly mustWait?: MustWait;
}

/** Call this only after tar has exited. `name` is that of the backup. */
export async function fillDeferredFiles(
  name: string,
  files: readonly DeferredFile[],
  { root, ids, signal = new AbortController().signal, pace, mustWait }: FillOptions,
): Promise<void> {
  const tree = new ContainerTree(root, ids);
  const waitForSpace = mustWait && spaceWaiter(mustWait, signal);
  const write = async (file: FileHandle, offset: number, data: Buffer) => {
    await pace?.(data.length);
    await waitForSpace?.();
    signal.throwIfAborted();
    await writeAllAt(file, offset, data).catch((error: unknown) => {
      throw isNoSpace(error) ? backupTooLarge(name) : error;
    });
  };
  for (const { entry, read } of files) {
    signal.throwIfAborted();
    const file = await tree.openForWriting(entry.path);
    try {
      // `deferLargeFiles` refuses repeated names, but the tree is untrusted and must be checked too.
      if (!file || (await file.stat()).size !== entry.size) throw repeatedName(name, entry.path);
      await read((offset, data) => write(file, offset, data));
      await setModifiedTime(file, entry.time);
    } finally {
      await file?.close();
    }
  }
}
