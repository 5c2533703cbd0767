/**
 * Preload script that can inject a fault at any step of a task on a test node (see faults.ts). The script is
 * active only in a worker process that has received a job, and only while a fault plan exists. A step is an
 * external side effect: a QMP command, a spawned program, a change to an image file or a config commit.
 * Consecutive identical steps, as in a polling loop, count as one step.
 */
import childProcess, { type ChildProcess } from 'node:child_process';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import net, { type Socket } from 'node:net';
import { basename, join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import type { FaultAction, FaultPlan } from './faults.ts';

const folder = process.env.RYOKAN_TEST_FAULTS ?? '';
const { readFileSync, appendFileSync } = fs;

let hasJob = false;
let planned = '';
let count = 0;
let last = '';
let broken = false;
const seen = new Map<string, number>();

/** Records a step and returns the fault to inject at it, if any. */
function faultAt(name: string): FaultAction | undefined {
  if (!hasJob) return undefined;
  let plan: FaultPlan;
  try {
    plan = JSON.parse(readFileSync(join(folder, 'plan.json'), 'utf8')) as FaultPlan;
  } catch {
    return undefined;
  }
  if (plan.id !== planned) {
    [planned, count, last, broken] = [plan.id, 0, '', false];
    seen.clear();
  }
  if (name === last) return undefined;
  last = name;
  count++;
  const times = (seen.get(name) ?? 0) + 1;
  seen.set(name, times);
  const unique = times === 1 ? name : `${name} (${times})`;
  const action = !broken && (plan.step === count || plan.step === unique) ? plan.action : undefined;
  broken ||= action !== undefined;
  appendFileSync(join(folder, 'steps'), `${plan.id} ${count}${action ? ` ${action}` : ''} ${unique}\n`);
  return action;
}

const stallMs = 1000;

const die = () => process.kill(process.pid, 'SIGKILL');
/** Simulates a user stopping the task. */
const cancel = () => process.kill(process.pid, 'SIGTERM');
const injected = (name: string) => Object.assign(new Error(`injected at ${name}`), { code: 'EIO' });

function watchQmp(socket: Socket): void {
  const write = socket.write.bind(socket) as (text: string) => boolean;
  socket.write = ((text: string) => {
    const { execute, id } = JSON.parse(text) as { execute: string; id: number };
    const action = execute === 'qmp_capabilities' ? undefined : faultAt(`qmp ${execute}`);
    const replyWithError = (error: object) =>
      setImmediate(() => socket.emit('data', Buffer.from(`${JSON.stringify({ id, error })}\n`)));
    if (action === 'kill') die();
    else if (action === 'fail') replyWithError({ class: 'GenericError', desc: 'injected' });
    else if (action === 'cut') socket.destroy();
    else if (action === 'stall') {
      cancel();
      setTimeout(write, stallMs, text);
    } else {
      if (action === 'cancel') cancel();
      if (action === 'kill-after') {
        socket.prependListener('data', (data: Buffer) => {
          if (data.includes(`"id": ${id}`)) die();
        });
      }
      write(text);
    }
    return true;
  }) as typeof socket.write;
}

const { connect } = net;
net.connect = ((...args: Parameters<typeof connect>) => {
  const socket = connect(...args);
  const [path] = args;
  // QMP and the daemon are always reached through the overload that takes a path.
  if (typeof path !== 'string') return socket;
  if (path.endsWith('.qmp')) watchQmp(socket);
  if (path.endsWith('worker.sock')) {
    socket.on('data', (data: Buffer) => {
      if (data.includes('"type":"job"')) hasJob = true;
    });
  }
  return socket;
}) as typeof net.connect;

const { spawn } = childProcess;
childProcess.spawn = ((program: string, args: string[], options: object): ChildProcess => {
  const name = basename(program);
  const action = faultAt(`run ${[name, ...args].slice(0, name === 'qemu-img' ? 3 : 1).join(' ')}`);
  if (action === 'kill') die();
  if (action === 'cancel' || action === 'stall') cancel();
  if (action === 'halt') process.kill(process.pid, 'SIGSTOP');
  if (action === 'fail' || action === 'cut') return spawn('/bin/false', args, options);
  const child = spawn(program, args, options);
  if (action === 'kill-after') {
    // The pipes of a confined process stay open until it exits.
    if (args[0] === 'confine') die();
    child.prependListener('close', die);
  }
  return child;
}) as typeof childProcess.spawn;

type FileFunction = (path: string, ...rest: unknown[]) => Promise<unknown>;
/** Paths at which file changes count as steps: disk images, and the socket that transfers VM memory. */
const watched = /\/images\/|\.state$/;
const files = fs.promises as unknown as Record<string, FileFunction>;
for (const name of ['link', 'mkdir', 'open', 'rename', 'rm', 'rmdir', 'unlink', 'chown', 'chmod']) {
  const real = files[name] as FileFunction;
  files[name] = async (path, ...rest) => {
    const reads = name === 'open' && (rest[0] === undefined || rest[0] === 'r');
    if (typeof path !== 'string' || !watched.test(path) || reads) return real(path, ...rest);
    const action = faultAt(`${name} ${basename(path).replace(/[0-9a-f]{16}/, 'RANDOM')}`);
    if (action === 'kill') die();
    if (action === 'cancel' || action === 'stall') cancel();
    if (action === 'fail' || action === 'cut') throw injected(name);
    const result = await real(path, ...rest);
    if (action === 'kill-after') die();
    return result;
  };
}

function watchCommits(): void {
  const { exec } = DatabaseSync.prototype;
  DatabaseSync.prototype.exec = function (this: DatabaseSync, sql: string) {
    const isCommit = sql === 'COMMIT' && this.location()?.endsWith('config.db');
    const action = isCommit ? faultAt('commit') : undefined;
    if (action === 'kill') die();
    if (action === 'cancel' || action === 'stall') cancel();
    if (action === 'fail' || action === 'cut') {
      throw Object.assign(new Error('database or disk is full'), { code: 'ERR_SQLITE_ERROR' });
    }
    exec.call(this, sql);
    if (action === 'kill-after') die();
  };
}

if (basename(process.argv[1] ?? '') === 'worker.js' && folder !== '') {
  watchCommits();
  syncBuiltinESMExports();
}
