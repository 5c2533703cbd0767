/**
 * Keeps the small blocks that a scan of a file system has read. 7-Zip reads all directories again before it extracts
 * one file, and each of them could cost a whole chunk of the backup.
 */
import type { ServedDisk } from '../../../storage/images/nbd/server.ts';

/** Longer reads are sequential, so that they use most of their chunks. */
const maxBlockBytes = 64 * 1024;
const maxKeptBytes = 64 * 1024 ** 2;
const blockOverheadBytes = 200;

export class MetadataBlocks {
  /** Estimated memory use. */
  bytes = 1;
  private readonly blocks = new Map<string, Buffer>();

  /** Returns a view of `disk` that reads the kept blocks from memory. With `records`, it also keeps new ones. */
  over(disk: ServedDisk, { records = false } = {}): ServedDisk {
    return {
      size: disk.size,
      extents: (offset, length) => disk.extents(offset, length),
      read: async (offset, length) => {
        const key = `${offset} ${length}`;
        const known = this.blocks.get(key);
        if (known) return known;
        const data = await disk.read(offset, length);
        if (records && length <= maxBlockBytes && this.bytes < maxKeptBytes) {
          this.blocks.set(key, data);
          this.bytes += length + blockOverheadBytes;
        }
        return data;
      },
    };
  }
}
