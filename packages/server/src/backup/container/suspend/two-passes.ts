/**
 * Archives a container that is suspended only briefly. tar reads all files while the container runs, and those that
 * have changed again while it is suspended. Merging the two streams gives the archive of the suspended container.
 */
import { ByteReader } from '../../../util/byte-reader.ts';
import { nameToLatin1 } from '../../../util/file-name.ts';
import { tarEnd } from '../../../util/tar.ts';
import { type LocatedMember, readTar } from '../../../util/tar-stream/tar-reader.ts';
import type { ArchiveOutput, ListedFiles } from '../archive-options.ts';
import { TarPipe } from '../tar-pipe.ts';
import { findChanges } from './changed-files.ts';
import type { LiveTree, Survey } from './survey-tree.ts';

/** Consecutive members of one of the two streams. */
interface Run {
  readonly pass: 'first' | 'second';
  readonly start: number;
  end: number;
}

export class TwoPasses {
  /** The range of each file of the survey in the first stream. The end is 0 if the stream lacks the file. */
  private readonly starts: Float64Array;
  private readonly ends: Float64Array;
  private readonly linkTargets = new Map<number, number>();
  private readonly runs: Run[] = [];

  constructor(
    private readonly tree: LiveTree,
    private readonly survey: Survey,
    private readonly runTar: (output: ArchiveOutput, listed: ListedFiles) => Promise<void>,
  ) {
    this.starts = new Float64Array(survey.files.count);
    this.ends = new Float64Array(survey.files.count);
  }

  get mergedBytes(): number {
    return this.runs.reduce((sum, { start, end }) => sum + end - start, tarEnd.length);
  }

  /** The first pass. `onData` is called with the length of each piece, and can slow the pass down. */
  async readRunning(output: ArchiveOutput, onData: (bytes: number) => Promise<void>): Promise<void> {
    const { files } = this.survey;
    let isReliable = true;
    const onUnreliable = () => {
      isReliable = false;
    };
    const index = async (bytes: ByteReader) => {
      let last = -1;
      try {
        for await (const { entry, start, end } of readTar(bytes, true)) {
          // The config comes before the root.
          if (last < 0 && entry.path !== '') continue;
          const path = nameToLatin1(entry.path);
          const file = files.matches(last + 1, path) ? last + 1 : files.indexOf(path);
          if (file <= last) return;
          [this.starts[file], this.ends[file], last] = [start, end, file];
          if (entry.type === 'hardlink') this.linkTargets.set(file, files.indexOf(nameToLatin1(entry.link)));
        }
      } catch {
        // A sparse file that shrinks can leave the stream malformed. The second pass reads the files from there on.
        this.ends[last] = 0;
      }
    };
    await this.archive(output, { names: files.names(), onUnreliable }, index, onData);
    if (!isReliable) this.ends.fill(0);
  }

  /** The second pass. The container must be suspended. See `findChanges` for `chosen`. */
  async readChanges(output: ArchiveOutput, chosen: ReadonlySet<string> | undefined): Promise<void> {
    const { survey, starts, ends } = this;
    const { kept, changed } = await findChanges(
      this.tree,
      survey,
      { has: (file) => Boolean(ends[file]), targetOf: (file) => this.linkTargets.get(file) },
      chosen,
    );
    let next = 0;
    const keepUpTo = (limit: number) => {
      for (; next < limit; next++)
        if (kept[next]) this.addRun('first', { start: starts[next] as number, end: ends[next] as number });
    };
    await this.archive(output, { names: changed.names() }, async (bytes) => {
      let isConfig = true;
      for await (const member of readTar(bytes)) {
        isConfig &&= member.entry.path !== '';
        if (!isConfig) keepUpTo(survey.files.rankOf(nameToLatin1(member.entry.path)));
        this.addRun('second', member);
      }
    });
    keepUpTo(survey.files.count);
  }

  /** Yields the archive, given the streams that the two passes have written. */
  async *merge(first: AsyncIterable<Buffer>, second: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    const streams = { first: new ByteReader(first), second: new ByteReader(second) };
    for (const { pass, start, end } of this.runs) {
      const bytes = streams[pass];
      await bytes.skip(start - bytes.position);
      yield* bytes.pieces(end - start);
      if (bytes.position !== end) throw new Error('the temporary archive is truncated');
    }
    yield tarEnd;
  }

  private addRun(pass: Run['pass'], { start, end }: Pick<LocatedMember, 'start' | 'end'>): void {
    const last = this.runs.at(-1);
    if (last?.pass === pass && last.end === start) last.end = end;
    else this.runs.push({ pass, start, end });
  }

  /** Runs tar, and passes its stream to both `output` and `index`. */
  private async archive(
    output: ArchiveOutput,
    listed: ListedFiles,
    index: (bytes: ByteReader) => Promise<void>,
    onData?: (bytes: number) => Promise<void>,
  ): Promise<void> {
    const pipe = new TarPipe(index);
    const write = async (bytes: Buffer) => {
      await onData?.(bytes.length);
      await pipe.write(bytes);
      await output.write(bytes);
    };
    try {
      await this.runTar(
        {
          get taken() {
            return pipe.taken;
          },
          write,
        },
        listed,
      );
      await pipe.finish();
    } finally {
      await pipe.close();
    }
  }
}
