/**
 * Synchronizes a file tree with another node by running rsync on both ends of an existing connection.
 * Unchanged files are not sent again. Both rsync processes see only /usr and the tree, so a symlink in a
 * container's tree cannot redirect them.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import type { Duplex } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { run } from '../../../host/process/exec.ts';
import { type MustWait, pauseProcessWhile } from '../../../host/process/pause-when-full.ts';
import { rsyncAttributeOptions } from '../../../host/tar-attributes.ts';
import { withAdminFilter } from '../template/admin-filter.ts';
import { enterRoot } from '../template/root-sandbox.ts';
import { assertCopySucceeded, hasRecoveredFiles } from './copy-tree.ts';

/** A directory in the mount namespace of a process. */
export interface TreePlace {
  readonly namespace: number;
  readonly folder: string;
}

/** Flushes all data written to the tree to disk. */
export async function flushTree({ namespace, folder }: TreePlace): Promise<void> {
  const enter = ['--target', String(namespace), '--mount', '--'];
  await run('nsenter', [...enter, 'sync', '--file-system', folder]);
}

export interface SentTree extends TreePlace {
  /** Config key that identifies the tree on both nodes. */
  readonly key: string;
  /**
   * True if the container is running. Files that vanish or cannot be read are then left for the next pass.
   */
  readonly isInUse: boolean;
}

/** One run of rsync. */
export interface SyncPass {
  /** NUL-terminated paths. If given, only these files are compared, and none is created on the target. */
  readonly only?: Buffer;
  /**
   * NUL-terminated paths. If given, only these entries are created or updated. A trailing slash includes the direct
   * contents of a directory, and deletes what only the target has in it.
   */
  readonly entries?: Buffer;
  /** Compares files by content instead of by size and mtime. */
  readonly comparesContent?: boolean;
  /** Overwrites the changed blocks instead of building a new file. */
  readonly isInPlace?: boolean;
  /** Removes obsolete files before anything is written, for which rsync holds the whole file list in memory. */
  readonly deletesFirst?: boolean;
  /** If given, the pass changes nothing, and reports the Latin-1 path of each file that it would replace. */
  readonly onOutdated?: (path: string) => void;
}

export interface SyncOptions {
  /** True if the transfer of the baseline ended without errors, so that rsync need not visit the unchanged entries. */
  readonly isExactCopy?: boolean;
  /** Rate limit in bytes per second. */
  readonly rateLimit?: number | undefined;
  /** Pauses the copy while the target is low on free space. */
  readonly mustWait?: MustWait;
  readonly signal: AbortSignal;
  readonly onProgress: (fraction: number) => void;
}

/**
 * Remote shell that rsync uses instead of ssh. It writes the remote command and an empty line to the
 * connection (file descriptor 3), then relays data in both directions until the other side closes.
 */
const relay = `sh -c 'printf "%s\\n" "$@" "" >&3; exec 4<&0; cat <&4 >&3 & exec cat <&3' sh`;

/**
 * Makes a receiver of the previous release keep rsync's errors until the sender asks for them. The relay carries neither
 * stderr nor an exit code, so the sender would otherwise succeed although files are missing.
 */
export const forwardErrorsOption = '--no-msgs2stderr';

const rsyncSendArgs = [
  forwardErrorsOption,
  ...['--archive', '--hard-links', '--sparse', '--numeric-ids', '--delete'],
  ...rsyncAttributeOptions,
  // Compare times with nanosecond precision, because a file can change twice within a second.
  ...['--modify-window=-1', '--info=progress2'],
  // Otherwise the relay's `cat` gets a non-blocking output, and fails when rsync reads it too slowly.
  ...['--blocking-io', `--rsh=${relay}`],
];

/** rsync exit codes for unreadable files (23) and vanished files (24). */
const partialTransferCodes = [23, 24];

/** Syncs the tree to the other node. Rejects with 'no-space' if the target is full. */
export async function sendTree(
  connection: Duplex,
  tree: SentTree,
  pass: SyncPass,
  options: SyncOptions,
): Promise<void> {
  // `pipeBothWays` handles a connection that fails before rsync has started.
  connection.on('error', () => {});
  const skipped = (await hasRecoveredFiles(tree.namespace, tree.folder)) ? [] : ['--exclude=/lost+found'];
  const args = [
    ...(pass.only ? ['--existing', '--force', '--from0', '--files-from=-'] : skipped),
    ...(pass.entries ? ['--force', '--from0', '--files-from=-'] : []),
    ...(pass.comparesContent ? ['--checksum'] : []),
    // With `--sparse`, rsync would punch out every run of zeros, and thus write to unchanged blocks.
    ...(pass.isInPlace ? ['--inplace', '--no-sparse'] : []),
    ...(pass.deletesFirst ? ['--delete-before'] : []),
    ...(pass.onOutdated ? ['--dry-run', '--no-hard-links', '--info=progress0', '--out-format=%i %n'] : []),
  ];
  await withAdminFilter((filter) => runSender(connection, tree, pass, options, { filter, args }));
}

/** Parses a line of `--out-format=%i %n`. Returns undefined unless it is about the content of an existing file. */
function outdatedPath(line: string): string | undefined {
  const name = /^<f[^+]{9} (.*)$/.exec(line)?.[1];
  const decode = (_escape: string, octal: string) => String.fromCharCode(Number.parseInt(octal, 8));
  return name && `./${name.replace(/\\#([0-7]{3})/g, decode)}`;
}

