/**
 * Copies a file or folder out of a guest. Whatever the guest sends is untrusted: it is written to a new private folder,
 * an archive only by a tar that sees nothing else, and then moved into place without following a link.
 */
import {
  chmodSync,
  chownSync,
  closeSync,
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
} from 'node:fs';
import { dirname, join, posix } from 'node:path';
import { ApiError, exitCode, LocalError, UsageError } from '../../../errors.ts';
import { printable } from '../../../output/width.ts';
import type { Session } from '../../../session.ts';
import { type GuestRow, guestLabel } from '../find-guest.ts';
import { inspectGuestPath, shellCommand } from './guest-path.ts';
import { transfer } from './transfer.ts';

/** Without capabilities, tar cannot create devices. Its options drop the owners and bits such as set-user-ID. */
export const confinedUnpack = (folder: string): string[] => [
  ...['bwrap', '--unshare-ipc', '--unshare-net', '--unshare-pid', '--new-session', '--die-with-parent'],
  ...['--cap-drop', 'ALL', '--ro-bind', '/usr', '/usr'],
  ...['--symlink', 'usr/lib', '/lib', '--symlink', 'usr/lib64', '/lib64', '--bind', folder, '/copy'],
  ...['--remount-ro', '/', '--chdir', '/copy', '--'],
  ...['tar', '--extract', '--no-same-owner', '--no-same-permissions', '--delay-directory-restore'],
];

const below = (folder: Buffer, name: Buffer) => Buffer.concat([folder, Buffer.from('/'), name]);

/** Merges folders and replaces other files, which keep their owner and mode. Paths are bytes, as in the guest. */
export function moveIntoPlace(source: Buffer, target: Buffer): void {
  const [received, present] = [lstatSync(source), lstatSync(target, { throwIfNoEntry: false })];
  if (present && present.isDirectory() !== received.isDirectory())
    throw new LocalError(
      `the copy is incomplete: '${printable(String(target))}' exists and is ${present.isDirectory() ? 'a' : 'not a'} folder. Move it away, or copy to a new folder`,
    );
  if (present?.isDirectory()) {
    for (const name of readdirSync(source, { encoding: 'buffer' }))
      moveIntoPlace(below(source, name), below(target, name));
    return;
  }
  if (present?.isFile() && received.isFile()) {
    chownSync(source, present.uid, present.gid);
    chmodSync(source, present.mode & 0o777);
  }
  renameSync(source, target);
}

/** Returns the path that the copy gets. Only the path that the user has typed may lead through links. */
function destinationOf(source: string, target: string, isFolder: boolean): string {
  const present = statSync(target, { throwIfNoEntry: false });
  const name = posix.basename(source);
  if (present?.isDirectory()) return `${target}/${['', '..'].includes(name) ? '.' : name}`;
  if (/^\/dev\/(?:std|fd\/)/.test(target) || (present && !present.isFile()))
    throw new LocalError(`'${target}' is not a regular file. Use 'ryokan exec NAME -- cat FILE' instead`);
  const folder = target.endsWith('/') && !isFolder ? target : dirname(target);
  if (!existsSync(folder)) throw new LocalError(`the folder '${folder}' does not exist. Create it first`);
  return target.replace(/(?<!\/)\/+$/, '');
}

/** `source` is an absolute path. As with cp, the copy goes into `target` if that is a folder. */
export async function copyFromGuest(
  session: Session,
  guest: GuestRow,
  source: string,
  target: string,
  isRecursive: boolean,
): Promise<void> {
  const { kind, mode, options } = await inspectGuestPath(session, guest, source, [
    isRecursive ? 'tar' : 'cat',
  ]);
  if (kind === 'missing') throw new ApiError(404, `'${source}' does not exist in ${guestLabel(guest)}`);
  const isFolder = kind === 'folder';
  if (isFolder && !isRecursive)
    throw new UsageError(`'${source}' is a folder. Add -r to copy it`, 'ryokan cp');
  const destination = destinationOf(source, target, isFolder);
  // A rename works only within a file system, and an existing folder can be a mount point.
  const isMerged = lstatSync(destination, { throwIfNoEntry: false })?.isDirectory();
  const staging = mkdtempSync(`${isMerged ? destination : dirname(destination)}/.ryokan-cp-`);
  const received = join(staging, 'copy');
  const removeStaging = () => rmSync(staging, { recursive: true, force: true, maxRetries: 3 });
  const release = session.system.onInterrupt(() => {
    removeStaging();
    process.exit(exitCode.interrupted);
  });
  const common = { session, guest, options, direction: 'from-guest' } as const;
  try {
    if (isFolder) {
      mkdirSync(received);
      const remote = shellCommand('cd "$1" && exec tar -cf - .', source);
      await transfer({ ...common, remote, local: confinedUnpack(received) });
    } else {
      const localOutput = openSync(received, 'wx', mode);
      const remote = shellCommand('exec cat "$1"', source);
      await transfer({ ...common, remote, local: ['cat'], localOutput }).finally(() =>
        closeSync(localOutput),
      );
    }
    moveIntoPlace(Buffer.from(received), Buffer.from(destination));
  } finally {
    release();
    removeStaging();
  }
}
