/**
 * Manages worker processes and the socket that they connect to. One idle worker is kept as a spare, so that a
 * task starts within milliseconds. When a task keeps the spare, a new spare is started. Each worker runs in
 * its own session, so it survives a daemon restart and reconnects afterwards.
 */
import { rmSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { createServer, type Server, type Socket } from 'node:net';
import { availableParallelism } from 'node:os';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Logger } from '../host/log.ts';
import { threadPoolSize } from '../host/native/compute.ts';
import { mallocTrimEnv } from '../host/process/heap-tuning.ts';
import { launch } from '../host/process/launch.ts';
import { guarded } from '../host/unexpected-errors.ts';
import { deadline } from '../util/deadline.ts';
import { jsonLines, type ToDaemon, type ToWorker } from './messages.ts';
import { SharedWorkers } from './shared-workers.ts';

export interface Worker {
  readonly pid: number;
  readonly pstart: number;
  send(message: ToWorker): void;
  /** Makes the worker exit. Call this only while it has no job. */
  dismiss(): void;
}

export interface WorkerPoolOptions {
  readonly socket: string;
  /** Program and arguments that start a worker. */
  readonly command: readonly string[];
  /** Folder for V8's code cache, which saves a third of a worker's start. Only root may be able to write to it. */
  readonly codeCache?: string | undefined;
  readonly log: Logger;
  /** Called for each message from a worker that runs a task, except `hello`. */
  readonly onMessage: (message: ToDaemon, worker: Worker) => void;
  /** Called for each task of a worker that reconnects after a daemon restart. */
  readonly onAdopted: (upid: string, worker: Worker) => void;
  /** How long a task waits for a worker. Defaults to 2 minutes. */
  readonly workerTimeoutMs?: number;
  /** Overrides the delay before a new spare is started. */
  readonly spareDelayMs?: number;
  /** Called when the connection to a worker closes, which means that its process has exited. */
  readonly onGone: (worker: Worker) => void;
}

/**
 * Time since a task last got a worker, after which a new spare is started. That start keeps a core busy for half a
 * second. A small machine has no free core, so it first gives short tasks the time to return their workers.
 */
const defaultSpareDelay = deadline(availableParallelism() > 4 ? 150 : 1500, 'cpu');
/** Delay before a worker that has exited is replaced. */
const refillDelayMs = 150;
/** Retry delay after a worker failed to start. */
const retryDelayMs = 1000;
/**
 * Maximum number of workers that start concurrently. More would only slow down each other and the running
 * tasks.
 */
const maxStarting = Math.min(4, Math.ceil(availableParallelism() / 2));
/** Maximum number of workers while tasks are short. This many workers are enough to saturate the machine. */
const maxShortTaskWorkers = availableParallelism() + 1;
/**
 * Time window after a worker finishes a task. Within this window, the pool assumes that tasks are short and
 * that more workers will be free soon.
 */
const reuseWindowMs = 1000;
/** Exceeds the number of starts that HA runs at once, whose workers would otherwise be restarted for each batch. */
const maxIdleWorkers = Math.max(8, maxShortTaskWorkers);
/**
 * How long a worker that has run a task stays idle waiting for another one. On a slow CPU, the commands of a script are
 * further apart, and replacing the worker after each of them would cost more than the tasks.
 */
const idleTimeout = deadline(5000, 'cpu');
/** Tolerance for timers that fire early. */
const timerSlackMs = 20;
/** Each worker uses about 60 MB. Beyond this limit, tasks wait for a free worker. */
const maxWorkers = 64;
/** How long a task waits for a worker. On a small machine, a burst of tasks can queue for a long time. */
const defaultWorkerTimeout = deadline(120_000, 'cpu');

export class WorkerPool {
  private server: Server | undefined;
  /** The most recently used worker comes first, because its code is compiled and its connections are open. */
  private readonly idle: Worker[] = [];
  /** Workers that have already run a task. */
  private readonly used = new WeakSet<Worker>();
  /** All connected workers, including idle ones. */
  private readonly connected = new Set<Worker>();
  private readonly waiting: ((worker: Worker) => void)[] = [];
  private readonly shared = new SharedWorkers(() => this.take());
  private starting = 0;
  private lastReuse = Number.NEGATIVE_INFINITY;
  /** Set while the start of a new spare is postponed. */
  private spareTimer: NodeJS.Timeout | undefined;
  private closed = false;

