/** A file that only the daemon writes. Its content is kept in memory, so that alerts survive a failed system disk. */
import { dirname } from 'node:path';
import { ensureDir, readTextIfPresent, writeFileAtomic } from '../host/files.ts';

export class MemoryBackedFile {
  private text: string | undefined;
  private isSaved = true;

  constructor(private readonly path: string) {}

  /** Returns `{}` if there is no file. Throws only if the file has never been readable. */
  read(): string {
    try {
      if (this.isSaved) this.text = readTextIfPresent(this.path) ?? '{}';
    } catch (error) {
      if (this.text === undefined) throw error;
    }
    return this.text ?? '{}';
  }

  /** Never rejects. The next call repeats a failed write, and the checks of the data folder report the cause. */
  async write(text: string): Promise<void> {
    if (text === this.text && this.isSaved) return;
    this.text = text;
    this.isSaved = false;
    this.isSaved = await ensureDir(dirname(this.path), { mode: 0o700 })
      .then(() => writeFileAtomic(this.path, text, { mode: 0o600 }))
      .then(
        () => true,
        () => false,
      );
  }
}
