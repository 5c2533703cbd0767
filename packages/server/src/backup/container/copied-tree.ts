/**
 * Creates a temporary copy of a running container's files, for backups on storages without snapshots. The
 * first pass copies everything while the container runs. The second pass copies the changes while it is
 * suspended. This keeps the container suspended only briefly instead of for the entire backup.
 */
import { chown, lstat, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { flushVolumes } from '../../guests/lxc/volumes/task-mount.ts';
import type { VolumeOwner } from '../../guests/lxc/volumes/volumes.ts';
import { ExecError, type RunOptions, run } from '../../host/process/exec.ts';
import { rootOwner } from '../../host/process/user-namespace.ts';
import { CopyError } from '../../storage/copy/files/copy-error.ts';
import { runInRoot } from '../../storage/copy/files/root-sandbox.ts';
import type { SyncPass } from '../../storage/copy/files/rsync-options.ts';
import { type SyncOptions, syncTree } from '../../storage/copy/files/sync-tree.ts';
import { fromFolder } from '../../storage/copy/files/transports.ts';
import { stagingPath } from '../../storage/sources/uploads/staging.ts';
import { stagedFileUndo } from '../../storage/sources/uploads/undos.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { decodeName, encodeName, nameToLatin1 } from '../../util/file-name.ts';
import { lostAndFoundPatterns } from './excludes.ts';
import type { CopyFilter } from './suspend/copy-filter.ts';

export interface CopiedTree {
  readonly path: string;
  /** Disk usage of the files in bytes. */
  readonly size: number;
}

export interface TreeCopyRequest {
  /** Where the files of the running container are mounted. */
  readonly root: string;
  /** Directory in which to create the copy. */
  readonly place: string;
  readonly filter: CopyFilter;
  /** Disk usage of the files that pass the filter, in bytes. */
  readonly size: number;
  /** Rate limit for the first pass in bytes per second, or undefined for no limit. */
  readonly rate?: number | undefined;
}

/**
 * Creates the copy and passes it to `work`.
 * `suspended` must run the second pass while the container is suspended. The original files are not read
 * after that pass.
 */
export async function withCopiedTree(
  { ids }: VolumeOwner,
  { root, place, rate, filter, size }: TreeCopyRequest,
  task: TaskContext,
  suspended: (work: () => Promise<void>) => Promise<void>,
  work: (copy: CopiedTree) => Promise<void>,
): Promise<void> {
  // The directory is private because the copy contains setuid programs.
  const folder = stagingPath(place);
  const path = join(folder, 'tree');
  task.undo(stagedFileUndo, { path: folder });
  try {
    await mkdir(folder, { mode: 0o700 });
    await mkdir(path);
    const { uid, gid } = rootOwner(ids) ?? { uid: 0, gid: 0 };
    await chown(path, uid, gid);
    task.log(msg`[backup.copiesFiles] copying the files of the running container to '${place}'`);
    const trees = { from: root, to: path, ids, filter, signal: task.signal };
    // Subtract a second, because file timestamps come from a coarser clock.
    const since = Math.floor(Date.now() / 1000) - 1;
    const directories = await directoryIds(trees);
    await synchronize(trees, {}, { rateLimit: rate, skipsFiles: 'any' });
    await suspended(() => copyChanges(trees, { since, directories }));
    await work({ path, size });
  } finally {
    await run('rm', ['--recursive', '--force', folder]);
  }
}

interface Trees {
  readonly from: string;
  readonly to: string;
  readonly filter?: CopyFilter;
  readonly ids: VolumeOwner['ids'];
  readonly signal: AbortSignal;
}

/** The state of the original files before the first pass. */
interface Baseline {
  /** Seconds since the epoch. */
  readonly since: number;
  /** Device and inode number of each directory, keyed by path. */
  readonly directories: ReadonlyMap<string, string>;
}

export async function directoryIds(trees: Trees): Promise<Map<string, string>> {
  // Accept exit code 1, because directories can disappear during the scan. One that is missed is copied again.
  const entries = await find(trees, ['-type', 'd', '-printf', `d${entryFormat}`], [0, 1]);
  return new Map(entries.map(({ path, id }) => [path, id]));
}

/** Brings the copy up to date with the suspended container. */
export async function copyChanges(trees: Trees, baseline: Baseline): Promise<void> {
  const { stale, doubtful, devices } = await findChanges(trees, baseline);
  // rsync would take a file with the same size and mtime for unchanged, so remove what may be out of date.
  if (stale.length > 0)
    await runOnTrees(trees, '/usr/bin/xargs', ['--null', 'rm', '--recursive', '--force', '--'], {
      inputFrom: nameList(stale.map((path) => `/rootfs/${path}`)),
    });
  if (doubtful.length > 0) {
    const paths = nameList(doubtful.map((path) => `./${path}`));
    await synchronize(trees, { paths, isRecursive: true, isExistingOnly: true, comparesContent: true });
  }
  if (devices.length > 0) {
    // Root of a user namespace can create whiteouts, but only the host can create other device nodes.
    const paths = nameList(devices.map((path) => `./${path}`));
    await synchronize({ ...trees, ids: [] }, { paths, deletion: 'never', skipsAttributes: true });
  }
  await synchronize(trees, {});
}

/**
 * Returns the paths whose copies may be out of date, the directories to compare by content, and the device nodes of
 * an unprivileged container other than whiteouts (0:0).
 */
async function findChanges(
  trees: Trees,
  { since, directories }: Baseline,
): Promise<{ stale: string[]; doubtful: string[]; devices: string[] }> {
  const entries = await find(trees, [
    ...['-newerct', `@${since}`, '-printf', `%y${entryFormat}`, ','],
    ...['-type', 'b,c', '-printf', `!${entryFormat}`],
  ]);
  const stale: string[] = [];
  const doubtful: string[] = [];
  const changedDirectories = new Set<string>();
  const devices: string[] = [];
  // find prints a directory directly before its contents.
  for (const { kind, id, path } of entries) {
    if (trees.filter?.omits(nameToLatin1(path), kind === 'd')) continue;
    if (kind === '!') {
      if (trees.ids.length > 0 && (await lstat(encodeName(`${trees.from}/${path}`))).rdev !== 0)
        devices.push(path);
      continue;
    }
    if (stale.length > 0 && path.startsWith(`${stale.at(-1)}/`)) continue;
    // Renaming a directory does not change the ctime of the files in it, so check whether the path still refers
    // to the same directory.
    if (kind !== 'd' || (path !== '' && directories.get(path) !== id)) stale.push(path);
    else {
      // Another directory may have had this path during the first pass. A rename also changes the parent's ctime.
      const isCovered = doubtful.length > 0 && path.startsWith(`${doubtful.at(-1)}/`);
      if (!isCovered && changedDirectories.has(path.replace(/\/?[^/]*$/, ''))) doubtful.push(path);
      changedDirectories.add(path);
    }
  }
  return { stale, doubtful, devices };
}

/** `-printf` format of an entry, after one character for its kind. */
const entryFormat = '%D:%i %P\\0';

/** Runs find on the original files and parses the entries that `expression` prints. */
async function find(
  trees: Trees,
  expression: readonly string[],
  okCodes: readonly number[] = [0],
): Promise<{ kind: string; id: string; path: string }[]> {
  const skipped = await lostAndFoundPatterns(trees.from);
  const pruned = skipped.flatMap((pattern) => ['-path', `/source${pattern}`, '-prune', '-o']);
  const args = ['/source', ...pruned, '(', ...expression, ')'];
  const output: Buffer[] = [];
  await runOnTrees(trees, '/usr/bin/find', args, {
    okCodes,
    onData: async (bytes) => void output.push(bytes),
  });
  const lines = Buffer.concat(output).toString('latin1').split('\0').slice(0, -1);
  return lines.map((line) => {
    const space = line.indexOf(' ');
    const path = decodeName(Buffer.from(line.slice(space + 1), 'latin1'));
    return { kind: line.charAt(0), id: line.slice(1, space), path };
  });
}

async function* nameList(paths: readonly string[]): AsyncGenerator<Buffer> {
  for (const path of paths) yield encodeName(`${path}\0`);
}

async function synchronize(
  { from, to, ids, filter, signal }: Trees,
  pass: SyncPass,
  options: Pick<SyncOptions, 'rateLimit' | 'skipsFiles'> = {},
): Promise<void> {
  const filters = (await lostAndFoundPatterns(from)).map((pattern) => `--exclude=${pattern}`);
  filters.push(...(filter?.rsyncOptions ?? []));
  // Flush first, so that the timestamps reflect changes that programs made in memory.
  await flushVolumes(from);
  await syncTree({ root: to, ids }, fromFolder(from), { ...pass, filters }, { ...options, signal }).catch(
    explainFailure,
  );
}

/** Runs a program in a sandbox with the original files at `/source` and the copy at `/rootfs`. */
async function runOnTrees(
  { from, to, ids, signal }: Trees,
  program: string,
  args: readonly string[],
  streams: Pick<RunOptions, 'okCodes' | 'inputFrom' | 'onData'>,
): Promise<void> {
  const sandbox = { root: to, ids, folder: '/', read: { '/source': from }, allAttributes: true };
  await runInRoot(sandbox, program, args, { ...streams, signal }).catch((error: unknown) => {
    signal.throwIfAborted();
    explainFailure(error instanceof ExecError ? CopyError.from(error) : error);
  });
}

function explainFailure(cause: unknown): never {
  if (!(cause instanceof CopyError)) throw cause;
  throw new RyokanError(
    'failed',
    msg`[backup.filesNotCopied] the files could not be copied for the backup: ${cause.message}`,
    { cause },
  );
}
