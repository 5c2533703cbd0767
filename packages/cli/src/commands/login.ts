/** Since when the login lasts in which this command line is used: one over a network shows only that the network worked then. */
import type { System } from '../system.ts';

/** Clock ticks a second in /proc/<pid>/stat. */
const ticksPerSecond = 100;

/**
 * Seconds between the boot and the beginning of the SSH connection, or of the console in a browser, that the process `pid` was
 * started in. 0 where there is one that cannot be found any more, as in tmux; undefined at the node itself.
 */
export function loginOverNetwork(
  readText: System['readText'],
  pid: number,
  dataDir: string,
): number | undefined {
  const read = (path: string) => {
    try {
      return readText(path) ?? '';
    } catch {
      // Another user's, or one that ended in between.
      return '';
    }
  };
  const daemon = Number(read(`${dataDir}/run/daemon.pid`).split(' ')[0]);
  let began: number | undefined;
  for (let current = pid; current > 1; ) {
    const stat = read(`/proc/${current}/stat`);
    // The program's name may hold blanks and brackets.
    const [, name = ''] = /\((.*)\)/s.exec(stat) ?? [];
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    const parent = Number(fields[1]);
    const startedAt = Number(fields[19]) / ticksPerSecond;
    if (parent === daemon && daemon > 0) return startedAt;
    // The SSH server's process for a connection has others below it: the outermost is as old as the connection.
    if (/^sshd/.test(name) && !read(`/proc/${current}/cmdline`).includes('[listener]')) began = startedAt;
    else if (/(^|\0)SSH_CONNECTION=/.test(read(`/proc/${current}/environ`))) began ??= 0;
    current = parent;
  }
  return began;
}
