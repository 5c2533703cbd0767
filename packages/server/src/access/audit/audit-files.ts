/**
 * Lists the audit log files and reads their records from newest to oldest. The files are named
 * `audit-<first seq>.jsonl` and are stored in a dedicated directory.
 */
import { open, readdir } from 'node:fs/promises';
import { join } from 'node:path';

/** Number of bytes to read at a time. */
const chunkBytes = 64 * 1024;

export const fileName = (first: number): string => `audit-${String(first).padStart(12, '0')}.jsonl`;

/** Returns the sequence number of a file's first record. */
export const firstRecord = (path: string): number => Number(/audit-(\d{12})\.jsonl$/.exec(path)?.[1] ?? 0);

/** Returns the paths of the log files, oldest first. */
export async function auditFiles(folder: string): Promise<string[]> {
  const names = await readdir(folder).catch(() => []);
  return names
    .filter((name) => /^audit-\d{12}\.jsonl$/.test(name))
    .sort()
    .map((name) => join(folder, name));
}

/** Yields the lines of a file in reverse order, without newlines. An incomplete last line is skipped. */
export async function* linesBackwards(path: string): AsyncGenerator<string> {
  const file = await open(path, 'r');
  try {
    let at = (await file.stat()).size;
    let rest = Buffer.alloc(0);
    let isTail = true;
    while (at > 0) {
      const size = Math.min(chunkBytes, at);
      at -= size;
      const { buffer } = await file.read(Buffer.alloc(size), 0, size, at);
      const bytes = Buffer.concat([buffer, rest]);
      const first = at === 0 ? -1 : bytes.indexOf(10);
      if (at > 0 && first < 0) {
        rest = bytes;
        continue;
      }
      const lines = bytes
        .subarray(first + 1)
        .toString('utf8')
        .split('\n');
      const last = lines.pop() ?? '';
      // Only the chunk at the end of the file, which is read first, can end in an incomplete line.
      if (!isTail && last !== '') lines.push(last);
      isTail = false;
      yield* lines.reverse();
      rest = Buffer.from(bytes.subarray(0, Math.max(first, 0)));
    }
  } finally {
    await file.close();
  }
}
