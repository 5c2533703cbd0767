/** Feeds a stream to a program through a FIFO file descriptor. */
import { closeSync, constants, openSync, rmSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { run } from './exec.ts';

/**
 * Creates a temporary FIFO at `path`, which must not exist, and calls `work` with its read end. `work` must
 * settle when the program exits. An error from `content` takes precedence over the outcome of `work`.
 */
export async function withStreamPipe<T>(
  path: string,
  content: AsyncIterable<Buffer>,
  work: (file: number) => Promise<T>,
): Promise<T> {
  await run('mkfifo', ['-m', '600', path]);
  // Open the FIFO read-write first. That does not block, and it keeps the read-only and write-only opens
  // below from blocking.
  const both = openSync(path, constants.O_RDWR);
  const from = openSync(path, constants.O_RDONLY);
  const to = await open(path, 'w');
  rmSync(path);
  closeSync(both);
  let problem: unknown;
  const fed = (async () => {
    try {
      await writeContent(to, content);
    } catch (error) {
      problem = error;
    } finally {
      await to.close();
    }
  })();
  let isOpen = true;
  try {
    const result = await work(from);
    closeSync(from);
    isOpen = false;
    await fed;
    // Ignore EPIPE, because a program may stop reading at the end of its archive.
    if (problem !== undefined && !isClosedPipe(problem)) throw problem;
    return result;
  } catch (error) {
    if (isOpen) closeSync(from);
    await fed;
    throw problem !== undefined && !isClosedPipe(problem) ? problem : error;
  }
}

/** Produces the next piece while the program reads the previous one. `content` must not reuse its buffers. */
async function writeContent(pipe: FileHandle, content: AsyncIterable<Buffer>): Promise<void> {
  const write = async (bytes: Buffer) => {
    for (let offset = 0; offset < bytes.length;) offset += (await pipe.write(bytes, offset)).bytesWritten;
  };
  let written = Promise.resolve();
  try {
    for await (const bytes of content) {
      await written;
      written = write(bytes);
      // The error is handled when the write is awaited.
      written.catch(() => {});
    }
  } catch (error) {
    await written.catch(() => {});
    throw error;
  }
  await written;
}

const isClosedPipe = (error: unknown): boolean => (error as NodeJS.ErrnoException).code === 'EPIPE';
