/** Decides how an earlier copy of a container volume is updated from its source, and explains the failures. */
import { createReadStream } from 'node:fs';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg, type TextValue } from '@ryokan/api/text.ts';
import { ExecError } from '../../../host/process/exec.ts';
import type { MustWait } from '../../../host/process/pause-when-full.ts';
import { CopyError } from '../../../storage/copy/files/copy-error.ts';
import { type RootSandbox, runInRoot } from '../../../storage/copy/files/root-sandbox.ts';
import type { SyncPass } from '../../../storage/copy/files/rsync-options.ts';
import type { SyncedEntry } from '../../../storage/copy/files/rsync-output.ts';
import { syncTree } from '../../../storage/copy/files/sync-tree.ts';
import { fromSender } from '../../../storage/copy/files/transports.ts';
import type { FileReader } from '../source.ts';
import type { FileListener } from './file-stamps.ts';

export interface UpdateOptions {
  readonly key: string;
  /** 'update' skips the files that have the right size and time. 'compare' reads all files on both sides. */
  readonly mode: 'update' | 'compare';
  /** A file on this node that lists the only paths to handle, each followed by a zero byte. */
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

/** Limits the file list that the source can make rsync hold. */
const memory = 4 * 1024 ** 3;

/**
 * Leaves one name of each file. rsync creates the hard links again, but would not separate those that the source has
 * separated since the last pass.
 */
const unlinkArgs = [
  ...['/rootfs', '-mindepth', '1', '-maxdepth', '1', '!', '-name', 'lost+found', '!', '-name', '.zfs'],
  ...['-exec', 'sh', '-c', 'exec find "$@" ! -type d -links +1 -delete', 'sh', '{}', '+'],
];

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

/** The caller must flush the volume. */
export async function updateFiles(
  tree: RootSandbox,
  source: FileReader,
  options: UpdateOptions,
): Promise<void> {
  const { key, mode, list, isChanging, signal, mustWait } = options;
  let position = 0;
  const advance = (count: number) => {
    position += count;
    options.onProgress(position);
  };
  const onEntry = ({ path, outcome, isFile, bytes }: SyncedEntry) => {
    if (isFile && outcome !== 'created') options.onFile?.(path, outcome);
    if (outcome === 'transferred') options.onTransfer();
    else advance(bytes);
  };
  // Otherwise a write in place could change a file that was just found equal, through an outdated hard link.
  const relinks = mode === 'update' || isChanging;
  const pass: SyncPass = {
    // LXC provides /dev.
    filters: [
      '--filter=P /lost+found',
      '--filter=P /.zfs',
      ...(key === 'rootfs' ? ['--exclude=/dev/**'] : []),
    ],
    paths: list === undefined ? undefined : createReadStream(list),
    // With the complete file list, rsync links to an existing file instead of transferring it under another name.
    deletion: list ? 'never' : relinks ? 'before' : 'during',
    comparesContent: mode === 'compare',
    inPlace: 'sparse',
  };
  const sandbox = { ...tree, folder: '/', memory };
  const transport = fromSender((args, input) => source.rsync(args, input), advance);
  // After a write error, the last pass would fail for the same reason, but only after the shutdown.
  const skipsFiles = isChanging ? 'unreadable' : undefined;
  try {
    if (relinks) await runInRoot(sandbox, '/usr/bin/find', unlinkArgs, { signal });
    await syncTree(sandbox, transport, pass, {
      skipsFiles,
      onEntry,
      reportsUnchanged: true,
      mustWait,
      signal,
    });
  } catch (error) {
    signal.throwIfAborted();
    const cause = error instanceof ExecError ? CopyError.from(error) : error;
    if (!(cause instanceof CopyError)) throw cause;
    throw cause.isNoSpace ? filesTooLarge(key, cause) : filesUnusable(key, cause.message, cause);
  }
}
