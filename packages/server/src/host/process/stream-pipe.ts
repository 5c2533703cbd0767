/** Gives a program a stream of this process as an open file. */
import { closeSync, constants, openSync, rmSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { run } from './exec.ts';

/**
 * `path`: one at which nothing is yet; the pipe has it for a moment only. `work` gets the open file and ends when the program
 * does; an error of the stream is the result then.
 */
export async function withStreamPipe<T>(
  path: string,
  content: AsyncIterable<Buffer>,
  work: (file: number) => Promise<T>,
): Promise<T> {
  await run('mkfifo', ['-m', '600', path]);
  // Opened for both, it waits for nobody.
  const both = openSync(path, constants.O_RDWR);
  const from = openSync(path, constants.O_RDONLY);
  const to = await open(path, 'w');
  rmSync(path);
  closeSync(both);
  let problem: unknown;
  const fed = (async () => {
    try {
      for await (const bytes of content)
        for (let offset = 0; offset < bytes.length; ) offset += (await to.write(bytes, offset)).bytesWritten;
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
    // A program need not read what is behind the end of its archive.
    if (problem !== undefined && !isClosedPipe(problem)) throw problem;
    return result;
  } catch (error) {
    if (isOpen) closeSync(from);
    await fed;
    throw problem !== undefined && !isClosedPipe(problem) ? problem : error;
  }
}

const isClosedPipe = (error: unknown): boolean => (error as NodeJS.ErrnoException).code === 'EPIPE';
