/** Runs tar on the files of a container, in a sandbox. */

import { rm, statfs } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { VolumeOwner } from '../../guests/lxc/volumes/volumes.ts';
import { ExecError } from '../../host/process/exec.ts';
import { runInRoot } from '../../storage/copy/files/root-sandbox.ts';
import { createOptions, isUnreadAttribute } from '../../storage/copy/files/tar/options.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { ArchiveContainerOptions, ArchiveOutput, ListedFiles } from './archive-options.ts';
import { configFolder, writeConfig } from './archived-config.ts';
import { namesFile } from './changes/last-archive.ts';
import { excludeOptions, lostAndFoundPatterns } from './excludes.ts';
import { longPathDetector } from './long-paths.ts';

interface TreeToWrite {
  readonly root: string;
  /** The folder that `choose` has filled. */
  readonly chosen: string;
  readonly listed?: ListedFiles | undefined;
}

/** Matches the messages of tar about a file that it has omitted, or that has changed while it was read. */
const isCausedByChange = (line: string): boolean =>
  /: (?:Cannot (?:open|stat|readlink|savedir): [\w /]+|No such file or directory|Not a directory)$/.test(
    line,
  ) ||
  /: (?:file changed as we read it|File removed before we read it|File shrank by \d+ bytes?; padding with zeros)$/.test(
    line,
  ) ||
  line.endsWith('tar: Exiting with failure status due to previous errors');

export async function writeTrees(
  owner: VolumeOwner,
  output: ArchiveOutput,
  { limit, exclude, asTree = false, choose, omitted, origin }: ArchiveContainerOptions,
  task: TaskContext,
  { root, chosen, listed }: TreeToWrite,
): Promise<void> {
  const { vmid, ids } = owner;
  const config = await writeConfig(owner, task, omitted, origin);
  // A deduplicated backup fails on such a path before tar runs, and tar fails if one is listed.
  const longPaths =
    asTree || listed
      ? undefined
      : longPathDetector((path) =>
          task.warn(
            msg`[backup.pathTooLong] CT ${vmid} has paths of 4 KiB or more, starting with '/${path.slice(0, 200)}'. This backup can only be restored with --ignore-unpack-errors, which skips them. Shorten or exclude these paths`,
          ),
        );
  try {
    const { blocks, bfree, bsize } = await statfs(root);
    const total = (blocks - bfree) * bsize;
    const onData = async (bytes: Buffer) => {
      await limit.throttle(bytes.length, task.signal);
      await longPaths?.write(bytes);
      await output.write(bytes);
      if (!listed) task.progress(Math.min(0.99, output.taken / (total || 1)), `CT ${vmid}`);
    };
    const isChosen = choose !== undefined && !listed;
    const members = await memberOptions(root, { exclude, asTree, isChosen, isListed: listed !== undefined });
    // By default, tar writes 10 KiB at a time. Larger records add padding, which an archive would keep.
    const blocking = asTree || listed ? ['--record-size=128K'] : [];
    const stderrLines: string[] = [];
    const onUnreliable = listed?.onUnreliable;
    const onLine = (line: string) => {
      if (onUnreliable && isCausedByChange(line)) return;
      if (!line.includes(': Warning: Cannot ')) onUnreliable?.();
      if (stderrLines.length < 20) stderrLines.push(line);
    };
    const read = { '/config': config, ...(isChosen ? { '/chosen': chosen } : {}) };
    const sandbox = { root, ids, folder: '/', read, allAttributes: true };
    await runInRoot(sandbox, '/usr/bin/tar', [...tarOptions, ...blocking, ...members], {
      onData,
      onLine,
      ...(listed && { inputFrom: listed.names }),
      okCodes: onUnreliable ? [0, 1, 2] : [0],
      signal: task.signal,
    }).catch((error: unknown) => {
      if (!(error instanceof ExecError) || task.signal.aborted) throw error;
      const reason = stderrLines.find((line) => line.trim() !== '') ?? error.message;
      throw new RyokanError(
        'failed',
        msg`[backup.filesUnreadable] the files of CT ${vmid} could not be read: ${reason.slice(0, 300)}`,
        { cause: error },
      );
    });
    await longPaths?.finish();
    const unread = stderrLines.find(isUnreadAttribute)?.slice(0, 300);
    if (unread)
      task.warn(msg`[backup.attributeUnread] The backup of CT ${vmid} lacks an attribute or ACL: ${unread}`);
  } finally {
    await longPaths?.close();
    await rm(config, { recursive: true, force: true });
  }
}

interface MemberSelection {
  readonly exclude: readonly string[];
  readonly asTree: boolean;
  readonly isChosen: boolean;
  /** True if tar gets the names on stdin. */
  readonly isListed?: boolean;
}

/**
 * Returns the tar arguments that select what is archived. tar crosses file system boundaries, because only volumes
 * that belong in the backup are mounted below `root`, and a subvolume of btrfs also counts as a file system.
 */
export async function memberOptions(
  root: string,
  { exclude, asTree, isChosen, isListed }: MemberSelection,
): Promise<string[]> {
  // A pct.fw among the container's own files would be restored as its firewall rules.
  const patterns = [...exclude, ...(await lostAndFoundPatterns(root)), `/${configFolder}/pct.fw`];
  const names = isListed ? '-' : isChosen ? `/chosen/${namesFile}` : undefined;
  return [
    // The config comes before the patterns, so that `*.conf` or `/etc` does not exclude it.
    ...(asTree ? [] : ['--directory=/config', `./${configFolder}`]),
    '--directory=/rootfs',
    // After `--no-recursion`, a pattern would no longer match the contents of a directory.
    ...(isChosen || (isListed && asTree) ? [] : excludeOptions(patterns)),
    ...(names === undefined ? ['.'] : ['--no-recursion', '--null', `--files-from=${names}`]),
  ];
}

/**
 * Options for tar. atime and ctime are omitted because a restore cannot set them, and because a deduplicated
 * backup would otherwise store a file again after it had merely been read.
 */
export const tarOptions = [
  ...createOptions,
  '--sort=name',
  '--pax-option=delete=atime,delete=ctime',
  '--warning=no-xattr-write',
];
