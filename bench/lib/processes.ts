/** Finds the processes of a running node and measures their memory and CPU usage. */
import { readdirSync, readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { commandLine, processStat, ticksPerSecond } from '@ryokan/server/host/process/procfs.ts';

/**
 * Returns the PIDs of the daemon, the gateway and the workers. Guests are excluded because they are not part
 * of Ryokan's own overhead.
 */
export function nodeProcesses(daemon: number): number[] {
  const children = readdirSync('/proc')
    .map(Number)
    .filter((pid) => Number.isInteger(pid) && processStat(pid)?.parent === daemon)
    .filter((pid) => !basename(commandLine(pid)[0] ?? '').startsWith('qemu-'));
  return [daemon, ...children];
}

export interface Memory {
  /** Sum of the resident set sizes (RSS). A page shared by three processes counts three times. */
  readonly resident: number;
  /** Sum of the proportional set sizes (PSS). A page that other processes also use counts only in part. */
  readonly proportional: number;
}

/** Returns the total memory usage in bytes. Any process but the first may have exited, as short-lived helpers do. */
export function memoryOf(pids: readonly number[]): Memory {
  const sum = (file: string, field: string) => {
    const sizes = pids.map((pid) => kibibytes(procFile(pid, file), field));
    if (!sizes[0]) throw new Error(`process ${pids[0]} is not running`);
    return sizes.reduce((total, size) => total + size * 1024, 0);
  };
  return { resident: sum('status', 'VmRSS'), proportional: sum('smaps_rollup', 'Pss') };
}

function kibibytes(text: string, field: string): number {
  return Number(new RegExp(`^${field}:\\s+(\\d+) kB$`, 'm').exec(text)?.[1] ?? 0);
}

/** Returns the total CPU time that the processes have used so far, in seconds. */
export function cpuSeconds(pids: readonly number[]): number {
  const ticks = pids
    .map((pid) => processStat(pid))
    .reduce((sum, stat) => sum + (stat ? stat.utime + stat.stime : 0), 0);
  return ticks / ticksPerSecond;
}

/** Reads the kernel's list of children, because a scan of all processes would take CPU time from the measured work. */
const childrenOf = (parent: number): number[] =>
  procFile(parent, `task/${parent}/children`).split(' ').map(Number).filter(Boolean);

export const childrenNamed = (parent: number, name: string): number[] =>
  childrenOf(parent).filter((pid) => procFile(pid, 'comm').trim() === name.slice(0, 15));

export const withDescendants = (pid: number): number[] => [pid, ...childrenOf(pid).flatMap(withDescendants)];

/**
 * Polls the memory usage of the child processes of `parent` that are called `name`. `stop` returns the
 * highest peak of any of these processes, in bytes.
 */
export function trackPeakMemory(parent: number, name: string): { stop(): number } {
  let highest = 0;
  const sample = () => {
    for (const pid of childrenNamed(parent, name))
      highest = Math.max(highest, kibibytes(procFile(pid, 'status'), 'VmHWM') * 1024);
  };
  const timer = setInterval(sample, 250).unref();
  return {
    stop() {
      clearInterval(timer);
      if (highest === 0) throw new Error(`no process named '${name}' was found`);
      return highest;
    },
  };
}

/** Returns the contents of a file in /proc/PID, or an empty string if the process has exited. */
export function procFile(pid: number, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'utf8');
  } catch {
    return '';
  }
}
