/**
 * Retries the undos that could not run because the cluster was unreachable, or that were postponed because their guest
 * was busy. Their records survive a restart in node.db.
 */
import { parseUpid } from '@ryokan/api/schema/upid.ts';
import type { AnyText } from '@ryokan/api/text.ts';
import type { Logger } from '../host/log.ts';
import { waitUntil } from '../util/wait-until.ts';
import type { NodeDb } from './node-db.ts';
import { TaskLogWriter } from './task-log.ts';
import type { TaskRow } from './tasks.ts';
import { deferredPrefix, UndoReport, type UndoTable } from './undo.ts';

const retryIntervalMs = 2000;

interface Options {
  readonly db: NodeDb;
  readonly undos: UndoTable;
  readonly logFolder: string;
  readonly log: Logger;
}

export class DeferredUndos {
  private timer: NodeJS.Timeout | undefined;
  private closed = false;
  /** The retries that are running or queued, by UPID. */
  private readonly retries = new Map<
    string,
    { readonly guests: readonly string[]; readonly done: Promise<void> }
  >();

  constructor(
    private readonly options: Options,
    private readonly workerTasks: () => readonly TaskRow[],
  ) {}

  open(): void {
    if (this.closed) return;
    this.timer = setTimeout(() => {
      try {
        this.startRetries();
      } catch (error) {
        this.logFailure(error);
      }
      this.open();
    }, retryIntervalMs).unref();
  }

  close(): void {
    this.closed = true;
    clearTimeout(this.timer);
  }

  /** Resolves when no undo waits for the cluster. A hung guest must not delay the node's start. Stays pending after `close`. */
  async settled(): Promise<void> {
    const isSettled = () =>
      !this.closed && this.options.db.deferredTasks().every((upid) => this.postponedIn(upid));
    await waitUntil(isSettled, { intervalMs: 100, ref: false });
  }

  /** Returns `cluster` or `standalone` if the task's next undo was postponed, depending on the node's state then. */
  private postponedIn(upid: string) {
    return this.options.db.newestUndo(`${deferredPrefix}${upid}`)?.args.postponed;
  }

  private logFailure(err: unknown): void {
    this.options.log.error({ err }, 'retrying deferred undos failed');
  }

  /** Tasks of the same guest are retried newest first. The others run concurrently, so a hung storage delays only its guests. */
  private startRetries(): void {
    for (const upid of this.options.db.deferredTasks()) {
      if (this.retries.has(upid)) continue;
      const guests = this.guestsOf(upid);
      const ahead = [...this.retries.values()].filter((other) =>
        other.guests.some((id) => guests.includes(id)),
      );
      const done = Promise.all(ahead.map((other) => other.done))
        .then(() => this.retry(upid))
        .catch((error: unknown) => this.logFailure(error))
        .finally(() => this.retries.delete(upid));
      this.retries.set(upid, { guests, done });
    }
  }

  /** Returns the VMIDs that a task or its undos name. All tasks without one share the queue `node`. */
  private guestsOf(upid: string): string[] {
    const named = this.options.db
      .undoArgs(`${deferredPrefix}${upid}`)
      .flatMap((args) => [
        String(args.vmid),
        ...(JSON.stringify(args).match(/(?<=\b(?:vm|base|subvol|basevol)-)\d+/g) ?? []),
      ]);
    const vmids = [parseUpid(upid)?.id ?? '', ...named].flatMap((id) => /^\d+/.exec(id)?.[0] ?? []);
    return vmids.length > 0 ? vmids : ['node'];
  }

  private async retry(upid: string): Promise<void> {
    if (this.closed) return;
    const { db, undos, logFolder, log } = this.options;
    const key = `${deferredPrefix}${upid}`;
    const report = (line: AnyText) =>
      db.task(upid) ? new TaskLogWriter(logFolder, upid).line(line) : log.info(String(line));
    if (!undos.cluster.isClustered && this.postponedIn(upid) !== 'standalone') {
      // The node has left its cluster and no longer sees the other nodes' guests. It cannot tell which
      // resources those guests use, so the undos are dropped.
      const tell = new UndoReport(report);
      for (let undo = db.newestUndo(key); undo; undo = db.newestUndo(key)) {
        log.warn({ upid, undo: undo.name, args: undo.args }, 'not reverted');
        tell.droppedAfterLeave();
        db.removeUndo(undo.seq);
      }
    } else if (!this.isBusy(upid, key)) await undos.runAll(db, key, report, { interrupted: true });
  }

  /**
   * Returns true if the undos must wait for a running task. A newer task of the same guest may have reused a
   * volume name that is not in the guest's config yet.
   */
  private isBusy(upid: string, key: string): boolean {
    const numbers = JSON.stringify(this.options.db.undoArgs(key)).match(/\d+/g) ?? ([] as string[]);
    // A backup job may continue with other guests for hours, while this guest is paused.
    const waitsForOwnTask = !this.postponedIn(upid);
    return this.workerTasks().some(
      (task) => (waitsForOwnTask && task.upid === upid) || numbers.includes(task.id),
    );
  }
}
