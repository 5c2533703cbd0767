/**
 * Worker process that connects to the daemon, waits for a job and runs it. The worker loads its code and
 * connects in advance, so that a task starts within milliseconds. It survives a daemon restart and reconnects
 * afterward. After a successful task, the daemon may give the worker another task instead of letting it exit.
 * Some tasks run side by side in one worker (tasks/shared-workers.ts).
 */

import { AsyncLocalStorage } from 'node:async_hooks';
import { flushCompileCache } from 'node:module';
import { connect, type Socket } from 'node:net';
import { withAction } from '../config-store/action.ts';
import { warmUpVmStart } from '../guests/qemu/lifecycle/warm-up.ts';
import { compactHeapWhenIdle } from '../host/process/heap-tuning.ts';
import { processStat } from '../host/process/procfs.ts';
import { type Job, jsonLines, type ToDaemon, type ToWorker } from '../tasks/messages.ts';
import { runTask } from '../tasks/run-task.ts';
import type { TaskContext } from '../tasks/task.ts';
import type { Tasks } from '../tasks/tasks.ts';
import { waitUntil } from '../util/wait-until.ts';
import { type Core, createCore } from './composition.ts';

/** A worker cannot start other tasks. A task calls the underlying operation directly instead. */
const noTasks: Tasks = {
  start: () => Promise.reject(new Error('a worker cannot start tasks')),
  list: () => ({ rows: [], total: 0 }),
  get: () => undefined,
  log: async () => ({ lines: [], total: 0 }),
  logTexts: async () => new Map(),
  stop: async () => {},
  wait: () => Promise.reject(new Error('a worker cannot wait for tasks')),
};

export async function runWorker(dataDir: string): Promise<void> {
  let worker: TaskWorker | undefined;
  // The core is created before a job arrives, because it is the slow part of startup.
  const core = await createCore({
    dataDir,
    role: 'worker',
    lockOwner: () => worker?.calling()?.job.upid ?? 'worker',
    logToTask: (line) => worker?.calling()?.context?.log(line),
    tasks: () => noTasks,
  });
  worker = new TaskWorker(core);
  await worker.start();
}

interface RunningJob {
  readonly job: Job;
  readonly abort: AbortController;
  context?: TaskContext;
}

class TaskWorker {
  private readonly jobs = new Map<string, RunningJob>();
  private readonly callingUpid = new AsyncLocalStorage<string>();
  private socket: Socket | undefined;

  private standby: Promise<void> | undefined;
  private administration: Promise<void> | undefined;

  constructor(private readonly core: Core) {
    core.undos.defineOnDemand(() => this.loadAdministration());
  }

  /** Returns the job for which the caller runs. A callback of a connection that an earlier job has opened runs for none. */
  calling(): RunningJob | undefined {
    if (this.jobs.size === 1) return this.jobs.values().next().value;
    return this.jobs.get(this.callingUpid.getStore() ?? '');
  }

  /** Standbys are updated all day, and loading the other rare handlers would take a large part of each update. */
  private loadStandby(): Promise<void> {
    this.standby ??= import('../api/handlers/backup/standby.ts').then(({ standbyHandlers }) =>
      standbyHandlers(this.core.table, this.core.services),
    );
    return this.standby;
  }

  private loadAdministration(): Promise<void> {
    this.administration ??= import('./administration.ts').then(({ registerAdministration }) =>
      registerAdministration(this.core),
    );
    return this.administration;
  }

  async start(): Promise<void> {
    process.on('SIGTERM', () => {
      if (this.jobs.size === 0) process.exit(0);
      for (const { abort } of this.jobs.values()) abort.abort();
    });
    process.on('SIGINT', () => {});
    process.title = 'ryokan-worker';

    if (!(await this.connectDaemon())) process.exit(1);
    if (this.jobs.size === 0) {
      await warmUpVmStart(this.core.services).catch((error: unknown) =>
        this.core.services.log.warn({ err: error }, 'the rehearsal of a start failed'),
      );
    }
    // Node.js would write the cache only on exit, and keep it in memory until then.
    flushCompileCache();
    compactHeapWhenIdle(() => this.jobs.size === 0);
  }

  private send(message: ToDaemon): void {
    if (this.socket?.writable) this.socket.write(`${JSON.stringify(message)}\n`);
  }

  private connectDaemon(): Promise<boolean> {
    return new Promise((resolve) => {
      const attempt = connect(this.core.services.paths.workerSocket);
      attempt.once('error', () => resolve(false));
      attempt.once('connect', () => {
        this.socket = attempt;
        const pstart = processStat(process.pid)?.startTime ?? 0;
        const [upid, ...otherUpids] = this.jobs.keys();
        this.send({ type: 'hello', pid: process.pid, pstart, upid, otherUpids });
        attempt.on(
          'data',
          jsonLines<ToWorker>((message) => this.receive(message)),
        );
        attempt.once('close', () => void this.lostDaemon());
        resolve(true);
      });
    });
  }

  private async lostDaemon(): Promise<void> {
    // An idle worker has no reason to wait for the daemon to return.
    if (this.jobs.size === 0) process.exit(0);
    await waitUntil(() => this.connectDaemon(), { intervalMs: 250 });
  }

  private receive(message: ToWorker): void {
    // The task may have ended before the stop request arrived.
    if (message.type === 'stop') return this.jobs.get(message.upid)?.abort.abort();
    const running = { job: message.job, abort: new AbortController() };
    this.jobs.set(message.job.upid, running);
    void this.callingUpid.run(message.job.upid, () => this.work(running));
  }

  private async work(running: RunningJob): Promise<void> {
    const { job: current, abort } = running;
    const { table, undos, db } = this.core;
    const succeeded = await runTask(
      current,
      async (task) => {
        if (!table.get(current.method)) await this.loadStandby();
        if (!table.get(current.method)) await this.loadAdministration();
        const entry = table.get(current.method);
        if (entry?.kind !== 'task') throw new Error(`'${current.method}' is not a task`);
        running.context = task;
        const action = current.action && { ...current.action, upid: current.upid };
        await withAction(current.user, action, () => entry.handler.run(current.params as never, task));
      },
      {
        db,
        logFolder: this.core.services.paths.taskLogs,
        undos,
        signal: abort.signal,
        send: (message) => this.send(message),
        cleanUp: () => this.core.services.storage.releaseClaimedVolumes(),
      },
    );
    this.jobs.delete(current.upid);
    // Reuse the process only after a success, because a failed task may leave it in an unknown state.
    const isSpent = !succeeded || abort.signal.aborted;
    // A shared worker must not exit by itself, because the daemon may already have sent it another job.
    const staysConnected = this.socket?.writable && (!isSpent || current.isShared);
    if (staysConnected || this.jobs.size > 0) return this.send({ type: 'idle', isSpent });
    this.socket?.removeAllListeners('close');
    // Flush the `end` message to the daemon before exiting.
    if (this.socket) this.socket.end(() => process.exit(0));
    else process.exit(0);
  }
}
