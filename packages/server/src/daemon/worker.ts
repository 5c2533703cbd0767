/**
 * Worker process that connects to the daemon, waits for a job and runs it. The worker loads its code and
 * connects in advance, so that a task starts within milliseconds. It survives a daemon restart and reconnects
 * afterward. After a successful task, the daemon may give the worker another task instead of letting it exit.
 */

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
    lockOwner: () => worker?.job?.upid ?? 'worker',
    logToTask: (line) => worker?.running?.log(line),
    tasks: () => noTasks,
  });
  worker = new TaskWorker(core);
  await worker.start();
}

class TaskWorker {
  job: Job | undefined;
  running: TaskContext | undefined;
  private abort = new AbortController();
  private socket: Socket | undefined;

  private administration: Promise<void> | undefined;

  constructor(private readonly core: Core) {
    core.undos.defineOnDemand(() => this.loadAdministration());
  }

  private loadAdministration(): Promise<void> {
    this.administration ??= import('./administration.ts').then(({ registerAdministration }) =>
      registerAdministration(this.core),
    );
    return this.administration;
  }

  async start(): Promise<void> {
    process.on('SIGTERM', () => {
      if (!this.job) process.exit(0);
      this.abort.abort();
    });
    process.on('SIGINT', () => {});
    process.title = 'ryokan-worker';

    if (!(await this.connectDaemon())) process.exit(1);
    if (!this.job) {
      await warmUpVmStart(this.core.services).catch((error: unknown) =>
        this.core.services.log.warn({ err: error }, 'the rehearsal of a start failed'),
      );
    }
    compactHeapWhenIdle(() => !this.job);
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
        this.send({ type: 'hello', pid: process.pid, pstart, ...(this.job ? { upid: this.job.upid } : {}) });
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
    if (!this.job) process.exit(0);
    await waitUntil(() => this.connectDaemon(), { intervalMs: 250 });
  }

  private receive(message: ToWorker): void {
    // If there is no job, the stop request was meant for the task that just ended.
    if (message.type === 'stop') {
      if (this.job) this.abort.abort();
    } else if (!this.job) {
      this.job = message.job;
      void this.work(message.job);
    }
  }

  private async work(current: Job): Promise<void> {
    const { table, undos, db } = this.core;
    const succeeded = await runTask(
      current,
      async (task) => {
        if (!table.get(current.method)) await this.loadAdministration();
        const entry = table.get(current.method);
        if (entry?.kind !== 'task') throw new Error(`'${current.method}' is not a task`);
        this.running = task;
        const action = current.action && { ...current.action, upid: current.upid };
        await withAction(current.user, action, () => entry.handler.run(current.params as never, task));
      },
      {
        db,
        logFolder: this.core.services.paths.taskLogs,
        undos,
        signal: this.abort.signal,
        send: (message) => this.send(message),
        cleanUp: () => this.core.services.storage.releaseClaimedVolumes(),
      },
    );
    // Reuse the process only after a success, because a failed task may leave it in an unknown state.
    if (succeeded && !this.abort.signal.aborted && this.socket?.writable) {
      this.job = undefined;
      this.abort = new AbortController();
      this.send({ type: 'idle' });
      return;
    }
    this.socket?.removeAllListeners('close');
    // Flush the `end` message to the daemon before exiting.
    if (this.socket) this.socket.end(() => process.exit(0));
    else process.exit(0);
  }
}
