/** Provides the modification times of files and directories, on which rsync, make and editors rely. */
import { dirname } from 'node:path';
import { messageOf } from '@ryokan/api/errors.ts';
import type { ConfigStore } from '../config-store/store.ts';

/** All times are in milliseconds since the epoch. */
export class ModificationTimes {
  private readonly started = Date.now();
  /** Times of the entries that have no history: directories and generated files. */
  private readonly observed = new Map<string, number>();
  /** The time of a revision never changes. */
  private readonly committed = new Map<string, { readonly revision: number; readonly time: number }>();
  /** Called with the path of an entry whose observed time has changed. */
  onTouch: ((path: string) => void) | undefined;

  constructor(private readonly store: ConfigStore) {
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
        this.committed.delete(path);
      }
    });
  }

  touch(path: string): void {
    this.observed.set(path, Date.now());
    this.onTouch?.(path);
  }

  touchParent(path: string): void {
    this.touch(path.includes('/') ? dirname(path) : '');
  }

  /** A document has the time of its last commit, which survives a restart. Other entries have revision 0. */
  async of(path: string, revision: number): Promise<number> {
    const time = revision > 0 ? await this.commitTime(path, revision) : undefined;
    return time ?? this.observed.get(path) ?? this.started;
  }

  private async commitTime(path: string, revision: number): Promise<number | undefined> {
    const known = this.committed.get(path);
    if (known?.revision === revision) return known.time;
    // In a cluster, `history` waits for etcd.
    const [last] = this.store.historyIndex?.upTo(path, revision) ?? (await this.store.history(path, 1));
    if (last) this.committed.set(path, { revision, time: last.time });
    return last?.time;
  }
}
