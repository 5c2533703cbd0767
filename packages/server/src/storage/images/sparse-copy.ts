/** Copies image files within a folder, as a reflink if the file system has them and otherwise without their holes. */
import { constants } from 'node:fs';
import { copyFile, type FileHandle, open, rm, stat, statfs, writeFile } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { every } from '../../host/every.ts';
import { run } from '../../host/process/exec.ts';
import { reserveOf } from '../core/free-space-reserve.ts';
import { stagingPath } from '../sources/uploads/staging.ts';

/** Tries a reflink, because support depends on the options of the file system and, on a share, on the server. */
export async function supportsReflinks(folder: string): Promise<boolean> {
  const files: FileHandle[] = [];
  const newFile = async () => {
    const file = await openUnnamed(folder);
    files.push(file);
    return `/proc/self/fd/${file.fd}`;
  };
  try {
    const source = await newFile();
    await writeFile(source, Buffer.alloc(4096, 1), { flush: true });
    await copyFile(source, await newFile(), constants.COPYFILE_FICLONE_FORCE);
    return true;
  } catch {
    return false;
  } finally {
    await Promise.allSettled(files.map((file) => file.close()));
  }
}

/** O_TMPFILE of open(2), which Node.js does not define. */
const unnamedFileFlags = 0o20000000 | constants.O_DIRECTORY | constants.O_RDWR;

/** Creates a file that disappears when it is closed, even if the process is killed. */
async function openUnnamed(folder: string): Promise<FileHandle> {
  try {
    return await open(folder, unnamedFileFlags, 0o600);
  } catch {
    // Network file systems lack that flag.
    const path = stagingPath(folder);
    return open(path, 'wx+', 0o600).finally(() => rm(path, { force: true }));
  }
}

export interface SparseCopyOptions {
  readonly signal?: AbortSignal;
  /** Stops the copy before it fills the file system, which would break every sparse image on it. */
  readonly keepsReserve?: boolean;
  readonly onProgress?: (fraction: number) => void;
}

const watchIntervalMs = 100;

/** Replaces the content of `target`, which only its owner can read. Does not sync it. */
export async function copySparse(
  source: string,
  target: string,
  { signal, keepsReserve, onProgress }: SparseCopyOptions = {},
): Promise<void> {
  await writeFile(target, '', { mode: 0o600 });
  const { blocks } = await stat(source);
  const full = new AbortController();
  const watch = every('the watch of an image copy', watchIntervalMs, async () => {
    const [copy, space] = await Promise.all([stat(target), statfs(dirname(target))]).catch(() => []);
    if (!copy || !space) return;
    onProgress?.(Math.min(1, copy.blocks / (blocks || 1)));
    const isFilling = copy.blocks < blocks && space.bavail * space.bsize < reserveOf(space) / 2;
    if (keepsReserve && isFilling) full.abort();
  });
  try {
    await copyData(source, target, signal ? AbortSignal.any([signal, full.signal]) : full.signal);
  } catch (cause) {
    signal?.throwIfAborted();
    if (!full.signal.aborted && !/No space left|quota exceeded/.test(messageOf(cause))) throw cause;
    throw new RyokanError(
      'no-space',
      msg`[storage.copyFillsStorage] the copy of '${basename(source)}' was stopped, because the storage is almost full. Free some space, and try again`,
      { cause },
    );
  } finally {
    await watch.stop();
  }
}

async function copyData(source: string, target: string, signal: AbortSignal): Promise<void> {
  try {
    await run('cp', ['--reflink=auto', '--sparse=always', '--', source, target], { signal });
  } catch (error) {
    // The kernel's SMB client can fail to find the holes of a file that has several. dd finds them by reading.
    if (!messageOf(error).includes('cannot lseek')) throw error;
    await run('dd', [`if=${source}`, `of=${target}`, 'bs=64K', 'conv=sparse', 'status=none'], { signal });
  }
}
