/** Presents one or more concatenated ranges of a disk as a separate disk. */
import type { Extent } from '../../../storage/images/nbd/client.ts';
import type { ServedDisk } from '../../../storage/images/nbd/server.ts';

/** A byte range of the underlying disk. */
export interface Slice {
  readonly offset: number;
  readonly length: number;
}

export class SlicedDisk implements ServedDisk {
  readonly size: number;

  constructor(
    private readonly disk: ServedDisk,
    private readonly slices: readonly Slice[],
  ) {
    this.size = slices.reduce((sum, { length }) => sum + length, 0);
  }

  async read(offset: number, length: number): Promise<Buffer> {
    const parts = [...this.parts(offset, length)].map((part) => this.disk.read(part.offset, part.length));
    return Buffer.concat(await Promise.all(parts));
  }

  extents(offset: number, length: number): readonly Extent[] {
    return [...this.parts(offset, length)].flatMap((part) => this.disk.extents(part.offset, part.length));
  }

  private *parts(offset: number, length: number): Generator<Slice> {
    let [begin, left] = [offset, length];
    for (const slice of this.slices) {
      if (begin < slice.length && left > 0) {
        const part = Math.min(left, slice.length - begin);
        yield { offset: slice.offset + begin, length: part };
        left -= part;
        begin = 0;
      } else begin -= Math.min(begin, slice.length);
    }
  }
}
