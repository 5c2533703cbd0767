/**
 * Unpacks a container template, which is treated as untrusted. `tar` and the decompressor run in a sandbox
 * (root-sandbox.ts) that exposes only the container's root file system. See
 * docs/decisions/0012-container-trees.md.
 */

import { chmod, chown, open, readdir, readFile, stat, statfs } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { type Compression, compressionOf, tarDecompressOptions } from '../../../host/archive-compression.ts';
import { every } from '../../../host/every.ts';
import { ExecError } from '../../../host/process/exec.ts';
import { withLinePipe } from '../../../host/process/line-pipe.ts';
import type { MustWait } from '../../../host/process/pause-when-full.ts';
import { withStreamPipe } from '../../../host/process/stream-pipe.ts';
import { type IdRange, rootOwner } from '../../../host/process/user-namespace.ts';
import { runInRoot } from '../../../storage/copy/files/root-sandbox.ts';
import { LostAttributes } from '../../../storage/copy/files/tar/lost-attributes.ts';
import { allAttributeOptions, extractOptions } from '../../../storage/copy/files/tar/options.ts';
import type { SpaceReservations } from '../../../storage/core/space-reservations.ts';
import { defaultMaxEntries, type ImageInfo, withImage } from '../../../storage/sources/oci/image.ts';
import { ownStagingPath } from '../../../storage/sources/uploads/staging.ts';
import { ContainerTree } from '../setup/tree.ts';
import { type DeferredFile, fillDeferredFiles } from './deferred-files.ts';
import { fileListName, writeImageFiles } from './image-files.ts';
import { type ContainerProgram, containerProgram } from './oci-program.ts';
import {
  backupTooLarge,
  damagedBackup,
  diskTooSmall,
  explain,
  firstComplaint,
  unusable,
} from './unpack-errors.ts';

export type { IdRange };

export interface UnpackOptions {
  readonly archive: string;
  /** Uncompressed tar stream to read instead of a file. `archive` then only supplies the name. */
  readonly content?: AsyncIterable<Buffer>;
  /** Files that have no data in `content`. The list may grow until `content` ends. */
  readonly deferred?: readonly DeferredFile[] | undefined;
  /** Rate limiter. Resolves when the given number of additional bytes may be read. */
  readonly pace?: ((bytes: number) => Promise<void>) | undefined;
  /** Log extraction errors and skip the affected files instead of failing. */
  readonly ignoresErrors?: boolean | undefined;
  /** Receives the error that `ignoresErrors` has suppressed, and the warning about lost attributes. Defaults to `log`. */
  readonly onIgnoredError?: ((line: AnyText) => void) | undefined;
  /**
   * True for a backup. It is confined like a template and must be intact to its last byte, but only the file system
   * limits its size and its number of files. All of its extended attributes are restored.
   */
  readonly isBackup?: boolean;
  /** True if `root` is a mount point, in which `dev` is an ordinary directory. */
  readonly keepsDev?: boolean;
  /** Mount point of the container's empty root file system. */
  readonly root: string;
  /** ID mapping of the container. Empty for a privileged container. */
  readonly ids: readonly IdRange[];
  readonly signal?: AbortSignal;
  /** Pauses the extraction while the target storage is almost full. */
  readonly mustWait?: MustWait;
  /** Called with the fraction of the archive that has been read, from 0 to 1. For `content`, it only reports the end. */
  readonly onProgress?: (fraction: number) => void;
  readonly log: (line: AnyText) => void;
  /** Archive members to skip. The contents of a skipped directory are still unpacked. */
  readonly exclude?: readonly string[];
  /** Maximum number of files, directories and links in the archive. Defaults to two million. */
  readonly maxEntries?: number;
  /** Root-owned directory for pipes and the decompressed layers of an OCI image. Defaults to the archive's directory. */
  readonly scratch?: string;
  readonly reservations?: SpaceReservations | undefined;
}

