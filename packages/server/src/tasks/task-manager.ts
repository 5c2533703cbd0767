/**
 * Manages tasks in the daemon. Starts them in workers, tracks their state and cleans up after workers that
 * died.
 */

import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import type { Method, ParamsOf } from '@ryokan/api/method.ts';
import { formatUpid } from '@ryokan/api/schema/upid.ts';
import { type AnyText, msg, type WireText } from '@ryokan/api/text.ts';
import { currentAction } from '../config-store/action.ts';
import { assertNotDryRun, skipInDryRun } from '../config-store/dry-run.ts';
import { type LinePage, readLines } from '../host/line-file.ts';
import type { Logger } from '../host/log.ts';
import { isAlive, processStat } from '../host/process/procfs.ts';
import { DeferredUndos } from './deferred-undos.ts';
import type { LogLine, ToDaemon } from './messages.ts';
import { inlinePrefix, type NodeDb } from './node-db.ts';
import { killProcessGroup } from './process-group.ts';
import { interrupted, taskError, workerEnded } from './run-task.ts';
import { sharesWorker } from './shared-workers.ts';
import { TaskLogWriter, taskLogPath, taskLogTexts } from './task-log.ts';
import { trimTasks } from './task-retention.ts';
import type { TaskFilter, TaskRow, Tasks, TaskUser } from './tasks.ts';
import { deferredPrefix, type UndoRecord, type UndoRecords, type UndoTable, undoRecords } from './undo.ts';
import { type Worker, WorkerPool } from './worker-pool.ts';

export interface TaskManagerOptions {
  readonly node: string;
  readonly db: NodeDb;
  readonly logFolder: string;
  readonly socket: string;
  readonly workerCommand: readonly string[];
  /** See `WorkerPoolOptions`. */
  readonly workerTimeoutMs?: number;
  readonly codeCache?: string;
  readonly undos: UndoTable;
  readonly log: Logger;
  /** Called when a task starts, ends or reports progress. */
  readonly onTask: (row: TaskRow) => void;
  /** Called once when a task starts and once when it ends. */
  readonly onBeginOrEnd?: (row: TaskRow) => void;
  readonly onLog: (row: TaskRow, line: LogLine) => void;
  /** Called after the undos of a task whose worker has died, before the task ends. */
  readonly afterWorkerDeath?: () => Promise<void>;
}

interface RunningTask {
  row: TaskRow;
  worker: Worker | undefined;
  /** Stops the task. Set only for inline tasks. */
  readonly stop?: (status: AnyText) => void;
  readonly waiters: Set<(row: TaskRow) => void>;
  /** Set if the task must stop as soon as its worker has reconnected. */
  isStopDue?: true;
}

/** The index is trimmed each time this many tasks have ended. */
const trimEvery = 500;
/** Time that a worker has to reconnect after a daemon restart. */
const reconnectTimeoutMs = 5000;
/** Retry delay if the end of a task could not be recorded. */
const retryDelayMs = 5000;
/** In a cluster, how long daemon startup waits for the undos of interrupted tasks. */
const startupUndoWaitMs = 3000;
/** Exit status of an inline task whose daemon exited. */
const daemonEnded = msg`[task.daemonEnded] the node was stopped`;

const now = (): number => Math.floor(Date.now() / 1000);

export class TaskManager implements Tasks {
  private readonly running = new Map<string, RunningTask>();
  private readonly pool: WorkerPool;
  private readonly deferred: DeferredUndos;
  private recovery: Promise<void> = Promise.resolve();
  private endedSinceTrim = 0;

  constructor(private readonly options: TaskManagerOptions) {
    this.deferred = new DeferredUndos(options, () =>
      [...this.running.values()].filter((task) => !task.stop).map((task) => task.row),
    );
    this.pool = new WorkerPool({
      socket: options.socket,
      command: options.workerCommand,
      codeCache: options.codeCache,
      log: options.log,
      ...(options.workerTimeoutMs === undefined ? {} : { workerTimeoutMs: options.workerTimeoutMs }),
      onMessage: (message) => this.receive(message),
      onAdopted: (upid, worker) => this.adopt(upid, worker),
      onGone: (worker) => void this.workerGone(worker),
    });
  }

