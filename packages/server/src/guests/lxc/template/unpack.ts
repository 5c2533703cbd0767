/**
 * Unpacks a container template: an archive from anywhere, taken as hostile. `tar` and the unpacker do it in a sandbox
 * (root-sandbox.ts) that has nothing but the container's own tree; reasons in docs/decisions/0012-container-trees.md.
 */
import { chmod, chown, open, readdir, readFile, stat, statfs } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { ExecError } from '../../../host/process/exec.ts';
import { withLinePipe } from '../../../host/process/line-pipe.ts';
import type { MustWait } from '../../../host/process/pause-when-full.ts';
import { withStreamPipe } from '../../../host/process/stream-pipe.ts';
import { type IdRange, rootOwner } from '../../../host/process/user-namespace.ts';
import { readableSize } from '../../../storage/images/image-names.ts';
import { stagingPath } from '../../../storage/uploads/staging.ts';
import { type Compression, compressionOf, unpacker } from './compression.ts';
import { isOciArchive, unpackOciImage } from './oci-image.ts';
import type { ContainerProgram } from './oci-program.ts';
import { runInRoot } from './root-sandbox.ts';

export type { IdRange };

export interface UnpackOptions {
  /** Path of the archive. */
  readonly archive: string;
  /** The tar archive itself, unpacked, when it is no file; `archive` is its name then. */
  readonly content?: AsyncIterable<Buffer>;
  /** Resolves when so many bytes more may be read of it. */
  readonly pace?: ((bytes: number) => Promise<void>) | undefined;
  /** What tar cannot unpack is left out, and told. */
  readonly ignoresErrors?: boolean | undefined;
  /** The container's tree: a mounted folder with nothing in it. */
  readonly root: string;
  /** The container's ids; empty for a privileged one. */
  readonly ids: readonly IdRange[];
  readonly signal?: AbortSignal;
  /** Holds the programs back that fill the tree. */
  readonly mustWait?: MustWait;
  /** 0..1, by what has been read of the archive. */
  readonly onProgress?: (fraction: number) => void;
  readonly log: (line: AnyText) => void;
  /** Members that are left out. */
  readonly exclude?: readonly string[];
  /** Files, folders and links that the archive may have; default two million. */
  readonly maxEntries?: number;
  /** Root's own folder in which an OCI image is taken apart; default: that of the archive. */
  readonly scratch?: string;
  /** Told of a folder in there before it is made: what a killed task leaves (undo `storage.staged-file`). */
  readonly onScratch?: (path: string) => void;
}

export interface UnpackedTemplate {
  /** For an OCI image: the options of a container that runs its program. */
  readonly program?: ContainerProgram;
}

/** Far more than any operating system has, far less than what keeps a file system busy for hours. */
const mostEntries = 2_000_000;

/** Address space of each program (bytes): xz at its limit, and room for headers. */
const memory = 2 * 1024 ** 3;

/** tar reads in records of so many bytes: its own 10 KiB are as many calls of the kernel as all else that it does. */
const recordSize = 1024 ** 2;
/** Records between two checkpoints. */
const checkpoint = 64;

/** Milliseconds between two looks at the names of what tar has unpacked. */
const countEvery = 20;

const tarOptions = [
  ...[
    '--extract',
    '--file=-',
    '--preserve-permissions',
    '--numeric-owner',
    '--verbose',
    `--record-size=${recordSize}`,
    '--quoting-style=escape',
  ],
  // The devices of a container are LXC's; archives made of whole systems have some.
  ...['--anchored', '--exclude=./dev/*', '--exclude=dev/*'],
  ...['--acls', '--xattrs', '--xattrs-include=user.*', '--xattrs-include=security.capability'],
  ...['--warning=no-unknown-keyword', '--warning=no-timestamp', '--warning=no-xattr-write'],
  ...[`--checkpoint=${checkpoint}`, '--checkpoint-action=echo=checkpoint %u'],
];

/**
 * Fills `root` with what is in the archive: a tree, or an OCI image. Rejects with RyokanError: 'unsupported' for an
 * archive that is none, is damaged or holds what the container may not have; 'no-space'. What has been unpacked until
 * then stays in `root`.
 */