export interface UnpackedTemplate {
  /** Container options that run the image's program. OCI images only. */
  readonly program?: ContainerProgram;
  readonly image?: ImageInfo;
}

/** Address space limit for each program. It covers xz's memory limit plus space for headers. */
const memory = 2 * 1024 ** 3;

/**
 * tar record size in bytes. With the default of 10 KiB, reading the archive would account for half of tar's
 * system calls.
 */
const recordSize = 1024 ** 2;
/** Number of records between tar checkpoints. */
const checkpoint = 64;

/** Interval between reads of the file names that tar has printed. */
const countIntervalMs = 20;

/** With `--block-number`, tar lists empty blocks and the end of its input. It has no other way to report them. */
const markerLine = /^block \d+: \*\* (Block of NULs|End of File) \*\*$/;

const tarOptions = [
  ...extractOptions,
  ...['--verbose', `--record-size=${recordSize}`, '--quoting-style=escape'],
  '--anchored',
  ...['--acls', '--xattrs', '--xattrs-include=user.*', '--xattrs-include=security.capability'],
  ...['--warning=no-unknown-keyword', '--warning=no-timestamp', '--warning=no-xattr-write'],
  ...[`--checkpoint=${checkpoint}`, '--checkpoint-action=echo=checkpoint %u'],
];

/**
 * Unpacks a root file system archive or OCI image into `root`. Rejects with RyokanError 'no-space', or
 * 'unsupported' if the archive is invalid, damaged or contains files that the container may not have.
 * Partially extracted files are left in `root`.
 */
export async function unpackTemplate(options: UnpackOptions): Promise<UnpackedTemplate> {
  const { archive, root, ids, signal } = options;
  signal?.throwIfAborted();
  const name = basename(archive);
  await initRootDirectory(root, ids);
  const unpackStream = (content: AsyncIterable<Buffer>, compression?: Compression) =>
    withStreamPipe(
      ownStagingPath(options.scratch ?? dirname(archive)),
      options.pace ? paced(content, options.pace) : content,
      (file) => unpackTree(name, file, compression, options),
    );
  if (options.content) {
    await unpackStream(options.content);
    await fillDeferredFiles(name, options.deferred ?? [], options);
    options.onProgress?.(1);
    return {};
  }
  const file = await open(archive, 'r').catch((cause: unknown) => {
    throw new RyokanError(
      'failed',
      msg`[lxc.templateUnreadable] the template '${name}' cannot be opened: ${textOf(cause)}`,
      {
        cause,
      },
    );
  });
  try {
    if (!(await file.stat()).isFile()) throw unusable(name, 'it is not a regular file');
    const compression = await compressionOf(file);
    const unpack = () =>
      withMeter(file.fd, options.onProgress, () =>
        options.pace
          ? unpackStream(file.createReadStream({ autoClose: false }), compression)
          : unpackTree(name, file.fd, compression, options),
      );
    const unpacked = options.isBackup ? undefined : await unpackImage(name, options);
    if (!unpacked) await unpack();
    const entries = (await readdir(root)).filter((entry) => !['lost+found', fileListName].includes(entry));
    if (entries.length === 0) throw unusable(name, 'there is nothing in it');
    options.onProgress?.(1);
    return unpacked ?? {};
  } finally {
    await file.close();
  }
}

