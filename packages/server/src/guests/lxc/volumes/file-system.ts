/**
 * File systems on raw volumes. New volumes get ext4. Existing XFS volumes can be mounted, grown and checked.
 */

import { open } from 'node:fs/promises';
import { basename } from 'node:path';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { run } from '../../../host/process/exec.ts';
import type { Owner } from '../../../host/process/user-namespace.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { prepareOfflineTool, updateIntervalOption } from './mount-protection.ts';

export type FileSystem = 'ext' | 'xfs';

/**
 * Detects the file system from its superblock. An XFS superblock starts with `XFSB` at offset 0. An ext2/3/4
 * superblock starts at offset 1024 and has its magic number 56 bytes in.
 */
export async function fileSystemOf(path: string): Promise<FileSystem | undefined> {
  const file = await open(path, 'r');
  try {
    const start = Buffer.alloc(1082);
    await file.read(start, 0, start.length, 0);
    if (start.toString('latin1', 0, 4) === 'XFSB') return 'xfs';
    return start.readUInt16LE(1080) === 0xef53 ? 'ext' : undefined;
  } finally {
    await file.close();
  }
}

/** Creates an ext4 file system whose root directory belongs to `owner`. `isShared` adds multiple-mount protection. */
export async function makeFileSystem(path: string, owner: Owner, isShared = false): Promise<void> {
  const root = `root_owner=${owner.uid}:${owner.gid}`;
  const options = isShared ? ['-O', 'mmp', '-E', `${root},${updateIntervalOption}`] : ['-E', root];
  try {
    await run('mkfs.ext4', ['-q', '-F', ...options, path]);
  } catch (cause) {
    throw new RyokanError(
      'failed',
      msg`[lxc.formatFailed] ${basename(path)} could not be formatted: ${textOf(cause)}`,
      { cause },
    );
  }
}

/** Grows an unmounted ext file system to the size of its volume. */
export async function growUnmounted(path: string, task: Pick<TaskContext, 'log'>): Promise<void> {
  await prepareOfflineTool(path, task);
  await run('e2fsck', ['-f', '-y', path], { okCodes: [0, 1] });
  await run('resize2fs', [path]);
}

/**
 * Grows a mounted file system. The tools must see the mount, so they run in the mount namespace of `pid` if
 * it is given.
 */
export async function growMounted(
  fileSystem: FileSystem | undefined,
  { device, point, pid }: { device: string; point: string; pid?: number },
): Promise<void> {
  const command = fileSystem === 'xfs' ? ['xfs_growfs', point] : ['resize2fs', device];
  const [program = '', ...args] =
    pid === undefined ? command : ['nsenter', '--target', String(pid), '--mount', ...command];
  await run(program, args);
}

/** Returns the mount(8) options for a mount point's ACL and quota settings. */
export function mountOptions(
  fileSystem: FileSystem | undefined,
  { acl, quota }: { readonly acl?: boolean | undefined; readonly quota?: boolean | undefined },
): string[] {
  if (fileSystem === 'xfs') {
    // `nouuid` is needed because copies of a volume share its UUID. XFS always has ACLs enabled.
    return ['nouuid', ...(quota ? ['usrquota', 'grpquota'] : [])];
  }
  return [
    // ACLs cannot be disabled. Linux 6.1 removed the `noacl` option and refuses to mount with it.
    ...(acl ? ['acl'] : []),
    ...(quota ? ['usrjquota=aquota.user', 'grpjquota=aquota.group', 'jqfmt=vfsv1'] : []),
  ];
}

/** Checks an unmounted file system and makes the repairs that need no user interaction. */
export async function checkFileSystem(
  path: string,
  force: boolean,
  task: Pick<TaskContext, 'log' | 'signal'>,
): Promise<void> {
  const fileSystem = await fileSystemOf(path);
  if (!fileSystem) {
    throw new RyokanError(
      'unsupported',
      msg`[lxc.checkUnsupported] ${basename(path)} has no file system that can be checked (ext4, XFS)`,
    );
  }
  const options = { signal: task.signal, onLine: (line: string) => task.log(line) };
  if (fileSystem === 'xfs') {
    // Exit code 2 means that the journal must first be replayed by mounting the file system.
    const { code } = await run('xfs_repair', ['-f', path], { ...options, okCodes: [0, 1, 2] });
    if (code === 0) return;
    throw new RyokanError(
      'failed',
      code === 2
        ? msg`[lxc.journalNotEmpty] the journal of the file system contains changes. Start and stop the container, or mount and unmount it, then check again`
        : msg`[lxc.xfsRepairFailed] XFS could not be repaired. Make a copy of ${path} before you try anything else`,
    );
  }
  await prepareOfflineTool(path, task);
  // Exit code 1 means that errors were corrected.
  const { code } = await run('e2fsck', ['-p', ...(force ? ['-f'] : []), path], {
    ...options,
    okCodes: [0, 1, 4],
  });
  if (code === 4) {
    throw new RyokanError(
      'failed',
      msg`[lxc.extDamaged] the file system has errors that need a manual repair. Make a copy, then run: e2fsck ${path}`,
    );
  }
}