  /**
   * Adopts the tasks that survived a daemon restart, cleans up after the tasks that died, and starts the
   * spare worker.
   */
  async open(): Promise<void> {
    const { db } = this.options;
    db.endInline(String(daemonEnded), now());
    const dead: TaskRow[] = [];
    for (const row of db.running()) {
      if (isAlive(row.pid, row.pstart))
        this.running.set(row.upid, { row, worker: undefined, waiters: new Set() });
      else dead.push(row);
    }
    await this.pool.open();
    for (const row of dead) this.running.set(row.upid, { row, worker: undefined, waiters: new Set() });
    this.recovery = this.recover(dead);
    // In a cluster, limit the wait. The undos wait for other nodes, and those nodes may be waiting for this
    // daemon to start.
    if (this.options.undos.cluster.isClustered)
      await Promise.race([this.recovery, sleep(startupUndoWaitMs, undefined, { ref: false })]);
    else await this.recovery;
    await this.trim();
  }

  private async recover(dead: readonly TaskRow[]): Promise<void> {
    for (const row of dead) await this.finishDeadTask(row);
    this.watchUnconnected();
    this.deferred.open();
  }

  /** Resolves when the undos of all interrupted tasks have run. In a cluster, that requires a quorum. */
  async undosSettled(): Promise<void> {
    await this.recovery;
    await this.deferred.settled();
  }

  async start<M extends Method>(
    method: M,
    params: ParamsOf<M>,
    taskUser: TaskUser,
    undo: readonly UndoRecord[] = [],
    taskId?: string,
  ): Promise<string> {
    assertNotDryRun(`the start of a task of ${method.id}`);
    const declared = method.task;
    if (!declared) throw new Error(`method ${method.id} is not a task`);
    const values = params as Record<string, unknown>;
    const id = taskId ?? (declared.id === undefined ? '' : String(values[declared.id] ?? ''));
    const { when } = declared;
    const type = when && values[when.param] ? when.type : declared.type;
    const [user, listedUser] =
      typeof taskUser === 'string' ? [taskUser, taskUser] : ['root@pam', taskUser.startedBy];
    const { worker, row } = await this.prepare(type, id, listedUser, method.id, undo);
    this.running.set(row.upid, { row, worker, waiters: new Set() });
    const job = { upid: row.upid, method: method.id, params: values, user, action: currentAction() };
    worker.send({ type: 'job', job: { ...job, isShared: sharesWorker(type) } });
    this.options.onTask(row);
    return row.upid;
  }

  /**
   * Acquires a worker and adds the task to the index. On failure, rolls back the caller's preparation by
   * running `undo`.
   */
  private async prepare(
    type: string,
    id: string,
    user: string,
    method: string,
    undo: readonly UndoRecord[],
  ): Promise<{ worker: Worker; row: TaskRow }> {
    let worker: Worker | undefined;
    try {
      worker = await (sharesWorker(type) ? this.pool.takeShared() : this.pool.take());
      const row = this.register(type, id, user, worker, method);
      for (const record of undo) this.options.db.addUndo(row.upid, this.options.undos.withGuestUid(record));
      return { worker, row };
    } catch (error) {
      if (worker) this.pool.release(worker, true);
      await this.rollBack(undo);
      throw error;
    }
  }

  /**
   * Reverts changes that do not belong to a task. These come from a synchronous update, or from preparing a
   * task that then failed to start.
   */
  async rollBack(undo: readonly UndoRecord[]): Promise<void> {
    const { db, undos, log } = this.options;
    const key = `daemon:${randomUUID()}`;
    const records = undoRecords(undo);
    // Only deferred undos are written to node.db, because a full disk must not prevent the remaining undos
    // from running.
    const deferred: UndoRecord[] = [];
    const updateUndo: UndoRecords['updateUndo'] = (seq, upid, args) => {
      records.updateUndo(seq, upid, args);
      const name = undo[seq]?.name;
      if (name && upid !== key) deferred.unshift({ name, args });
    };
    await undos.runAll({ ...records, updateUndo }, key, (line) => log.warn(String(line)));
    for (const record of deferred) db.addUndo(`${deferredPrefix}${key}`, record);
  }

