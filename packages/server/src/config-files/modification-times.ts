/** Provides the modification times of files and directories, on which rsync, make and editors rely. */
import { dirname } from 'node:path';
import { messageOf } from '@ryokan/api/errors.ts';
import type { ConfigStore } from '../config-store/store.ts';

export interface TimedStore extends ConfigStore {
  /** Like `history`, but never waits for the cluster. */
  localHistory?: ConfigStore['history'];
}

/** All times are in milliseconds since the epoch. */
export class ModificationTimes {
  private readonly started = Date.now();
  /** Times of the entries that have no history: directories and generated files. */
  private readonly observed = new Map<string, number>();

  constructor(private readonly store: TimedStore) {
    try {
      this.watchEntries();
    } catch (error) {
      // The inotify limit is reached. The files remain usable, and their own times remain correct.
      process.stderr.write(`the times of directories will not change: ${messageOf(error)}\n`);
    }
  }

  private watchEntries(): void {
    const paths = new Set(this.store.list('').map(({ path }) => path));
    this.store.watch('', (changes) => {
      for (const { path, doc } of changes) {
        if (path.startsWith('vmlist/')) this.touch('.vmlist');
        if (paths.has(path) !== (doc !== undefined)) this.touchParent(path);
        if (doc) paths.add(path);
        else paths.delete(path);
      }
    });
  }

  touch(path: string): void {
    this.observed.set(path, Date.now());
  }

  touchParent(path: string): void {
    this.touch(path.includes('/') ? dirname(path) : '');
  }

  /** A document has the time of its last commit, which survives a restart. */
  async of(path: string, isDocument: boolean): Promise<number> {
    const { store } = this;
    const [last] = isDocument ? await (store.localHistory?.(path, 1) ?? store.history(path, 1)) : [];
    return last?.time ?? this.observed.get(path) ?? this.started;
  }
}
