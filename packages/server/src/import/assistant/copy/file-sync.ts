/** Brings a copy of a container volume up to date, with rsync in a sandbox that sees only that volume. */
import { PassThrough } from 'node:stream';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg, type TextValue } from '@ryokan/api/text.ts';
import { isNoSpaceOutput } from '../../../guests/lxc/copy/copy-tree.ts';
import { type RootSandbox, runInRoot } from '../../../guests/lxc/template/root-sandbox.ts';
import { ExecError } from '../../../host/process/exec.ts';
import type { MustWait } from '../../../host/process/pause-when-full.ts';
import { rsyncAttributeOptions } from '../../../host/tar-attributes.ts';
import { ByteReader } from '../../../util/byte-reader.ts';
import type { FileReader } from '../source.ts';
import type { FileListener } from './file-stamps.ts';

export interface SyncOptions {
  readonly key: string;
  /** 'update' skips the files that have the right size and time. 'compare' reads all files on both sides. */
  readonly mode: 'update' | 'compare';
  /** A file on this node that lists the only paths to handle, each followed by a zero byte. Anyone must be able to read it. */
  readonly list?: string | undefined;
  /** The container is running, so files may vanish while they are read. */
  readonly isChanging?: boolean;
  readonly signal: AbortSignal;
  readonly mustWait: MustWait;
  onProgress(bytes: number): void;
  /** Called when the data of a file begins to arrive. */
  onTransfer(): void;
  readonly onFile?: FileListener | undefined;
}

/** Makes stdin and stdout available to `remoteShell`, and sends the output of rsync to stderr. */
const launcher = ['-c', 'exec 3<&0 4>&1 >&2 && exec "$@"', 'sh'];
/** Prints the command for the source on one line, then relays data. dash would need /dev/null for this. */
const remoteShell = `bash --norc -c 'echo "$*" >&4; cat <&0 >&4 & exec cat <&3' bash`;
/** Limits the file list that the source can make rsync hold. */
const memory = 4 * 1024 ** 3;

const commonArgs = [
  ...['--archive', '--hard-links', '--sparse', '--inplace', '--numeric-ids'],
  ...rsyncAttributeOptions,
  ...['--filter=P /lost+found', '--filter=P /.zfs', '--modify-window=-1'],
  ...['--itemize-changes', '--itemize-changes', '--out-format=%i %l %n'],
  // Otherwise cat gets a non-blocking pipe, and fails as soon as the source is faster than the disk.
  ...['--blocking-io', `--rsh=${remoteShell}`],
];

/** The sandbox confines the sender, and rsync's own check rejects some valid names that contain wildcards. */
const listArgs = ['--files-from=/list', '--from0', '--trust-sender'];

const outcomes = { '.f': 'unchanged', '>f': 'transferred', hf: 'linked' } as const;

/** rsync prints a byte that is not printable as `\#` and three octal digits. */
const pathOf = (name: string): string =>
  `./${Buffer.from(name).toString('latin1')}`.replace(/\\#([0-7]{3})/g, (_match, octal: string) =>
    String.fromCharCode(Number.parseInt(octal, 8)),
  );

const partialTransferCodes = [23, 24];

/** ENOENT, EEXIST, ENOTDIR, EISDIR and ENOTEMPTY can follow from a change at the source during the run. */
const raceErrnos = [2, 17, 20, 21, 39];

/** rsync exits with the same code for a file that it cannot write here as for one that it cannot read at the source. */
function isWriteError(line: string): boolean {
  const errno = /^rsync: \[(?:receiver|generator)\] .*\((\d+)\)$/s.exec(line)?.[1];
  return errno !== undefined && !raceErrnos.includes(Number(errno));
}

/**
 * Leaves one name of each file. rsync creates the hard links again, but would not separate those that the source has
 * separated since the last pass.
 */
const unlinkArgs = [
  ...['/rootfs', '-mindepth', '1', '-maxdepth', '1', '!', '-name', 'lost+found', '!', '-name', '.zfs'],
  ...['-exec', 'sh', '-c', 'exec find "$@" ! -type d -links +1 -delete', 'sh', '{}', '+'],
];