export async function unpackTemplate(options: UnpackOptions): Promise<UnpackedTemplate> {
  const { archive, root, ids, signal } = options;
  signal?.throwIfAborted();
  const name = basename(archive);
  await takeRoot(root, ids);
  const unpackStream = (content: AsyncIterable<Buffer>, compression?: Compression) =>
    withStreamPipe(
      stagingPath(options.scratch ?? dirname(archive)),
      options.pace ? paced(content, options.pace) : content,
      (file) => unpackTree(name, file, compression, options),
    );
  if (options.content) {
    await unpackStream(options.content);
    return {};
  }
  const file = await open(archive, 'r').catch((cause: unknown) => {
    throw new RyokanError(
      'failed',
      msg('lxc.templateUnreadable')`The template '${name}' cannot be opened: ${textOf(cause)}`,
      {
        cause,
      },
    );
  });
  try {
    if (!(await file.stat()).isFile()) throw unusable(name, 'it is not a regular file');
    const compression = await compressionOf(file);
    const unpack = () =>
      options.pace
        ? unpackStream(file.createReadStream({ start: 0, autoClose: false }), compression)
        : unpackTree(name, file.fd, compression, options);
    const program =
      compression === undefined && (await isOciArchive(archive, signal))
        ? await unpackImage(name, options)
        : await unpack();
    const entries = (await readdir(root)).filter((one) => one !== 'lost+found');
    if (entries.length === 0) throw unusable(name, 'there is nothing in it');
    options.onProgress?.(1);
    return program ? { program } : {};
  } finally {
    await file.close();
  }
}

async function* paced(
  content: AsyncIterable<Buffer>,
  pace: (bytes: number) => Promise<void>,
): AsyncGenerator<Buffer> {
  for await (const bytes of content) {
    await pace(bytes.length);
    yield bytes;
  }
}

/** The folder itself, of which an archive need not say anything. */
async function takeRoot(root: string, ids: readonly IdRange[]): Promise<void> {
  const owner = rootOwner(ids);
  if (owner === undefined)
    throw new RyokanError(
      'parameter',
      msg('lxc.rootNotMapped')`The ID map does not include root of the container.`,
    );
  await chown(root, owner.uid, owner.gid);
  await chmod(root, 0o755);
}

async function unpackImage(name: string, options: UnpackOptions): Promise<ContainerProgram> {
  const { archive, root, maxEntries = mostEntries, scratch = dirname(archive), onScratch, log } = options;
  const folder = stagingPath(scratch);
  onScratch?.(folder);
  const program = await unpackOciImage({
    ...options,
    name,
    folder,
    maxEntries,
    maxBytes: await freeBytes(root),
  });
  log(
    program.entrypoint
      ? msg('lxc.unpackedProgram')`extracted the OCI image '${name}', which runs: ${program.entrypoint}`
      : msg('lxc.unpackedImage')`extracted the OCI image '${name}'`,
  );
  for (const problem of program.problems) log(msg('lxc.imageProblem')`image '${name}': ${problem}`);
  return program;
}

async function unpackTree(
  name: string,
  file: number,
  compression: Compression | undefined,
  options: UnpackOptions,
): Promise<undefined> {
  const { root, ids, signal } = options;
  const limits = new Limits(options.maxEntries ?? mostEntries, await freeFiles(root), await freeBytes(root));
  const stopped = new AbortController();
  const see = (line: string, stream: 'stdout' | 'stderr') => {
    limits.see(line, stream);
    if (limits.problem) stopped.abort();
  };
  const names = {
    path: stagingPath(options.scratch ?? dirname(options.archive)),
    every: countEvery,
    onLine: (line: string) => see(line, 'stdout'),
  };
  const stopMeter = startMeter(file, options.onProgress);
  try {
    const excluded = (options.exclude ?? []).map((member) => `--exclude=${member}`);
    const args = [...unpacker(compression), ...tarOptions, ...excluded];
    await withLinePipe(names, (stdout) =>
      runInRoot({ root, ids, memory }, '/usr/bin/tar', args, {
        stdin: file,
        stdout,
        mustWait: options.mustWait,
        signal: signal ? AbortSignal.any([signal, stopped.signal]) : stopped.signal,
        onLine: see,
      }),
    );
    options.log(msg('lxc.unpacked')`extracted ${limits.entries} files from '${name}'`);
  } catch (error) {
    if (signal?.aborted) throw error;
    if (limits.problem) throw limits.problem(name);
    if (!(error instanceof ExecError)) throw error;
    const problem = explain(name, error, limits.complaints);
    if (!options.ignoresErrors || problem.code === 'no-space') throw problem;
    options.log(msg('lxc.unpackErrorsIgnored')`ignoring an error: ${textOf(problem)}`);
  } finally {
    stopMeter();
  }
}

/** Counts what comes out, from what tar says. */
class Limits {
  entries = 0;
  /** The first things that tar complained of: the cause stands there, not at the end. */
  readonly complaints: string[] = [];
  problem: ((name: string) => RyokanError) | undefined;

