/**
 * Notifies processes that share a SQLite database of each other's commits. Watchers use inotify on the
 * write-ahead log, and each writer updates the log's timestamps once its commit is readable.
 */
import { type FSWatcher, utimesSync, watch } from 'node:fs';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { recordUnexpected } from '../../host/unexpected-errors.ts';

/**
 * Delays between retries if the log has changed but no new commit is readable yet. SQLite writes the log
 * before the commit becomes visible. The writer may also have died or been stopped before it could update the
 * timestamps.
 */
const retryDelaysMs = [5, 25, 100, 500, 2000];

export class WalSignal {
  readonly #file: string;
  #watcher: FSWatcher | undefined;
  #timer: NodeJS.Timeout | undefined;

  /**
   * `database` is the path of the database file. Its write-ahead log exists as long as any connection is
   * open.
   */
  constructor(database: string) {
    this.#file = `${database}-wal`;
  }

  /** Notifies other processes of a new commit. */
  send(): void {
    const now = new Date();
    try {
      utimesSync(this.#file, now, now);
    } catch {
      // The commit is durable regardless. Watching processes will find it when they retry.
    }
  }

  /**
   * Calls `poll` whenever there may be new commits. `poll` returns whether it found any. The watcher does not
   * keep the process alive. Throws RyokanError if the inotify watch limit is reached.
   */
  start(poll: () => boolean): void {
    if (this.#watcher) return;
    try {
      this.#watcher = watch(this.#file, { persistent: false }, () => this.#look(poll, 0));
    } catch (cause) {
      throw new RyokanError(
        'failed',
        msg`[config.watchFailed] '${this.#file}' cannot be watched for changes: ${textOf(cause)}. If the limit of inotify is reached, raise fs.inotify.max_user_watches or fs.inotify.max_user_instances`,
        { context: { file: this.#file }, cause },
      );
    }
  }

  stop(): void {
    this.#watcher?.close();
    this.#watcher = undefined;
    clearTimeout(this.#timer);
  }

  #look(poll: () => boolean, attempt: number): void {
    if (!this.#watcher) return;
    clearTimeout(this.#timer);
    let found = false;
    try {
      found = poll();
    } catch (error) {
      // The database was busy or out of memory. The next poll picks up the missed changes.
      recordUnexpected(error, 'a look for changes of the configuration');
    }
    const delay = retryDelaysMs[attempt];
    if (found || delay === undefined || !this.#watcher) return;
    this.#timer = setTimeout(() => this.#look(poll, attempt + 1), delay).unref();
  }
}
