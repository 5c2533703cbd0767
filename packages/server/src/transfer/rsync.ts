/**
 * A file tree brought in line with that of another node: by rsync on both, over a connection that the nodes have made. What has not changed
 * since the last time is not sent again. Both see nothing but /usr and the tree, so that no link in a container's tree leads one of them elsewhere.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Duplex } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { demandDone } from '../guests/lxc/copy/copy-tree.ts';
import { enterRoot } from '../guests/lxc/template/root-sandbox.ts';
import { run } from '../host/process/exec.ts';
import { holdProgram, type MustWait } from '../host/process/pause-when-full.ts';

/** A folder in the mount namespace of a process. */
export interface TreePlace {
  readonly namespace: number;
  readonly folder: string;
}

/** Resolves when all that was written to the tree is on disk. */
export async function flushTree({ namespace, folder }: TreePlace): Promise<void> {
  const enter = ['--target', String(namespace), '--mount', '--'];
  await run('nsenter', [...enter, 'sync', '--file-system', folder]);
}

export interface SentTree extends TreePlace {
  /** Configuration key: what both nodes call it. */
  readonly key: string;
  /** Its container runs: what vanishes or cannot be read meanwhile is left to the next time. */
  readonly isInUse: boolean;
}

export interface SyncOptions {
  /** Bytes a second. */
  readonly rateLimit?: number | undefined;
  /** Holds the copy back while there is no room for it. */
  readonly mustWait?: MustWait;
  readonly signal: AbortSignal;
  readonly onProgress: (fraction: number) => void;
}

/**
 * What rsync runs instead of ssh: it writes the command for the other side and an empty line to the connection, which is file 3, then passes bytes
 * in both directions, and ends with the other side.
 */
const relay = `sh -c 'printf "%s\\n" "$@" "" >&3; exec 4<&0; cat <&4 >&3 & exec cat <&3' sh`;

const sending = [
  ...['--archive', '--hard-links', '--acls', '--xattrs', '--sparse', '--numeric-ids', '--delete'],
  // Times are compared to the nanosecond: a file can change twice within a second.
  ...['--modify-window=-1', '--exclude=/lost+found', '--info=progress2', `--rsh=${relay}`],
];

/** Exit codes of rsync: some files could not be read; some have vanished. */
const incomplete = [23, 24];

/** Makes the other node's tree the same. Rejects with 'no-space' when that is full. */
export async function sendTree(connection: Duplex, tree: SentTree, options: SyncOptions): Promise<void> {
  const { signal, rateLimit, mustWait, onProgress } = options;
  const limit = rateLimit === undefined ? [] : [`--bwlimit=${Math.max(1, Math.round(rateLimit / 1024))}`];
  const child = rsync(tree, [...sending, ...limit, '/rootfs/', `${tree.key}:/rootfs/`], 'ignore');
  if (mustWait) holdProgram(child, mustWait);
  child.stdout?.on('data', (data) => {
    const text = String(data);
    // Of several lines the last one counts.
    const percent = Number.parseInt(text.slice(0, text.lastIndexOf('%')).slice(-3), 10);
    if (percent >= 0) onProgress(percent / 100);
  });
  const ended = endOf(child, signal);
  const relayed = child.stdio[3] as Duplex;
  join(relayed, connection);
  const { code, complaints } = await ended;
  signal.throwIfAborted();
  const isGood = tree.isInUse && code !== null && incomplete.includes(code);
  demandDone(tree.key, [{ code: isGood ? 0 : code, complaints }], 'rsync');
}

/** Serves one connection of `sendTree`; `placeOf` knows the trees by their keys. Errors are reported by the sending side. */
export async function receiveTree(
  connection: Duplex,
  placeOf: (key: string) => TreePlace,
  signal: AbortSignal,
): Promise<void> {
  const [key = '', program, ...args] = await readCommand(connection);
  if (program !== 'rsync' || args[0] !== '--server') throw new Error('unexpected command of the other node');
  const child = rsync(placeOf(key), args, 'pipe');
  const ended = endOf(child, signal);
  if (child.stdin && child.stdout) {
    pipeline(connection, child.stdin, { end: true }).catch(() => {});
    child.stdout.pipe(connection);
  }
  await ended;
}

/** The lines up to the empty one; what follows stays in the connection. */
async function readCommand(connection: Duplex): Promise<string[]> {
  let head = Buffer.alloc(0);
  for (;;) {
    const chunk = connection.read() as Buffer | null;
    if (chunk === null) {
      if (connection.readableEnded || connection.destroyed)
        throw new Error('the other node closed the connection');
      await Promise.race([once(connection, 'readable'), once(connection, 'close')]);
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
  stdin: 'ignore' | 'pipe',
): ChildProcess {
  const enter = ['--target', String(namespace), '--mount', '--', ...enterRoot(folder)];
  return spawn('nsenter', [...enter, '/usr/bin/rsync', ...args], {
    stdio: [stdin, 'pipe', 'pipe', ...(stdin === 'ignore' ? ['pipe' as const] : [])],
    env: { PATH: '/usr/sbin:/usr/bin:/sbin:/bin', LC_ALL: 'C.UTF-8' },
  });
}

function join(one: Duplex, other: Duplex): void {
  one.on('error', () => other.destroy());
  other.on('error', () => one.destroy());
  one.pipe(other);
  other.pipe(one);
  // A node that dies says no end: rsync has to hear of it all the same, and does so only while it can write.
  one.on('close', () => other.end());
  other.on('close', () => {
    one.end();
    one.resume();
  });
}

async function endOf(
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
