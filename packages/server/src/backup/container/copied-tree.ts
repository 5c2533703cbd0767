/**
 * Creates a temporary copy of a running container's files, for backups on storages without snapshots. The
 * first pass copies everything while the container runs. The second pass copies the changes while it is
 * suspended. This keeps the container suspended only briefly instead of for the entire backup.
 */
import { chown, mkdir, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { runInRoot } from '../../guests/lxc/template/root-sandbox.ts';
import type { VolumeOwner } from '../../guests/lxc/volumes/volumes.ts';
import { readMounts } from '../../host/mount-table.ts';
import { ExecError, run } from '../../host/process/exec.ts';
import { rootOwner } from '../../host/process/user-namespace.ts';
import { stagingPath } from '../../storage/uploads/staging.ts';
import { stagedFileUndo } from '../../storage/uploads/undos.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { readableSize } from '../../util/readable-size.ts';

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
  /** Rate limit for the first pass in bytes per second, or undefined for no limit. */
  readonly rate?: number | undefined;
}

/**
 * Fraction of the file system that must remain free after copying, because guests may be writing to the same
 * file system.
 */
const reservedFraction = 0.05;

/**
 * Creates the copy and passes it to `work`. Returns false without copying if there is not enough free space.
 * `suspended` must run the second pass while the container is suspended. The original files are not read
 * after that pass.
 */
export async function withCopiedTree(
  { ids }: VolumeOwner,
  { root, place, rate }: TreeCopyRequest,
  task: TaskContext,
  suspended: (work: () => Promise<void>) => Promise<void>,
  work: (copy: CopiedTree) => Promise<void>,
): Promise<boolean> {
  const size = await sizeOf(root, ids, task);
  const { bavail, blocks, bsize } = await statfs(place);
  if ((bavail - blocks * reservedFraction) * bsize < size) {
    task.log(
      msg(
        'backup.noRoomForCopy',
      )`'${place}' has no room for a temporary copy of the files (${readableSize(size)}): the container is suspended until its backup is complete`,
    );
    return false;
  }
  // The directory is private because the copy contains setuid programs.
  const folder = stagingPath(place);
  const path = join(folder, 'tree');
  task.undo(stagedFileUndo, { path: folder });
  try {
    await mkdir(folder, { mode: 0o700 });
    await mkdir(path);
    const { uid, gid } = rootOwner(ids) ?? { uid: 0, gid: 0 };
    await chown(path, uid, gid);
    task.log(msg('backup.copiesFiles')`copying the files of the running container to '${place}'`);
    const limit = rate === undefined ? [] : [`--bwlimit=${Math.max(1, Math.round(rate / 1024))}`];
    await synchronize(root, path, ids, { args: limit, okCodes: [0, ...partialTransferCodes] }, task);
    await suspended(() => synchronize(root, path, ids, { args: [], okCodes: [0] }, task));
    await work({ path, size });
  } finally {
    await run('rm', ['--recursive', '--force', folder]);
  }
  return true;
}

async function sizeOf(root: string, ids: VolumeOwner['ids'], { signal }: TaskContext): Promise<number> {
  const args = ['--summarize', '--block-size=1', '/rootfs'];
  // Accept exit code 1, because files can disappear during the scan.
  const { stdout } = await runInRoot({ root, ids }, '/usr/bin/du', args, { okCodes: [0, 1], signal });
  return Number.parseInt(stdout, 10);
}

const options = [
  ...['--archive', '--hard-links', '--acls', '--xattrs', '--sparse', '--numeric-ids', '--delete'],
  // Compare timestamps with nanosecond precision, because a file can change twice within a second.
  ...['--modify-window=-1', '--exclude=lost+found'],
];

/** rsync exit codes for unreadable (23) and vanished (24) files. The second pass handles those files. */
const partialTransferCodes = [23, 24];

async function synchronize(
  from: string,
  to: string,
  ids: VolumeOwner['ids'],
  { args, okCodes }: { readonly args: readonly string[]; readonly okCodes: readonly number[] },
  { signal }: TaskContext,
): Promise<void> {
  const mounted = (await readMounts()).map(({ point }) => point);
  const own = mounted.filter((point) => point === from || point.startsWith(`${from}/`));
  // Flush first, so that the timestamps reflect changes that programs made in memory.
  await run('sync', ['--file-system', from, ...own]);
  // An unprivileged container cannot create device nodes. Only the host can.
  const all = [...options, ...(ids.length > 0 ? ['--no-devices'] : []), ...args, '/source/', '/rootfs/'];
  const sandbox = { root: to, ids, folder: '/', read: { '/source': from } };
  await runInRoot(sandbox, '/usr/bin/rsync', all, { okCodes, signal }).catch((error: unknown) => {
    if (!(error instanceof ExecError) || signal.aborted) throw error;
    const reason = error.stderr.split('\n').find(Boolean) ?? error.message;
    throw new RyokanError(
      'failed',
      msg('backup.filesNotCopied')`The files could not be copied for the backup: ${reason.slice(0, 300)}`,
      { cause: error },
    );
  });
}
