/**
 * Starts a helper process that serves a VM's QEMU over a socket. See helper-process.ts for how it is stopped.
 */

import { spawn } from 'node:child_process';
import { closeSync, existsSync, mkdirSync, openSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { RyokanError } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { run } from '../../../host/process/exec.ts';
import { claimPidFile } from '../../../host/process/pidfile.ts';
import { isAlive } from '../../../host/process/procfs.ts';
import { logSize, qemuLogTail } from '../lifecycle/process.ts';
import type { VmStartContext } from '../lifecycle/start-host.ts';
import { qemuRunPaths } from '../run-paths.ts';
import { type HelperFiles, livenessFifoPath } from './helper-process.ts';

/** Timeout for a helper to start listening on its socket. */
const listenTimeoutMs = 5000;

export interface HelperProgram extends HelperFiles {
  readonly program: string;
  readonly args: readonly string[];
  /** Account to run the helper as. Defaults to root. */
  readonly account?: { readonly uid: number; readonly gid: number };
  /** Converts a problem description into the error to throw. */
  readonly failure: (problem: AnyText) => RyokanError;
}

/** Starts the helper with its output appended to the VM's log, and waits until it is listening. */
export async function startHelper(
  { services, vmid, context }: Pick<VmStartContext, 'services' | 'vmid' | 'context'>,
  { program, args, socket, pidFile, account, failure }: HelperProgram,
): Promise<void> {
  const { log } = qemuRunPaths(services.paths, vmid);
  mkdirSync(dirname(log), { recursive: true });
  const logStart = logSize(services.paths, vmid);
  const fifoPath = livenessFifoPath(socket);
  rmSync(fifoPath, { force: true });
  await run('mkfifo', ['-m', '600', fifoPath]);
  const output = openSync(log, 'a', 0o640);
  // Open read-write, because opening a FIFO write-only blocks until there is a reader.
  const fifoFd = openSync(fifoPath, 'r+');
  const child = spawn(program, args, {
    detached: true,
    cwd: '/',
    stdio: ['ignore', output, output, fifoFd],
    env: { PATH: '/usr/bin:/bin', LC_ALL: 'C.UTF-8' },
    ...account,
  });
  closeSync(output);
  closeSync(fifoFd);
  const ended = new Promise<void>((resolve) =>
    child.once('exit', () => resolve()).once('error', () => resolve()),
  );
  if (child.pid !== undefined && isAlive(child.pid)) claimPidFile(pidFile, child.pid);
  const listens = await waitForSocket(socket, ended, context.signal);
  child.unref();
  if (listens) return;
  const logTail = qemuLogTail(services.paths, vmid, logStart);
  throw failure(msg('qemu.helperNotStarted')`${program.split('/').at(-1) ?? ''} did not start: ${logTail}`);
}

/** Waits for the socket to appear. Returns false if the helper exits or the timeout expires first. */
async function waitForSocket(socket: string, ended: Promise<void>, signal: AbortSignal): Promise<boolean> {
  let exited = false;
  void ended.then(() => {
    exited = true;
  });
  const deadline = Date.now() + listenTimeoutMs;
  while (!existsSync(socket)) {
    if (exited || Date.now() > deadline) return false;
    await sleep(10, undefined, { signal });
  }
  return !exited;
}
