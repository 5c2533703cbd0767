/**
 * A copy of a running container's files for its backup, on storages without snapshots: all of them are copied while it runs, and what has
 * changed since then while it is suspended. So it stands still for moments, and not until its backup is complete.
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
import { readableSize } from '../../storage/images/image-names.ts';
import { stagingPath } from '../../storage/uploads/staging.ts';
import { stagedFileUndo } from '../../storage/uploads/undos.ts';
import type { TaskContext } from '../../tasks/task.ts';

export interface CopiedTree {
  readonly path: string;
  /** Bytes that the files take. */
  readonly size: number;
}

export interface CopyWish {
  /** Where the files of the running container are mounted. */
  readonly root: string;
  /** Folder for the copy. */
  readonly place: string;
  /** Bytes a second while the container runs; undefined for no limit. */
  readonly rate?: number | undefined;
}

/** Part of the file system that has to stay free beside the copy: guests may be writing to the same one. */
const reserve = 0.05;

/**
 * Gives `work` the copy. False, and nothing done, when there is no room for it. `suspended` runs the second pass while the container
 * stands still; nothing of it is in use from then on.
 */
export async function withCopiedTree(
  { ids }: VolumeOwner,
  { root, place, rate }: CopyWish,
  task: TaskContext,
  suspended: (work: () => Promise<void>) => Promise<void>,
  work: (copy: CopiedTree) => Promise<void>,
): Promise<boolean> {
  const size = await sizeOf(root, ids, task);
  const { bavail, blocks, bsize } = await statfs(place);
  if ((bavail - blocks * reserve) * bsize < size) {
    task.log(
      msg(
        'backup.noRoomForCopy',
      )`'${place}' has no room for a temporary copy of the files (${readableSize(size)}): the container is suspended until its backup is complete`,
    );
    return false;
  }
  // Closed to everybody: programs with the rights of their owner are in there.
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
    await synchronize(root, path, ids, { args: limit, okCodes: [0, ...incomplete] }, task);
    await suspended(() => synchronize(root, path, ids, { args: [], okCodes: [0] }, task));
    await work({ path, size });
  } finally {
    await run('rm', ['--recursive', '--force', folder]);
  }
  return true;
}

async function sizeOf(root: string, ids: VolumeOwner['ids'], { signal }: TaskContext): Promise<number> {
  const args = ['--summarize', '--block-size=1', '/rootfs'];
  // Files vanish meanwhile.
  const { stdout } = await runInRoot({ root, ids }, '/usr/bin/du', args, { okCodes: [0, 1], signal });
  return Number.parseInt(stdout, 10);
}

const options = [
  ...['--archive', '--hard-links', '--acls', '--xattrs', '--sparse', '--numeric-ids', '--delete'],
  // Times are compared to the nanosecond: a file can change twice within a second.
  ...['--modify-window=-1', '--exclude=lost+found'],
];

/** Exit codes of rsync: some files could not be read; some have vanished. Both are left to the second pass. */
const incomplete = [23, 24];

async function synchronize(
  from: string,
  to: string,
  ids: VolumeOwner['ids'],
  { args, okCodes }: { readonly args: readonly string[]; readonly okCodes: readonly number[] },
  { signal }: TaskContext,
): Promise<void> {
  const mounted = (await readMounts()).map(({ point }) => point);
  const own = mounted.filter((point) => point === from || point.startsWith(`${from}/`));
  // What programs change in memory gets its time when it is written out.
  await run('sync', ['--file-system', from, ...own]);
  // Nobody but the node can make devices for an unprivileged container.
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
