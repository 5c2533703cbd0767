/**
 * The chunks of a series of indexes, such as all backups of one disk. Consecutive indexes share most of their chunks,
 * so a series stores runs: a chunk with the first and the last of the consecutive indexes that list it. Its size
 * depends on the number of different chunks, and hardly on the number of backups.
 */
import { endianness } from 'node:os';
import { digestSize, sha256 } from '../../index-file.ts';

/** What identifies the content of an index that was downloaded. */
export interface CachedIndex {
  readonly key: string;
  readonly size: number;
  readonly modifiedMs?: number | undefined;
  /** MD5 of the downloaded bytes, in hex. */
  readonly md5: string;
  /** The start of the header in hex, up to the end of the SHA-256 checksum of the chunk list. */
  readonly header: string;
}

/** A chunk is known by the start of its digest, as in `DigestSet`. A collision only keeps an unused chunk. */
export const prefixBytes = 6;

const format = Buffer.from(`Ryokan index series 1 ${endianness()}\n`);
const bytesPerRun = 12;
/** These limits bound the memory of a series. 4 million runs are 16 TiB of different chunks. */
const maxRuns = 4 * 1024 ** 2;
const maxIndexes = 10_000;
export const maxEncodedBytes = 64 * 1024 ** 2;

/** Runs, sorted by prefix and then by position. */
class Runs {
  readonly prefixes: Float64Array;
  readonly firsts: Uint16Array;
  readonly lasts: Uint16Array;
  count = 0;

  constructor(capacity: number) {
    this.prefixes = new Float64Array(capacity);
    this.firsts = new Uint16Array(capacity);
    this.lasts = new Uint16Array(capacity);
  }

  /** Adds a run at the end, or extends the last one if the two touch. */
  push(prefix: number, first: number, last: number): void {
    const end = this.count - 1;
    if (end < 0 || this.prefixes[end] !== prefix || (this.lasts[end] as number) + 1 < first) {
      this.prefixes[this.count] = prefix;
      this.firsts[this.count++] = first;
    }
    this.lasts[this.count - 1] = last;
  }

  /** Returns views of the memory of the first `count` runs. */
  columns(): Buffer[] {
    return [this.prefixes, this.firsts, this.lasts].map((column) =>
      Buffer.from(column.buffer, 0, this.count * column.BYTES_PER_ELEMENT),
    );
  }
}

/** Immutable. `filter` returns the same object if it changes nothing. */
export class IndexSeries {
  static readonly empty = new IndexSeries([], new Runs(0));

  private constructor(
    readonly indexes: readonly CachedIndex[],
    private readonly runs: Runs,
  ) {}

  /** The chunks of all indexes. A prefix can occur more than once. */
  get prefixes(): Float64Array {
    return this.runs.prefixes.subarray(0, this.runs.count);
  }

  /** Returns the series without the other indexes, and without the chunks that only those list. */
  filter(isKept: (index: CachedIndex) => boolean): IndexSeries {
    const kept: CachedIndex[] = [];
    const keptBefore = [0];
    for (const index of this.indexes) {
      if (isKept(index)) kept.push(index);
      keptBefore.push(kept.length);
    }
    if (kept.length === this.indexes.length) return this;
    const { prefixes, firsts, lasts, count } = this.runs;
    const runs = new Runs(count);
    for (let run = 0; run < count; run++) {
      const first = keptBefore[firsts[run] as number] as number;
      const end = keptBefore[(lasts[run] as number) + 1] as number;
      if (first < end) runs.push(prefixes[run] as number, first, end - 1);
    }
    return new IndexSeries(kept, runs);
  }

  /** Returns the series with one more index, or undefined if it would become too large. Sorts `added` in place. */
  append(index: CachedIndex, added: Float64Array): IndexSeries | undefined {
    const position = this.indexes.length;
    if (position >= maxIndexes || added.length > maxRuns) return undefined;
    const { prefixes, firsts, lasts, count } = this.runs;
    const runs = new Runs(count + added.length);
    let run = 0;
    const copyUpTo = (prefix: number) => {
      for (; run < count && (prefixes[run] as number) <= prefix; run++)
        runs.push(prefixes[run] as number, firsts[run] as number, lasts[run] as number);
    };
    for (const prefix of added.sort()) {
      copyUpTo(prefix);
      runs.push(prefix, position, position);
    }
    copyUpTo(Number.POSITIVE_INFINITY);
    return runs.count > maxRuns ? undefined : new IndexSeries([...this.indexes, index], runs);
  }

  /** The file has the format line, a line of JSON, the columns of the runs, and a SHA-256 checksum of all that. */
  encode(): Buffer {
    const indexes = Buffer.from(`${JSON.stringify(this.indexes)}\n`);
    const file = Buffer.concat([format, indexes, ...this.runs.columns(), Buffer.alloc(digestSize)]);
    sha256(file.subarray(0, -digestSize)).copy(file, file.length - digestSize);
    return file;
  }

  /** Returns the empty series if the file is damaged or has another format. */
  static decode(file: Buffer): IndexSeries {
    const content = file.subarray(0, -digestSize);
    const isIntact = sha256(content).equals(file.subarray(-digestSize));
    if (!isIntact || !content.subarray(0, format.length).equals(format)) return IndexSeries.empty;
    let offset = content.indexOf('\n', format.length) + 1;
    const indexes = JSON.parse(content.toString('utf8', format.length, offset)) as CachedIndex[];
    const runs = new Runs((content.length - offset) / bytesPerRun);
    runs.count = runs.prefixes.length;
    for (const column of runs.columns()) offset += content.copy(column, 0, offset);
    return new IndexSeries(indexes, runs);
  }
}