  /**
   * Registers a task that runs inside the daemon and does no work itself, such as an open console. `onStop`
   * is called when the task is stopped, after it has been marked as ended.
   */
  inline(
    type: string,
    id: string,
    user: string,
    onStop: () => void,
  ): { upid: string; end(status: AnyText): void } {
    assertNotDryRun(`a task ${type}`);
    const pstart = processStat(process.pid)?.startTime ?? 0;
    const row = this.register(type, id, user, { pid: process.pid, pstart }, `${inlinePrefix}${type}`);
    const end = (status: AnyText) =>
      void this.retryUntilSuccess(() => {
        if (this.options.db.endTask(row.upid, status, now())) this.ended(task);
      });
    const stop = (status: AnyText) => {
      end(status);
      onStop();
    };
    const task: RunningTask = { row, worker: undefined, stop, waiters: new Set() };
    this.running.set(row.upid, task);
    this.options.onTask(row);
    return { upid: row.upid, end };
  }

  list(filter: TaskFilter = {}): { rows: TaskRow[]; total: number } {
    const { rows, total } = this.options.db.list(filter);
    return { rows: rows.map((row) => this.running.get(row.upid)?.row ?? row), total };
  }

  get(upid: string): TaskRow | undefined {
    return this.running.get(upid)?.row ?? this.options.db.task(upid);
  }

  log(upid: string, start: number, limit: number): Promise<LinePage> {
    return readLines(taskLogPath(this.options.logFolder, upid), start, limit);
  }

  logTexts(upid: string): Promise<ReadonlyMap<string, WireText>> {
    return taskLogTexts(this.options.logFolder, upid);
  }

  async stop(upid: string): Promise<void> {
    const task = this.running.get(upid);
    if (!task || skipInDryRun(`stops the task ${upid}`)) return;
    if (task.stop) task.stop(interrupted);
    else if (task.worker) task.worker.send({ type: 'stop', upid });
    // The worker has not reconnected yet after a daemon restart. A signal would stop all of its tasks.
    else if (sharesWorker(task.row.type)) task.isStopDue = true;
    else if (isAlive(task.row.pid, task.row.pstart)) process.kill(task.row.pid, 'SIGTERM');
  }

  wait(upid: string, signal?: AbortSignal): Promise<TaskRow> {
    const task = this.running.get(upid);
    if (!task) {
      const row = this.options.db.task(upid);
      return row
        ? Promise.resolve(row)
        : Promise.reject(new RyokanError('not-found', msg`[task.missing] no such task '${upid}'`));
    }
    return new Promise((resolve, reject) => {
      if (signal?.aborted) return reject(signal.reason);
      const giveUp = () => {
        task.waiters.delete(resolve);
        reject(signal?.reason);
      };
      task.waiters.add(resolve);
      signal?.addEventListener('abort', giveUp, { once: true });
    });
  }

  close(): void {
    this.pool.close();
    this.deferred.close();
    for (const task of [...this.running.values()]) task.stop?.(daemonEnded);
  }

  /**
   * Adds a new task to the index. If the same process starts identical tasks within one second, the start
   * time is incremented to keep the UPID unique.
   */
  private register(
    type: string,
    id: string,
    user: string,
    process: { pid: number; pstart: number },
    method: string,
  ): TaskRow {
    const { node, db } = this.options;
    const { pid, pstart } = process;
    let starttime = now();
    let upid = formatUpid({ node, pid, pstart, starttime, type, id, user });
    while (db.task(upid)) upid = formatUpid({ node, pid, pstart, starttime: ++starttime, type, id, user });
    const row: TaskRow = { upid, node, pid, pstart, starttime, type, id, user };
    db.insertTask(row, method);
    this.options.onBeginOrEnd?.(row);
    return row;
  }

