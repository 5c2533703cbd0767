/** Programs that yield the disk to others, by the priorities of ionice(1). */
import { readdir } from 'node:fs/promises';
import { run } from './exec.ts';

/** 0 (high) to 7 among the others; 8: only when the disk is idle. */
const classOf = (ionice: number): string[] => (ionice >= 8 ? ['-c', '3'] : ['-c', '2', '-n', String(ionice)]);
const unset = ['-c', '0'];

export const politely = (ionice: number, command: readonly string[]): [string, string[]] => [
  'ionice',
  [...classOf(ionice), ...command],
];

/**
 * This process reads and writes with this priority while `work` runs. `children`: so do the programs that it starts meanwhile. Guests
 * must not be among those, because they would keep it.
 */
export async function withDiskPriority<T>(
  ionice: number,
  { children }: { readonly children: boolean },
  work: () => Promise<T>,
): Promise<T> {
  await setPriority(classOf(ionice), children);
  try {
    return await work();
  } finally {
    await setPriority(unset, true);
  }
}

/** The kernel knows threads alone. Files are read by those of the pool, programs are started by the first one. */
async function setPriority(priority: readonly string[], withFirst: boolean): Promise<void> {
  const threads = await readdir('/proc/self/task');
  const meant = threads.filter((id) => withFirst || id !== String(process.pid));
  // Without it, a backup is as good.
  await run('ionice', ['-t', ...priority, '-p', ...meant]).catch(() => {});
}