async function runSender(
  connection: Duplex,
  tree: SentTree,
  { only, entries, isInPlace, onOutdated }: SyncPass,
  options: SyncOptions,
  { filter, args }: { readonly filter: number; readonly args: readonly string[] },
): Promise<void> {
  const { signal, rateLimit, mustWait, onProgress } = options;
  const limit = rateLimit === undefined ? [] : [`--bwlimit=${Math.max(1, Math.round(rateLimit / 1024))}`];
  signal.throwIfAborted();
  const child = rsync(
    tree,
    [...rsyncSendArgs, ...args, ...limit, '/rootfs/', `${tree.key}:/rootfs/`],
    'sender',
    filter,
  );
  child.stdin?.on('error', () => {}).end(only ?? entries);
  if (mustWait) pauseProcessWhile(child, mustWait);
  if (onOutdated && child.stdout)
    createInterface({ input: child.stdout.setEncoding('latin1') }).on('line', (line) => {
      const path = outdatedPath(line);
      if (path) onOutdated(path);
    });
  const showsProgress = !onOutdated && (!only || isInPlace);
  child.stdout?.on('data', (data) => {
    const text = String(data);
    // Use the last progress line in the chunk.
    const percent = Number.parseInt(text.slice(0, text.lastIndexOf('%')).slice(-3), 10);
    if (showsProgress && percent >= 0) onProgress(percent / 100);
  });
  const ended = waitForRsyncExit(child, signal);
  const relayed = child.stdio[3] as Duplex;
  pipeBothWays(relayed, connection);
  const { code, complaints } = await ended;
  signal.throwIfAborted();
  const isTolerated = tree.isInUse && code !== null && partialTransferCodes.includes(code);
  assertCopySucceeded(tree.key, [{ code: isTolerated ? 0 : code, complaints }], 'rsync');
}

/** Serves one connection from `sendTree`, whose command had the arguments `args`. Returns stderr if rsync fails. */
export function receiveTree(
  connection: Duplex,
  place: TreePlace,
  args: readonly string[],
  signal: AbortSignal,
): Promise<string> {
  return withAdminFilter(async (filter) => {
    signal.throwIfAborted();
    const child = rsync(place, args, 'receiver', filter);
    const ended = waitForRsyncExit(child, signal);
    if (child.stdin && child.stdout) {
      pipeline(connection, child.stdin, { end: true }).catch(() => {});
      child.stdout.pipe(connection);
      // rsync cannot exit while it is blocked on output for a sender that is gone.
      connection.on('close', () => child.stdout?.resume());
    }
    const { code, complaints } = await ended;
    return code === 0 ? '' : complaints;
  });
}

/** Reads lines up to the first empty line. The remaining data stays in the connection. */
export async function readCommand(connection: Duplex): Promise<string[]> {
  let head = Buffer.alloc(0);
  for (;;) {
    const chunk = connection.read() as Buffer | null;
    if (chunk === null) {
      if (connection.readableEnded || connection.destroyed)
        throw new Error('the other node closed the connection');
      const waiting = new AbortController();
      const events = ['readable', 'close'].map((name) => once(connection, name, { signal: waiting.signal }));
      await Promise.race(events).finally(() => waiting.abort());
      continue;
    }
    head = Buffer.concat([head, chunk]);
    const end = head.indexOf('\n\n');
    if (end < 0) continue;
    connection.unshift(head.subarray(end + 2));
    return head.toString('utf8', 0, end).split('\n');
  }
}

function rsync(
  { namespace, folder }: TreePlace,
  args: readonly string[],
  role: 'sender' | 'receiver',
  filter: number,
): ChildProcess {
  const enter = ['--target', String(namespace), '--mount', '--', ...enterRoot(folder, 4)];
  return spawn('nsenter', [...enter, '/usr/bin/rsync', ...args], {
    stdio: ['pipe', 'pipe', 'pipe', role === 'sender' ? 'pipe' : 'ignore', filter],
    env: { PATH: '/usr/sbin:/usr/bin:/sbin:/bin', LC_ALL: 'C.UTF-8' },
  });
}

function pipeBothWays(stream: Duplex, other: Duplex): void {
  stream.on('error', () => other.destroy());
  other.on('error', () => stream.destroy());
  stream.pipe(other);
  other.pipe(stream);
  // If the other node crashes, the connection closes without an EOF. Send rsync an EOF and keep draining its
  // output, because rsync does not notice the EOF while it is blocked on a write.
  stream.on('close', () => other.end());
  const drain = () => {
    stream.end();
    stream.resume();
  };
  if (other.destroyed) drain();
  else other.on('close', drain);
}

async function waitForRsyncExit(
  child: ChildProcess,
  signal: AbortSignal,
): Promise<{ readonly code: number | null; readonly complaints: string }> {
  let complaints = '';
  child.stderr?.on('data', (data) => {
    if (complaints.length < 4000) complaints += String(data);
  });
  const kill = () => child.kill('SIGKILL');
  signal.addEventListener('abort', kill);
  try {
    const [code] = (await once(child, 'close')) as [number | null];
    return { code, complaints };
  } finally {
    signal.removeEventListener('abort', kill);
  }
}
