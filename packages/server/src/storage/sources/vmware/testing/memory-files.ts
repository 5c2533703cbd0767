/** VM files in memory, and seeded damage to them. */
import { missingFile, type VmFiles } from '../files.ts';

export const memoryFiles = (contents: Readonly<Record<string, Buffer | string>>): VmFiles => ({
  datastore: (id) => id,
  async open(path) {
    const content = Object.hasOwn(contents, path) ? contents[path] : undefined;
    if (content === undefined) throw missingFile(path);
    const bytes = typeof content === 'string' ? Buffer.from(content) : content;
    return {
      path,
      size: bytes.length,
      modified: '',
      async *stream(offset, length) {
        yield bytes.subarray(offset, offset + length);
      },
    };
  },
});

/** Overwrites a few bytes, mostly near the start where the headers are, and sometimes truncates the file. */
export function damaged(original: Buffer | string, random: () => number): Buffer {
  const bytes = Buffer.from(original);
  for (let count = 0; count < 3; count++)
    bytes[Math.floor(random() ** (count * 4 + 1) * bytes.length)] = Math.floor(random() * 256);
  return random() < 0.1 ? bytes.subarray(0, Math.floor(random() * bytes.length)) : bytes;
}
