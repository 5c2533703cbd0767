/**
 * Copies a container's file tree with tar, preserving owners, modes, times, ACLs, extended attributes
 * (including file capabilities), hard links, device nodes and holes. Both tar processes run as host root with
 * host IDs, so the container's ID mapping is preserved. Nothing that a container puts in its tree can
 * redirect the copy, because tar takes the names from directory listings and writes only below one target
 * directory.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { statfs } from 'node:fs/promises';
import { createInterface } from 'node:readline';
import { type Readable, Transform, type Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { pauseProcessWhile } from '../../../../host/process/pause-when-full.ts';
import { CopyError } from '../copy-error.ts';
import type { SyncOptions } from '../sync-tree.ts';
import { hasRecoveredFiles } from '../tree-place.ts';
import { LostAttributes } from './lost-attributes.ts';
import { allAttributeOptions, createOptions, extractOptions } from './options.ts';

export interface TreeCopy {
  /** PID of a process whose mount namespace contains both directories. */
  readonly namespace: number;
  /** Config key, used in messages. */
  readonly key: string;
  readonly source: string;
  readonly copy: string;
}

// No `--one-file-system`: nothing is mounted below the source, and it would skip the subvolumes of btrfs.
const createArgs = [...createOptions, '--anchored'];
const extractArgs = [
  ...extractOptions,
  ...['--same-owner', ...allAttributeOptions, '--warning=xattr-write', '--delay-directory-restore'],
];

type CopyOptions = Pick<SyncOptions, 'rateLimit' | 'mustWait' | 'onProgress' | 'signal'>;

/**
 * Copies the tree. Rejects with 'no-space' if the target is too small, or with the signal's reason if
 * aborted.
 */
export async function copyTree(copy: TreeCopy, options: CopyOptions): Promise<void> {
  const { namespace, source } = copy;
  options.signal.throwIfAborted();
  const { blocks, bfree, bsize } = await statfs(`/proc/${namespace}/root${source}`);
  const skipped = (await hasRecoveredFiles({ namespace, folder: source })) ? [] : ['--exclude=./lost+found'];
  const reader = tar(copy.namespace, [...createArgs, ...skipped, '--directory', source, '.']);
  const writer = tar(copy.namespace, [...extractArgs, '--directory', copy.copy], 'pipe');
  if (options.mustWait) pauseProcessWhile(writer.child, options.mustWait);
  const kill = () => {
    for (const { child } of [reader, writer]) child.kill('SIGKILL');
  };
  options.signal.addEventListener('abort', kill);
  try {
    const meter = throttledProgressStream((blocks - bfree) * bsize, options);
    // Ignore pipe errors. The tar process that broke the pipe reports the actual cause.
    await pipeline(reader.child.stdout as Readable, meter, writer.child.stdin as Writable).catch(() => {});
    const [read, written] = await Promise.all([reader.end, writer.end]);
    options.signal.throwIfAborted();
    if (read.code !== 0 || written.code !== 0)
      throw new CopyError(written.complaints + read.complaints || 'tar was killed').forVolume(copy.key);
  } finally {
    options.signal.removeEventListener('abort', kill);
    kill();
  }
}

interface TarExit {
  readonly code: number | null;
  readonly complaints: string;
}

function tar(
  namespace: number,
  args: readonly string[],
  stdin: 'ignore' | 'pipe' = 'ignore',
): { child: ChildProcess; end: Promise<TarExit> } {
  const child = spawn('nsenter', ['--target', String(namespace), '--mount', '--', 'tar', ...args], {
    stdio: [stdin, stdin === 'pipe' ? 'ignore' : 'pipe', 'pipe'],
    env: { PATH: '/usr/sbin:/usr/bin:/sbin:/bin', LC_ALL: 'C.UTF-8' },
  });
  let complaints = '';
  let firstLoss: string | undefined;
  const lost = new LostAttributes();
  createInterface({ input: child.stderr as Readable }).on('line', (line) => {
    if (lost.take(line)) firstLoss ??= line;
    else if (complaints.length < 4000) complaints += `${line}\n`;
  });
  // tar exits with 0 after losing an attribute. The copy must fail, because a move may delete the source.
  const exitOf = (code: number | null): TarExit =>
    code === 0 && firstLoss !== undefined ? { code: 1, complaints: firstLoss } : { code, complaints };
  return { child, end: once(child, 'close').then(([code]) => exitOf(code)) };
}

/**
 * Returns a pass-through stream that enforces the rate limit and reports progress. `total` is the disk usage
 * of the source in bytes.
 */
function throttledProgressStream(total: number, { rateLimit, onProgress }: CopyOptions): Transform {
  const begin = performance.now();
  let done = 0;
  return new Transform({
    transform(chunk: Buffer, _encoding, next) {
      done += chunk.length;
      onProgress?.(total === 0 ? 1 : Math.min(1, done / total));
      const due = rateLimit === undefined ? 0 : (done / rateLimit) * 1000 - (performance.now() - begin);
      if (due > 0) setTimeout(next, due, null, chunk);
      else next(null, chunk);
    },
  });
}
