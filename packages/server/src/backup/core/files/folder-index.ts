/** Records the directories of a file system in a disk image. It takes about 70 bytes of memory per file. */
import { parentOf } from '../../../util/file-name.ts';
import { GrowingBuffer } from '../../../util/growing-buffer.ts';
import type { FoundFile } from './found-file.ts';
import { filesUnreadable, noSuchFile } from './image-program.ts';

/** Bounds the memory that a backup can take. It is enough for more than ten million files. */
const maxIndexBytes = 1024 ** 3;
const folderOverheadBytes = 400;

export class FolderIndex {
  /** Estimated memory use. */
  bytes = 0;
  /** The entries of each directory in JSON, each preceded by a comma. */
  private readonly folders = new Map([['', new GrowingBuffer()]]);

  add(path: string, file: Omit<FoundFile, 'name'>): void {
    const name = path.slice(path.lastIndexOf('/') + 1);
    if (name === '') return;
    const row = Buffer.from(`,${JSON.stringify({ ...file, name })}`);
    this.rowsOf(parentOf(path)).append(row);
    if (file.type === 'folder') this.rowsOf(path);
    this.bytes += row.length;
    if (this.bytes > maxIndexBytes) throw filesUnreadable('the file system has too many files');
  }

  /** Throws 'not-found' if the directory does not exist. */
  list(folder: string): FoundFile[] {
    const rows = this.folders.get(folder);
    if (!rows) throw noSuchFile(folder);
    return JSON.parse(`[${rows.bytes.toString('utf8', 1)}]`) as FoundFile[];
  }

  private rowsOf(folder: string): GrowingBuffer {
    const known = this.folders.get(folder);
    if (known) return known;
    const rows = new GrowingBuffer();
    // A substring would keep the whole piece of the listing in memory.
    this.folders.set(structuredClone(folder), rows);
    this.bytes += folderOverheadBytes + folder.length;
    return rows;
  }
}
