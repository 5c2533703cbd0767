/** Saves standard input to a temporary file, because a restore reads its archive more than once. */
import { promises as files } from 'node:fs';
import type { FileHandle } from 'node:fs/promises';
import { join } from 'node:path';
import { LocalError } from './errors.ts';
import type { System } from './system.ts';

/** Space that stays free, because guests are paused if the same file system holds their disks and fills up. */
const reservedBytes = 512 * 1024 ** 2;
const spaceCheckIntervalBytes = 64 * 1024 ** 2;

/** Passes the path of the file to `work`, and removes the file afterwards. `name` decides the type of the archive. */
export async function withSavedInput<T>(
  system: Pick<System, 'env' | 'onInterrupt'>,
  input: NodeJS.ReadableStream & { destroy(error: Error): unknown },
  name: 'stdin.vma' | 'stdin.tar',
  work: (path: string) => Promise<T>,
): Promise<T> {
  // Unlike /tmp, /var/tmp is not in memory.
  const folder = await files.mkdtemp(join(system.env.TMPDIR || '/var/tmp', 'restore-'));
  const path = join(folder, name);
  const release = system.onInterrupt(() => input.destroy(new LocalError('interrupted')));
  try {
    const file = await files.open(path, 'wx+', 0o600);
    try {
      await copy(input, file, folder);
      await assertComplete(file);
    } finally {
      release();
      await file.close();
    }
    return await work(path);
  } finally {
    await files.rm(folder, { recursive: true, force: true });
  }
}

async function copy(input: NodeJS.ReadableStream, file: FileHandle, folder: string): Promise<void> {
  let unchecked = 0;
  for await (const bytes of input) {
    await file.writeFile(bytes);
    unchecked += bytes.length;
    if (unchecked < spaceCheckIntervalBytes) continue;
    unchecked = 0;
    const { bavail, bsize } = await files.statfs(folder);
    if (bavail * bsize < reservedBytes)
      throw new LocalError(
        `the backup does not fit in ${folder}. Set TMPDIR to a folder with more free space`,
      );
  }
}

/**
 * Throws if the sender stopped early. tar accepts an archive that ends between two files, so the end marker of two
 * empty blocks is checked here. The restore itself detects a truncated VMA or compressed stream.
 */
async function assertComplete(file: FileHandle): Promise<void> {
  const { size } = await file.stat();
  if (size === 0) throw new LocalError('standard input is empty, so there is no backup to restore');
  const read = async (position: number, length: number) =>
    (await file.read(Buffer.alloc(length), 0, length, position)).buffer;
  if ((await read(257, 5)).toString('latin1') !== 'ustar') return;
  if (size % 512 !== 0 || (await read(Math.max(0, size - 1024), 1024)).some(Boolean))
    throw new LocalError('the backup on standard input is incomplete. Check the command that sends it');
}