  constructor(private readonly options: WorkerPoolOptions) {}

  async open(): Promise<void> {
    rmSync(this.options.socket, { force: true });
    // Node.js never deletes the entries of earlier builds. Workers also run without the cache.
    if (this.options.codeCache) await rm(this.options.codeCache, { recursive: true }).catch(() => {});
    this.server = createServer((socket) => this.accept(socket));
    await new Promise<void>((resolve, reject) => {
      this.server?.once('error', reject).listen(this.options.socket, resolve);
    });
    this.refill();
  }

  /**
   * Returns a worker for the caller's exclusive use, preferring an idle one. Rejects with 'failed' if none
   * becomes available in time.
   */
  take(): Promise<Worker> {
    const spare = this.idle.shift();
    this.postponeSpare();
    if (spare) return Promise.resolve(spare);
    return new Promise<Worker>((resolve, reject) => {
      const waiter = (worker: Worker) => {
        clearTimeout(timer);
        this.postponeSpare();
        resolve(worker);
      };
      const timer = setTimeout(() => {
        this.waiting.splice(this.waiting.indexOf(waiter), 1);
        reject(noWorkerError(this.connected.size));
      }, this.options.workerTimeoutMs ?? defaultWorkerTimeout.ms());
      this.waiting.push(waiter);
      this.refill();
    });
  }

  /** Like `take`, but the worker may also run the tasks of other callers of this method. */
  takeShared(): Promise<Worker> {
    return this.shared.take();
  }

  /** Ends the use of a worker for one task. A spent worker exits after its last task. */
  release(worker: Worker, isSpent: boolean): void {
    const state = this.shared.release(worker, isSpent);
    if (state === 'spent') worker.dismiss();
    else if (state === 'idle') this.handleIdle(worker);
  }

  close(): void {
    this.closed = true;
    this.server?.close();
    // An idle worker exits when its connection closes. Busy workers keep running and reconnect later.
    for (const worker of this.idle) worker.dismiss();
    // A worker that is still starting has no task. It would open the databases after the node has stopped, and
    // recreate them if they have been moved away, as a restore of the configuration does.
    for (const pid of this.pendingPids) process.kill(pid, 'SIGKILL');
    this.pendingPids.clear();
  }

  private postponeSpare(): void {
    clearTimeout(this.spareTimer);
    this.spareTimer = setTimeout(() => {
      this.spareTimer = undefined;
      this.refill();
    }, this.options.spareDelayMs ?? defaultSpareDelay.ms()).unref();
  }

  private refillIn(delay: number): void {
    if (!this.closed) setTimeout(() => this.refill(), delay).unref();
  }

  private refill(): void {
    const wanted = this.waiting.length + (this.spareTimer && this.connected.size > 0 ? 0 : 1);
    // Limit the pool size while tasks are short. Starting a worker takes longer than a short task and uses
    // CPU time that the running tasks need.
    const hasShortTasks = performance.now() - this.lastReuse < reuseWindowMs;
    const limit = hasShortTasks && this.waiting.length > 0 ? maxShortTaskWorkers : maxWorkers;
    const canStart = () => this.starting < maxStarting && this.connected.size + this.starting < limit;
    while (!this.closed && this.idle.length + this.starting < wanted && canStart()) this.startOne();
    // Check again later, because a task that is queued behind long-running tasks does need a new worker.
    if (limit === maxShortTaskWorkers) this.refillIn(reuseWindowMs);
  }

  private startOne(): void {
    const [program, ...args] = this.options.command as [string, ...string[]];
    this.starting++;
    const env = {
      ...process.env,
      ...mallocTrimEnv,
      NODE_COMPILE_CACHE: this.options.codeCache,
      // Enlarge the libuv thread pool, so that file operations do not queue behind backup compression.
      UV_THREADPOOL_SIZE: String(threadPoolSize),
    };
    const { child } = launch(program, args, { env, stdout: 'inherit', stderr: 'inherit' });
    child.on('error', (error) => {
      this.starting--;
      this.options.log.error({ err: error }, 'could not start a worker');
      this.refillIn(retryDelayMs);
    });
    child.on('exit', (code, signal) => {
      if (this.pendingPids.delete(child.pid ?? -1)) {
        this.starting--;
        this.options.log.error({ code, signal }, 'a worker ended before it was ready');
        this.refillIn(retryDelayMs);
      }
    });
    if (child.pid !== undefined) this.pendingPids.add(child.pid);
  }