  constructor(
    private readonly maxEntries: number,
    private readonly maxFiles: number,
    private readonly maxBytes: number,
  ) {}

  private tooManyFiles(): void {
    this.problem ??= (name) =>
      new RyokanError(
        'no-space',
        msg(
          'lxc.templateTooLarge',
        )`The template '${name}' does not fit on the container's disk: the disk is full after ${this.entries} files. Choose a larger disk.`,
      );
  }

  see(line: string, stream: 'stdout' | 'stderr'): void {
    if (stream === 'stdout') {
      this.entries++;
      if (this.entries > this.maxEntries) {
        const text = `it has more than ${this.maxEntries} files`;
        this.problem ??= (name) => unusable(name, text);
      } else if (this.entries > this.maxFiles) this.tooManyFiles();
      return;
    }
    // tar would try every file that is left.
    if (/: No space left on device$/.test(line)) this.tooManyFiles();
    const records = /^tar: checkpoint (\d+)$/.exec(line)?.[1];
    if (records === undefined) {
      if (this.complaints.length < 20) this.complaints.push(line);
    } else if (Number(records) * recordSize > this.maxBytes) {
      const size = readableSize(Number(records) * recordSize);
      this.problem ??= (name) =>
        new RyokanError(
          'no-space',
          msg(
            'lxc.templateNoSpace',
          )`The template '${name}' needs at least ${size}, but the container's disk has only ${readableSize(this.maxBytes)} free. Choose a larger disk.`,
        );
    }
  }
}

/** How many files the file system takes; without a limit of its own infinitely many. */
async function freeFiles(root: string): Promise<number> {
  const { files, ffree } = await statfs(root);
  return files === 0 ? Number.POSITIVE_INFINITY : ffree;
}

async function freeBytes(root: string): Promise<number> {
  const { bavail, bsize } = await statfs(root);
  return bavail * bsize;
}

/** The program shares our place in the file, and the kernel tells where that is. */
function startMeter(file: number, onProgress: UnpackOptions['onProgress']): () => void {
  if (!onProgress) return () => {};
  const look = async () => {
    const [info, { size }] = await Promise.all([
      readFile(`/proc/self/fdinfo/${file}`, 'utf8'),
      stat(`/proc/self/fd/${file}`),
    ]);
    const position = Number(/^pos:\s*(\d+)$/m.exec(info)?.[1] ?? 0);
    onProgress(Math.min(1, size === 0 ? 1 : position / size));
  };
  // The file may be closed while one look is under way.
  const timer = setInterval(() => void look().catch(() => {}), 250);
  return () => clearInterval(timer);
}

function unusable(name: string, problem: string, cause?: unknown): RyokanError {
  return new RyokanError(
    'unsupported',
    msg('lxc.templateUnusable')`'${name}' is not a usable container template: ${problem}`,
    { cause },
  );
}

/** What tar says, and what it means to a person; the first that fits. */
const meanings: readonly (readonly [RegExp, string])[] = [
  [
    /Cannot mknod: Operation not permitted/,
    'it has device nodes outside /dev, which an unprivileged container cannot have',
  ],
  [
    /does not look like a tar archive|not in (gzip|lzop) format|File format not recognized|unsupported format|not a bzip2 file/,
    'it is not a tar archive',
  ],
  [
    /Memory usage limit|Frame requires too much memory|Memory exhausted|Cannot allocate memory/,
    'reading it takes too much memory',
  ],
  [/[Uu]nexpected (EOF|end)|premature end|truncated/, 'it is incomplete; download it again'],
  [/Cannot change ownership|Invalid argument/, "it has owners that are outside the container's id range"],
  [
    /Child (returned status|died)|crc error|corrupt|invalid compressed data|Skipping to next header|data integrity/i,
    'it is damaged; download it again',
  ],
];

function explain(name: string, error: ExecError, complaints: readonly string[]): RyokanError {
  const said = complaints.join('\n');
  if (/No space left on device|Disk quota exceeded|Wrote only/.test(said)) {
    const text = msg(
      'lxc.diskTooSmall',
    )`The container's disk is too small for the template '${name}'. Choose a larger disk.`;
    return new RyokanError('no-space', text, { cause: error });
  }
  const meaning = meanings.find(([pattern]) => pattern.test(said))?.[1];
  // gzip begins with an empty line.
  const first =
    complaints
      .find((line) => line.trim() !== '')
      ?.replace(/^tar: /, '')
      .slice(0, 300) ?? error.message;
  return unusable(name, meaning === undefined ? first : `${meaning} (${first})`, error);
}
