/**
 * Finds the holes of a file, which pxar stores as zeros. tar needs them before the data, so a file is either held in
 * memory or read twice. A full restore avoids the latter with large-files.ts.
 */
import { splitAtZeros } from '../../../storage/copy/blocks/compare.ts';
import type { StoredStream } from '../../../storage/datastore/stored-stream.ts';
import type { DataRange } from '../../../util/tar-stream/file-entry.ts';

export const holeBlockBytes = 4096;
export const maxHeldBytes = 64 * 1024 ** 2;

export interface FileLayout {
  readonly ranges: readonly DataRange[];
  /** The whole file, if it is in memory. */
  readonly content?: Buffer;
}

export async function findHoles({ stream, offset, length: size }: Payload): Promise<FileLayout> {
  const ranges: { offset: number; length: number }[] = [];
  const scan = (position: number, data: Buffer) => {
    for (const block of splitAtZeros(position, data, holeBlockBytes)) {
      if (!block.data) continue;
      const start = Math.floor(block.offset / holeBlockBytes) * holeBlockBytes;
      const end = Math.min(size, Math.ceil((block.offset + block.length) / holeBlockBytes) * holeBlockBytes);
      const last = ranges.at(-1);
      if (last && last.offset + last.length >= start) last.length = end - last.offset;
      else ranges.push({ offset: start, length: end - start });
    }
  };
  if (size <= maxHeldBytes) {
    const content = stream.readIfLoaded(offset, size) ?? (await stream.read(offset, size));
    scan(0, content);
    return { ranges, content };
  }
  for (const range of stream.ranges(offset, size)) {
    let position = range.offset;
    for await (const piece of stream.pieces(offset + position, range.length)) {
      scan(position, piece);
      position += piece.length;
    }
  }
  return { ranges };
}

export interface Payload {
  readonly stream: StoredStream;
  readonly offset: number;
  readonly length: number;
}
