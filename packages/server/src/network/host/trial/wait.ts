/** Lets the daemon and the trial process react to each other's files at once, without polling them often. */
import { type FSWatcher, watch } from 'node:fs';
import { type WaitOptions, waitUntil } from '../../../util/wait-until.ts';

/** Like `waitUntil`, but also checks whenever a file in the folder changes. Only polls if it cannot watch the folder. */
export async function waitForChange<T>(
  folder: string,
  check: () => T | false | undefined,
  options: Pick<WaitOptions, 'intervalMs' | 'timeoutMs'>,
): Promise<T | undefined> {
  let wake = () => {};
  let watcher: FSWatcher | undefined;
  try {
    watcher = watch(folder, () => wake()).on('error', () => {});
  } catch {
    // The folder does not exist, or the inotify limit is reached.
  }
  const sleep = (ms: number) =>
    new Promise<void>((resolve) => {
      const timer = setTimeout(resolve, ms);
      wake = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  try {
    return await waitUntil(check, { ...options, clock: { now: () => performance.now(), sleep } });
  } finally {
    watcher?.close();
  }
}