  /** PIDs of workers that have started but not yet connected. */
  private readonly pendingPids = new Set<number>();

  private accept(socket: Socket): void {
    let worker: Worker | undefined;
    socket.on('error', () => socket.destroy());
    socket.on(
      'data',
      jsonLines<ToDaemon>(
        guarded('a message of a worker', (message) => {
          if (message.type === 'hello') {
            worker = this.handleHello(socket, message);
          } else if (worker && message.type === 'idle') this.release(worker, message.isSpent === true);
          else if (worker) this.options.onMessage(message, worker);
        }),
      ),
    );
    socket.on('close', () => {
      if (!worker) return;
      this.connected.delete(worker);
      this.shared.forget(worker);
      const spare = this.idle.indexOf(worker);
      if (spare >= 0) this.idle.splice(spare, 1);
      else this.options.onGone(worker);
      this.refillIn(spare >= 0 ? retryDelayMs : refillDelayMs);
    });
  }

  /**
   * Reuses a worker that has finished its task, so that one process can serve a series of short tasks. If no
   * task arrives for a while, a fresh spare replaces it.
   */
  private handleIdle(worker: Worker): void {
    this.lastReuse = performance.now();
    const waiter = this.waiting.shift();
    if (waiter) return waiter(worker);
    if (this.idle.length >= maxIdleWorkers) return worker.dismiss();
    this.used.add(worker);
    this.idle.unshift(worker);
    setTimeout(() => this.trim(), idleTimeout.ms()).unref();
  }

  /**
   * Replaces used workers with a fresh spare after a burst, which frees the memory that their tasks left
   * behind.
   */
  private trim(): void {
    if (this.closed || performance.now() - this.lastReuse < idleTimeout.ms() - timerSlackMs) return;
    // If no idle worker has run a task, there is nothing to replace. Leave it to `refill` to decide how many
    // workers to start.
    if (!this.idle.some((worker) => this.used.has(worker))) return;
    const fresh = this.idle.find((worker) => !this.used.has(worker));
    // Keep a used worker until the fresh spare is ready, so that a new task does not have to wait.
    if (!fresh && this.starting === 0) this.startOne();
    const kept = [fresh ?? this.idle[0]].filter((worker) => worker !== undefined);
    const rest = this.idle.filter((worker) => !kept.includes(worker));
    this.idle.splice(0, this.idle.length, ...kept);
    for (const worker of rest) worker.dismiss();
  }

  private handleHello(socket: Socket, hello: ToDaemon & { type: 'hello' }): Worker {
    const worker: Worker = {
      pid: hello.pid,
      pstart: hello.pstart,
      send: (message) => socket.write(`${JSON.stringify(message)}\n`),
      // A worker without a job exits when its connection closes.
      dismiss: () => socket.destroy(),
    };
    this.connected.add(worker);
    if (this.pendingPids.delete(hello.pid)) this.starting--;
    if (hello.upid !== undefined) {
      const upids = [hello.upid, ...(hello.otherUpids ?? [])];
      this.shared.adopt(worker, upids.length);
      for (const upid of upids) this.options.onAdopted(upid, worker);
      return worker;
    }
    const waiter = this.waiting.shift();
    if (waiter) waiter(worker);
    else this.idle.push(worker);
    this.refill();
    this.trim();
    return worker;
  }
}

function noWorkerError(present: number): RyokanError {
  const reason =
    present >= maxWorkers
      ? msg`[task.tooMany] ${present} tasks are already running; wait until some of them have finished`
      : msg`[task.noProcess] its process could not be started; see the daemon's log`;
  return new RyokanError(
    'failed',
    msg`[task.notStarted] got no worker upid - the task was not started: ${reason}`,
  );
}
