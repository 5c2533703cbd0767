/** Reads a log file from its end. */
import { open } from 'node:fs/promises';
import { errorCode } from '../../host/files.ts';

export interface FileLine {
  readonly text: string;
  /** Byte offsets of the line's first character and of the next line. */
  readonly start: number;
  readonly end: number;
}

const chunkBytes = 128 * 1024;

/**
 * Yields batches of the complete lines before the byte offset `before`, newest first. A missing file counts
 * as empty, and a line that is longer than a chunk is skipped.
 */
export async function* linesBefore(path: string, before = Infinity): AsyncGenerator<FileLine[]> {
  const file = await open(path, 'r').catch((error: unknown) => {
    if (errorCode(error) !== 'ENOENT') throw error;
  });
  if (!file) return;
  try {
    const buffer = Buffer.allocUnsafe(chunkBytes);
    for (let to = Math.min(before, (await file.stat()).size); to > 0;) {
      const from = Math.max(0, to - chunkBytes);
      const bytes = buffer.subarray(0, (await file.read(buffer, 0, to - from, from)).bytesRead);
      const lines: FileLine[] = [];
      let end = bytes.lastIndexOf(10) + 1;
      while (end > 0) {
        const start = end < 2 ? 0 : bytes.lastIndexOf(10, end - 2) + 1;
        if (start === 0 && from > 0) break;
        lines.push({ text: bytes.toString('utf8', start, end - 1), start: from + start, end: from + end });
        end = start;
      }
      to = from + end < to ? from + end : from;
      yield lines;
    }
  } finally {
    await file.close();
  }
}
