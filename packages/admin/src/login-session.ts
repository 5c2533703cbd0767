/**
 * Keeps a node that `up` starts out of the user's login session. At a reboot, systemd kills the processes of a
 * session without waiting for ryokan-guests.service. Guests would lose virtiofsd and swtpm while they shut down,
 * even if the service has replaced the daemon in the meantime.
 */
import { chmodSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '@ryokan/api/errors.ts';
import { readTextIfPresent } from '@ryokan/server/host/files.ts';
import { note } from './terminal.ts';

/** systemd does not manage this cgroup. The dot keeps the name distinct from those of the guests' cgroups. */
const cgroupName = 'ryokan.node';

/**
 * Moves the processes to a cgroup of their own if the caller is in a login session. Never throws. `membership` is
 * the content of /proc/self/cgroup, and `root` is the mount point of cgroup v2.
 */
export function leaveLoginSession(
  pids: readonly number[],
  membership = readTextIfPresent('/proc/self/cgroup') ?? '',
  root = '/sys/fs/cgroup',
): void {
  if (!membership.startsWith('0::/user.slice/')) return;
  const folder = join(root, cgroupName);
  try {
    mkdirSync(folder, { recursive: true });
    // Unprivileged child processes read their own limits there.
    chmodSync(folder, 0o755);
    for (const pid of pids) writeFileSync(join(folder, 'cgroup.procs'), `${pid}\n`, { flag: 'a' });
  } catch (error) {
    note(
      `warning: the node stays in your login session; shut guests down before a reboot: ${messageOf(error)}`,
    );
  }
}
