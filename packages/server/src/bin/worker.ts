/**
 * Worker process that connects to the daemon, waits for a job and runs it. It loads and connects in advance,
 * so that a task starts within milliseconds. It survives a daemon restart and reconnects afterwards. After a
 * successful task, the daemon may give it another one instead of letting it exit.
 */
import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Core, createCore } from '../daemon/composition.ts';
import { warmUpVmStart } from '../guests/qemu/lifecycle/warm-up.ts';
import { dataPaths } from '../host/paths.ts';
import { collectAfterStart, unsetMallocTrimEnv } from '../host/process/heap-tuning.ts';
import { processStat } from '../host/process/procfs.ts';
import { type Job, jsonLines, type ToDaemon, type ToWorker } from '../tasks/messages.ts';
import { runTask } from '../tasks/run-task.ts';
import type { TaskContext } from '../tasks/task.ts';
import type { Tasks } from '../tasks/tasks.ts';

unsetMallocTrimEnv();
const dataDir = process.argv[2] ?? '';
const paths = dataPaths(dataDir);
let abort = new AbortController();
let job: Job | undefined;
let running: TaskContext | undefined;
let socket: Socket | undefined;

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

/** Created before a job arrives, because this is the slow part of startup. */
const core: Core = await createCore({
  dataDir,
  role: 'worker',
  lockOwner: () => job?.upid ?? 'worker',
  logToTask: (line) => running?.log(line),
  tasks: () => noTasks,
});

function send(message: ToDaemon): void {
  if (socket?.writable) socket.write(`${JSON.stringify(message)}\n`);
}

function connectDaemon(): Promise<boolean> {
  return new Promise((resolve) => {
    const attempt = connect(paths.workerSocket);
    attempt.once('error', () => resolve(false));
    attempt.once('connect', () => {
      socket = attempt;
      const pstart = processStat(process.pid)?.startTime ?? 0;
      send({ type: 'hello', pid: process.pid, pstart, ...(job ? { upid: job.upid } : {}) });
      attempt.on('data', jsonLines<ToWorker>(receive));
      attempt.once('close', () => void lostDaemon());
      resolve(true);
    });
  });
}

async function lostDaemon(): Promise<void> {
  // An idle worker has no reason to wait for the daemon to return.
  if (!job) process.exit(0);
  while (!(await connectDaemon())) await sleep(250);
}

function receive(message: ToWorker): void {
  // If there is no job, the stop request was meant for the task that just ended.
  if (message.type === 'stop') {
    if (job) abort.abort();
  } else if (!job) {
    job = message.job;
    void work(message.job);
  }
}

async function work(current: Job): Promise<void> {
  const { table, undos, db } = core;
  const entry = table.get(current.method);
  const succeeded = await runTask(
    current,
    async (task) => {
      if (entry?.kind !== 'task') throw new Error(`'${current.method}' is not a task`);
      running = task;
      await entry.handler.run(current.params as never, task);
    },
    { db, logFolder: paths.taskLogs, undos, signal: abort.signal, send },
  );
  // Reuse the process only after a success, because a failed task may leave it in an unknown state.
  if (succeeded && !abort.signal.aborted && socket?.writable) {
    job = undefined;
    abort = new AbortController();
    send({ type: 'idle' });
    return;
  }
  socket?.removeAllListeners('close');
  // Flush the `end` message to the daemon before exiting.
  if (socket) socket.end(() => process.exit(0));
  else process.exit(0);
}

process.on('SIGTERM', () => {
  if (!job) process.exit(0);
  abort.abort();
});
process.on('SIGINT', () => {});
process.title = 'ryokan-worker';

if (!(await connectDaemon())) process.exit(1);
if (!job) {
  await warmUpVmStart(core.services).catch((error: unknown) =>
    core.services.log.warn({ err: error }, 'the rehearsal of a start failed'),
  );
}
collectAfterStart(() => !job);
