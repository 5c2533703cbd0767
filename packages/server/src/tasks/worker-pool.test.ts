import type { ChildProcess } from 'node:child_process';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pino } from 'pino';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { ensureDir } from '../host/files.ts';
import { processStat } from '../host/process/procfs.ts';
import * as slowdown from '../util/slowdown.ts';
import { TaskLogWriter, taskLogPath } from './task-log.ts';
import { type Worker, WorkerPool } from './worker-pool.ts';

let folder: string;
let pool: WorkerPool;
let gone: number[];
let finished: number[];
let children: ChildProcess[];
const noteChild = (message: unknown) => children.push((message as { process: ChildProcess }).process);
/** The background work of an earlier test file can start other programs in this process. */
const spawned = () =>
  children.filter(({ spawnargs }) => spawnargs.includes(join(folder, 'worker.cjs'))).length;

/** A fake worker that connects, sends hello and waits for jobs. It completes each job immediately. */
const idleWorker = `
  const socket = require('node:net').connect(process.argv[2]);
  socket.write(JSON.stringify({ type: 'hello', pid: process.pid, pstart: 1 }) + '\\n');
  socket.on('data', () => socket.write('{"type":"end"}\\n{"type":"idle"}\\n'));
  socket.on('close', () => process.exit(0));
`;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'worker-pool-'));
  gone = [];
  finished = [];
  children = [];
  subscribe('child_process', noteChild);
});
afterEach(() => {
  unsubscribe('child_process', noteChild);
  pool?.close();
  rmSync(folder, { recursive: true, force: true });
});

async function open(
  program: string,
  workerTimeoutMs: number,
  source = idleWorker,
  spareDelayMs = 150,
): Promise<WorkerPool> {
  const script = join(folder, 'worker.cjs');
  writeFileSync(script, source);
  const socket = join(folder, 'worker.sock');
  pool = new WorkerPool({
    socket,
    command: [program, script, socket],
    codeCache: join(folder, 'code-cache'),
    log: pino({ level: 'silent' }),
    workerTimeoutMs,
    spareDelayMs,
    onMessage: (_message, worker) => finished.push(worker.pid),
    onAdopted: () => {},
    onGone: (worker) => gone.push(worker.pid),
  });
  await pool.open();
  return pool;
}

test('serves many concurrent requests with a separate worker each', async () => {
  await open(process.execPath, 20_000);
  const workers = await Promise.all(Array.from({ length: 8 }, () => pool.take()));
  expect(new Set(workers.map((taken: Worker) => taken.pid)).size).toBe(8);
  for (const worker of workers) worker.dismiss();
  await expect.poll(() => gone.length, { timeout: 5000 }).toBe(8);
}, 30_000);

test('gives workers a code cache without the entries of an earlier build', async () => {
  const cache = join(folder, 'code-cache');
  await ensureDir(join(cache, 'earlier'));
  await open(process.execPath, 20_000);
  (await pool.take()).dismiss();
  const entries = () => readdirSync(cache, { recursive: true, withFileTypes: true });
  await expect.poll(() => entries().some((entry) => entry.isFile()), { timeout: 10_000 }).toBe(true);
  expect(existsSync(join(cache, 'earlier'))).toBe(false);
}, 30_000);

test('reuses a worker for the next waiting task and stops it when no task is left', async () => {
  await open(process.execPath, 20_000);
  const pids = await Promise.all(
    Array.from({ length: 12 }, async () => {
      const worker = await pool.take();
      worker.send({ type: 'job', job: { upid: 'x', method: 'x', params: {}, user: 'x' } });
      return worker.pid;
    }),
  );
  const used = new Set(pids);
  expect(used.size).toBeLessThan(12);
  await expect.poll(() => gone.filter((pid) => used.has(pid)).length, { timeout: 15_000 }).toBe(used.size);
}, 30_000);

async function runJob(worker: Worker): Promise<void> {
  worker.send({ type: 'job', job: { upid: 'x', method: 'x', params: {}, user: 'x' } });
  await expect.poll(() => finished, { timeout: 10_000 }).toContain(worker.pid);
}

test('starts no spare before the spare delay has passed', async () => {
  await open(process.execPath, 20_000, idleWorker, 60_000);
  await runJob(await pool.take());
  await pool.take();
  await sleep(400);
  expect(spawned()).toBe(1);
}, 30_000);

test('starts a spare while a long task runs', async () => {
  await open(process.execPath, 20_000);
  await pool.take();
  await expect.poll(spawned, { timeout: 10_000 }).toBe(2);
}, 30_000);

test('keeps the workers of a batch for the next one, and reuses the most recent first', async () => {
  await open(process.execPath, 20_000, idleWorker, 60_000);
  const takeBatch = () => Promise.all(Array.from({ length: 4 }, () => pool.take()));
  for (const worker of await takeBatch()) await runJob(worker);
  expect((await takeBatch()).map(({ pid }) => pid)).toEqual([...finished].reverse());
}, 30_000);

test('ends a worker that is still starting when the pool closes', async () => {
  const pidFile = join(folder, 'pid');
  const slowWorker = `
    const fs = require('node:fs');
    fs.writeFileSync(__filename + '.tmp', String(process.pid));
    fs.renameSync(__filename + '.tmp', ${JSON.stringify(pidFile)});
    setTimeout(() => {}, 20_000);
  `;
  await open(process.execPath, 20_000, slowWorker);
  await expect.poll(() => existsSync(pidFile), { timeout: 10_000 }).toBe(true);
  const pid = Number(readFileSync(pidFile, 'utf8'));
  pool.close();
  await expect.poll(() => processStat(pid), { timeout: 5000 }).toBeUndefined();
}, 30_000);

test.each([
  ['ends at once', '/bin/false'],
  ['cannot be started', '/nonexistent'],
])('rejects the task instead of hanging if the worker program %s', async (_what, program) => {
  await open(program, 300);
  await expect(pool.take()).rejects.toMatchObject({
    code: 'failed',
    message: expect.stringMatching(/^got no worker upid.*see the daemon's log$/),
  });
});

test('the task log writer does not throw on a full disk', async () => {
  const upid = 'UPID:n:00000001:00000001:00000001:t:1:root@pam:';
  const path = taskLogPath(folder, upid);
  await ensureDir(dirname(path));
  symlinkSync('/dev/full', path);
  const writer = new TaskLogWriter(folder, upid);
  expect(() => writer.line('more than there is room for')).not.toThrow();
});

test('keeps a used worker longer on a slow CPU', async ({ onTestFinished }) => {
  const slowCpu = vi.spyOn(slowdown, 'cpuSlowdown').mockReturnValue(20);
  const timers = vi.spyOn(globalThis, 'setTimeout');
  onTestFinished(() => {
    slowCpu.mockRestore();
    timers.mockRestore();
  });
  await open(process.execPath, 20_000, idleWorker, 60_000);
  await runJob(await pool.take());
  expect(timers).toHaveBeenCalledWith(expect.any(Function), 100_000);
}, 30_000);
