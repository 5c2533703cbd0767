/** Detects an apt or dpkg that Ryokan has not started, such as one in a shell or unattended-upgrades. */
import { readlinkSync, realpathSync, statSync } from 'node:fs';
import { readDirOrEmpty, readTextIfPresent } from '../../host/files.ts';

/** Reads /proc/locks, because taking the lock as a test would make a starting apt fail. */
export function isDpkgLocked(lockFile = '/var/lib/dpkg/lock-frontend'): boolean {
  const inode = statSync(lockFile, { bigint: true, throwIfNoEntry: false })?.ino;
  // Example: 3: POSIX  ADVISORY  WRITE 4711 fe:00:886929 0 EOF
  const locks = (readTextIfPresent('/proc/locks') ?? '').matchAll(/POSIX +\w+ +WRITE (\d+) \w+:\w+:(\d+) /g);
  // On btrfs and overlayfs, the device in that line differs from the file's, so the open files decide.
  return [...locks].some(
    ([, pid = '', locked]) => locked === String(inode) && hasOpen(pid, realpathSync(lockFile)),
  );
}

function hasOpen(pid: string, path: string): boolean {
  return readDirOrEmpty(`/proc/${pid}/fd`).some((fd) => {
    try {
      return readlinkSync(`/proc/${pid}/fd/${fd}`) === path;
    } catch {
      // The process has closed the file or exited.
      return false;
    }
  });
}