function failOrIgnore(
  problem: RyokanError,
  { ignoresErrors, log, onIgnoredError = log }: UnpackOptions,
): void {
  if (!ignoresErrors || problem.code === 'no-space') throw problem;
  onIgnoredError(msg`[lxc.unpackErrorsIgnored] ignoring an error: ${textOf(problem)}`);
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

/** Sets the owner and mode of the root directory, which the archive may not include. */
async function initRootDirectory(root: string, ids: readonly IdRange[]): Promise<void> {
  const owner = rootOwner(ids);
  if (owner === undefined)
    throw new RyokanError(
      'parameter',
      msg`[lxc.rootNotMapped] the ID map does not include root of the container`,
    );
  await chown(root, owner.uid, owner.gid);
  await chmod(root, 0o755);
}

/** Returns undefined, without writing anything, if the archive is not an OCI image. */
async function unpackImage(name: string, options: UnpackOptions): Promise<UnpackedTemplate | undefined> {
  const { archive, ids, signal, log, onProgress, maxEntries = defaultMaxEntries } = options;
  const { scratch = dirname(archive), reservations } = options;
  const image = await withImage(archive, { scratch, reservations, signal }, async ({ info, readTree }) => {
    onProgress?.(0);
    const tree = await readTree({ maxEntries, verifies: true });
    const content = tree.toTar(ids, (fraction) => onProgress?.(0.3 + fraction * 0.7));
    await withStreamPipe(
      ownStagingPath(scratch),
      options.pace ? paced(content, options.pace) : content,
      (file) => unpackTree(name, file, undefined, options),
    );
    writeImageFiles(new ContainerTree(options.root, ids), tree.listFiles());
    return info;
  });
  if (!image) return undefined;
  const program = containerProgram(image.config);
  // The command of the image may contain a secret, so it is not logged.
  log(msg`[lxc.unpackedImage] extracted the OCI image '${name}'`);
  return { program, image };
}

async function unpackTree(
  name: string,
  file: number,
  compression: Compression | undefined,
  options: UnpackOptions,
): Promise<undefined> {
  const { root, ids, signal, isBackup } = options;
  // Hard links need no inode and compressed data needs less space, so these estimates would refuse valid backups.
  const limits = isBackup
    ? new Limits(Infinity, Infinity, Infinity)
    : new Limits(options.maxEntries ?? defaultMaxEntries, await freeFiles(root), await freeBytes(root));
  const stopped = new AbortController();
  const lost = new LostAttributes();
  const handleLine = (line: string, stream: 'stdout' | 'stderr') => {
    if (stream === 'stderr' && lost.take(line)) return;
    limits.processLine(line, stream);
    if (limits.problem) stopped.abort();
  };
  // tar accepts an archive that is truncated between two files. So does a compressor behind `vzdump --stdout`.
  const checksEnd = isBackup === true && !options.content;
  let [endsWithZeros, hasGap] = [false, false];
  const names = {
    path: ownStagingPath(options.scratch ?? dirname(options.archive)),
    intervalMs: countIntervalMs,
    onLine(line: string) {
      const marker = markerLine.exec(line)?.[1];
      // Zeros that end right before a header leave tar nothing to complain about.
      if (marker === undefined && endsWithZeros) hasGap = true;
      if (marker !== 'End of File') endsWithZeros = marker !== undefined;
      if (marker === undefined) handleLine(line, 'stdout');
    },
  };
  try {
    const excluded = (options.exclude ?? []).map((member) => `--exclude=${member}`);
    const args = [
      ...tarDecompressOptions(compression),
      ...tarOptions,
      // LXC provides the container's /dev. Archives of complete systems often contain device nodes there.
      ...(options.keepsDev ? [] : ['--exclude=./dev/*', '--exclude=dev/*']),
      '--no-recursion',
      ...excluded,
      '--recursion',
    ];
    if (options.isBackup) args.push(...allAttributeOptions, '--warning=xattr-write');
    // Otherwise tar stops at the first empty blocks, which damage can produce, before the checksum has been verified.
    if (isBackup) args.push('--ignore-zeros');
    if (checksEnd) args.push('--block-number');
    // Archives from Proxmox VE name the users and groups in ACLs as the host knows them, such as `www-data`.
    const read: Record<string, string> = isBackup
      ? { '/etc/passwd': '/etc/passwd', '/etc/group': '/etc/group' }
      : {};
    await withLinePipe(names, (stdout) =>
      runInRoot({ root, ids, memory, read, allAttributes: options.isBackup }, '/usr/bin/tar', args, {
        stdin: file,
        stdout,
        mustWait: options.mustWait,
        signal: signal ? AbortSignal.any([signal, stopped.signal]) : stopped.signal,
        onLine: handleLine,
      }),
    );
    if (checksEnd && !endsWithZeros)
      failOrIgnore(damagedBackup(name, msg`[backup.cutOff] it is truncated`), options);
    if (hasGap)
      failOrIgnore(damagedBackup(name, msg`[backup.hasGap] zeros have replaced some of its files`), options);
    options.log(msg`[lxc.unpacked] extracted ${limits.entries} files from '${name}'`);
  } catch (error) {
    if (signal?.aborted) throw error;
    if (limits.problem) throw isBackup ? backupTooLarge(name) : limits.problem(name);
    if (!(error instanceof ExecError)) throw error;
    const { complaints, isDiskFull } = limits;
    if (isDiskFull) throw isBackup ? backupTooLarge(name) : diskTooSmall(name);
    failOrIgnore(
      isBackup ? damagedBackup(name, firstComplaint(error, complaints)) : explain(name, error, complaints),
      options,
    );
  } finally {
    if (lost.warning) (options.onIgnoredError ?? options.log)(lost.warning);
  }
}

/** Enforces the extraction limits by parsing tar's output. */
class Limits {
  entries = 0;
  isDiskFull = false;
  /** The first error lines from tar. The cause is in the first lines, not in the last. */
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
        msg`[lxc.templateTooLarge] the template '${name}' does not fit on the container's disk: the disk is full after ${this.entries} files. Choose a larger disk`,
      );
  }

  processLine(line: string, stream: 'stdout' | 'stderr'): void {
    if (stream === 'stdout') {
      this.entries++;
      if (this.entries > this.maxEntries) {
        const text = `it has more than ${this.maxEntries} files`;
        this.problem ??= (name) => unusable(name, text);
      } else if (this.entries > this.maxFiles) this.tooManyFiles();
      return;
    }
    // Abort early, because tar would otherwise try every remaining file.
    if (/: No space left on device$/.test(line)) this.tooManyFiles();
    if (/No space left on device|Disk quota exceeded|Wrote only/.test(line)) this.isDiskFull = true;
    const records = /^tar: checkpoint (\d+)$/.exec(line)?.[1];
    if (records === undefined) {
      if (this.complaints.length < 20) this.complaints.push(line);
    } else if (Number(records) * recordSize > this.maxBytes) {
      const size = readableSize(Number(records) * recordSize);
      this.problem ??= (name) =>
        new RyokanError(
          'no-space',
          msg`[lxc.templateNoSpace] the template '${name}' needs at least ${size}, but the container's disk has only ${readableSize(this.maxBytes)} free. Choose a larger disk`,
        );
    }
  }
}

/** Returns the number of free inodes, or infinity if the file system has no inode limit. */
async function freeFiles(root: string): Promise<number> {
  const { files, ffree } = await statfs(root);
  return files === 0 ? Number.POSITIVE_INFINITY : ffree;
}

async function freeBytes(root: string): Promise<number> {
  const { bavail, bsize } = await statfs(root);
  return bavail * bsize;
}

/** Reports the progress of `work` by polling the offset of a regular file, which tar shares with this process. */
async function withMeter(
  file: number,
  onProgress: UnpackOptions['onProgress'],
  work: () => Promise<void>,
): Promise<void> {
  if (!onProgress) return work();
  const poll = async () => {
    const [info, { size }] = await Promise.all([
      readFile(`/proc/self/fdinfo/${file}`, 'utf8'),
      stat(`/proc/self/fd/${file}`),
    ]);
    const position = Number(/^pos:\s*(\d+)$/m.exec(info)?.[1] ?? 0);
    onProgress(Math.min(1, size === 0 ? 1 : position / size));
  };
  const meter = every('the progress of unpacking', 250, () => poll().catch(() => {}));
  await work().finally(meter.stop);
}