  private receive(message: ToDaemon): void {
    if (message.type === 'hello' || message.type === 'idle') return;
    const task = this.running.get(message.upid);
    if (!task) return;
    if (message.type === 'log') this.options.onLog(task.row, message.line);
    else if (message.type === 'progress') {
      const { fraction, note, texts } = message;
      const step = note === undefined ? {} : { note, ...(texts ? { texts } : {}) };
      task.row = { ...task.row, progress: fraction, ...step };
      this.options.onTask(task.row);
    } else this.ended(task);
  }

  private ended(task: RunningTask): void {
    const row = this.options.db.task(task.row.upid) ?? task.row;
    this.running.delete(row.upid);
    this.options.onTask(row);
    this.options.onBeginOrEnd?.(row);
    for (const resolve of task.waiters) resolve(row);
    if (++this.endedSinceTrim >= trimEvery) this.inBackground(this.trim());
  }

  private async trim(): Promise<void> {
    this.endedSinceTrim = 0;
    await trimTasks(this.options.db, this.options.logFolder);
  }

  private adopt(upid: string, worker: Worker): void {
    const task = this.running.get(upid);
    if (!task) return;
    task.worker = worker;
    if (task.isStopDue) worker.send({ type: 'stop', upid });
  }

  private async workerGone(worker: Worker): Promise<void> {
    const tasks = [...this.running.values()].filter((task) => task.worker === worker);
    // The undos of one guest must not wait for those of another.
    await Promise.all(tasks.map(({ row }) => this.finishDeadTask(row)));
  }

  /**
   * Polls tasks whose worker was alive at daemon startup but has not reconnected yet. If such a worker exits,
   * its task is cleaned up. Polling stops when no such task is left.
   */
  private watchUnconnected(): void {
    const unconnected = () => [...this.running.values()].filter((task) => !task.worker && !task.stop);
    if (unconnected().length === 0) return;
    setTimeout(() => this.inBackground(check()), reconnectTimeoutMs).unref();
    const check = async () => {
      for (const { row } of unconnected()) {
        // A shared worker outlives a task that it has finished before it could reconnect.
        const hasEnded = this.options.db.task(row.upid)?.endtime !== undefined;
        if (hasEnded || !isAlive(row.pid, row.pstart)) await this.finishDeadTask(row);
      }
      this.watchUnconnected();
    };
  }

  /**
   * Retries `work` until it succeeds, so that a full disk or a locked database cannot leave a task marked as
   * running forever.
   */
  private async retryUntilSuccess(work: () => void | Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      this.options.log.error({ err: error }, 'the end of a task could not be recorded; trying again');
      setTimeout(() => void this.retryUntilSuccess(work), retryDelayMs).unref();
    }
  }

  /** Logs a failure, such as a full disk, instead of letting it crash the daemon. */
  private inBackground(work: Promise<void>): void {
    work.catch((error: unknown) => this.options.log.error({ err: error }, 'cleaning up after tasks failed'));
  }

  /**
   * Ends a task whose worker has died and rolls back its changes. Its locks are already free, because their
   * owner is dead.
   */
  private finishDeadTask(row: TaskRow): Promise<void> {
    const { db, undos, logFolder } = this.options;
    return this.retryUntilSuccess(async () => {
      if (db.task(row.upid)?.endtime === undefined) {
        const writer = new TaskLogWriter(logFolder, row.upid);
        await killProcessGroup(row.pid, row.pstart);
        await undos.runAll(db, row.upid, (line) => writer.line(line), { interrupted: true });
        await this.options.afterWorkerDeath?.();
        const status = workerEnded;
        writer.line(taskError(status));
        db.endTask(row.upid, status, now());
      }
      this.ended(this.running.get(row.upid) ?? { row, worker: undefined, waiters: new Set() });
    });
  }
}