/** Returns the options in the command `HOST rsync OPTIONS... . PATH`. */
async function readServerOptions(bytes: ByteReader): Promise<string[]> {
  let line = '';
  while (!line.endsWith('\n')) line += (await bytes.readExactly(1)).toString();
  return line.trim().split(' ').slice(2, -2);
}

export const filesTooLarge = (key: string, cause: unknown): RyokanError =>
  new RyokanError(
    'no-space',
    msg`[assistant.filesTooLarge] ${key}: the files do not fit on the new volume. Enlarge the volume at the source or free up space here, and resume the import`,
    { cause },
  );

export const filesUnusable = (key: string, problem: TextValue, cause: unknown): RyokanError =>
  new RyokanError(
    'failed',
    msg`[assistant.notUnpackable] ${key}: the files from the source cannot be unpacked: ${problem}`,
    { cause },
  );

/** Runs rsync once. The caller must flush the volume. */
export async function syncFiles(tree: RootSandbox, source: FileReader, options: SyncOptions): Promise<void> {
  const { key, mode, list, signal, mustWait } = options;
  const requests = new PassThrough();
  const sourceFailed = new AbortController();
  const complaints: string[] = [];
  let writeError: string | undefined;
  let position = 0;
  const advance = (count: number) => {
    position += count;
    options.onProgress(position);
  };
  async function* responses(): AsyncGenerator<Buffer> {
    try {
      const bytes = new ByteReader(requests);
      for await (const chunk of source.rsync(await readServerOptions(bytes), bytes.rest())) {
        advance(chunk.length);
        yield chunk;
      }
    } catch (error) {
      // Unlike an error of the input, an abort waits until rsync has left the volume.
      sourceFailed.abort(error);
    }
  }
  const onLine = (line: string) => {
    const [, update, type, size, name = ''] = /^([>.ch*])(\S).{9} (\d+) (.*)$/s.exec(line) ?? [];
    const outcome = outcomes[`${update}${type}` as keyof typeof outcomes];
    if (outcome) options.onFile?.(pathOf(name), outcome);
    if (update === '>') options.onTransfer();
    else if (update) advance(Number(size));
    else if (complaints.length < 20) complaints.push(line);
    if (isWriteError(line)) writeError ??= line;
  };
  // Otherwise a write in place could change a file that was just found equal, through an outdated hard link.
  const relinks = mode === 'update' || options.isChanging;
  const args = [
    ...commonArgs,
    // Otherwise files that have moved to another folder would need their space twice.
    ...(list ? listArgs : [relinks ? '--delete-before' : '--delete']),
    ...(mode === 'compare' ? ['--checksum'] : []),
    // With the complete list, rsync links to an existing file instead of transferring it under another name.
    ...(relinks ? ['--no-inc-recursive'] : []),
    // LXC provides /dev.
    ...(key === 'rootfs' ? ['--exclude=/dev/**'] : []),
  ];
  const sandbox = {
    ...tree,
    folder: '/',
    memory,
    allAttributes: true,
    ...(list ? { read: { '/list': list } } : {}),
  };
  try {
    if (relinks) await runInRoot(sandbox, '/usr/bin/find', unlinkArgs, { signal });
    await runInRoot(sandbox, '/usr/bin/sh', [...launcher, 'rsync', ...args, 'source:./', '/rootfs/'], {
      inputFrom: responses(),
      okCodes: options.isChanging ? [0, ...partialTransferCodes] : [0],
      // The write ends with an error if the source has stopped reading.
      onData: (bytes) => new Promise((resolve) => requests.write(bytes, () => resolve())),
      signal: AbortSignal.any([signal, sourceFailed.signal]),
      mustWait,
      onLine,
    });
    sourceFailed.signal.throwIfAborted();
  } catch (error) {
    signal.throwIfAborted();
    if (complaints.some(isNoSpaceOutput)) throw filesTooLarge(key, error);
    sourceFailed.signal.throwIfAborted();
    throw error instanceof ExecError ? filesUnusable(key, complaints[0] ?? error.message, error) : error;
  } finally {
    requests.destroy();
  }
  // The last pass would fail for the same reason, but only after the shutdown.
  if (writeError !== undefined)
    throw isNoSpaceOutput(writeError)
      ? filesTooLarge(key, undefined)
      : filesUnusable(key, writeError, undefined);
}
