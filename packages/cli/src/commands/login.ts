/**
 * Determines when the remote login session of this CLI process began. A remote session proves that the
 * network worked when the session began, but not that new connections still work.
 */
import type { System } from '../system.ts';

/** Clock ticks per second in /proc/<pid>/stat. */
const ticksPerSecond = 100;

/**
 * Returns the start time, in seconds since boot, of the SSH connection or browser console in which process
 * `pid` runs. Returns 0 if the session is remote but its connection can no longer be found, as in tmux.
 * Returns undefined for a local login.
 */
export function remoteSessionStart(
  readText: System['readText'],
  pid: number,
  dataDir: string,
): number | undefined {
  const read = (path: string) => {
    try {
      return readText(path) ?? '';
    } catch {
      // The process belongs to another user or has just exited.
      return '';
    }
  };
  const daemon = Number(read(`${dataDir}/run/daemon.pid`).split(' ')[0]);
  let sessionStart: number | undefined;
  for (let current = pid; current > 1;) {
    const stat = read(`/proc/${current}/stat`);
    // The process name can contain spaces and parentheses.
    const [, name = ''] = /\((.*)\)/s.exec(stat) ?? [];
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    const parent = Number(fields[1]);
    const startedAt = Number(fields[19]) / ticksPerSecond;
    if (parent === daemon && daemon > 0) return startedAt;
    // sshd runs nested processes for each connection. The outermost one started when the connection was
    // opened.
    if (/^sshd/.test(name) && !read(`/proc/${current}/cmdline`).includes('[listener]'))
      sessionStart = startedAt;
    else if (/(^|\0)SSH_CONNECTION=/.test(read(`/proc/${current}/environ`))) sessionStart ??= 0;
    current = parent;
  }
  return sessionStart;
}
