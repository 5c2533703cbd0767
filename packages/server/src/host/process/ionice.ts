/** Lowers the I/O priority of processes with ionice(1). */
import { readdir } from 'node:fs/promises';
import { run } from './exec.ts';

/**
 * Returns the ionice arguments for a priority. 0 (highest) to 7 select the best-effort class, and 8 selects
 * the idle class.
 */
const priorityArgs = (ionice: number): string[] =>
  ionice >= 8 ? ['-c', '3'] : ['-c', '2', '-n', String(ionice)];
const unset = ['-c', '0'];

export const ioniceCommand = (ionice: number, command: readonly string[]): [string, string[]] => [
  'ionice',
  [...priorityArgs(ionice), ...command],
];

/**
 * Runs `work` with the given I/O priority for this process. If `children` is true, child processes that start
 * during `work` inherit the priority. Do not start guests with `children` set, because the guests would keep
 * that priority.
 */
export async function withDiskPriority<T>(
  ionice: number,
  { children }: { readonly children: boolean },
  work: () => Promise<T>,
): Promise<T> {
  await setPriority(priorityArgs(ionice), children);
  try {
    return await work();
  } finally {
    await setPriority(unset, true);
  }
}

/**
 * I/O priority is per thread. File I/O runs on the thread pool, while child processes inherit from the main
 * thread.
 */
async function setPriority(priority: readonly string[], includeMainThread: boolean): Promise<void> {
  const threads = await readdir('/proc/self/task');
  const targetThreads = threads.filter((id) => includeMainThread || id !== String(process.pid));
  // Ignore failures, because a backup works just as well without the priority.
  await run('ionice', ['-t', ...priority, '-p', ...targetThreads]).catch(() => {});
}
