/**
 * Launches a long-lived process in its own session, so that it survives the daemon or worker that started it.
 * Use exec.ts for a program whose result the caller waits for.
 */
import { type ChildProcess, type IOType, spawn } from 'node:child_process';
import { closeSync, mkdirSync, openSync } from 'node:fs';
import { dirname } from 'node:path';
import type { Stream } from 'node:stream';
import { type WaitOptions, waitUntil } from '../../util/wait-until.ts';
import { claimPidFile } from './pidfile.ts';
import { isAlive } from './procfs.ts';

/** The default environment, which contains nothing of the caller's. */
export const minimalEnv = { PATH: '/usr/sbin:/usr/bin:/sbin:/bin', LC_ALL: 'C.UTF-8' };

type Descriptor = IOType | Stream | number;

export interface LaunchOptions {
  /** The file to which stdout and stderr are appended. See log-rotation.ts for its size limit. */
  readonly log?: string;
  /**
   * If the file cannot be written or names another live process, the new process is killed, because nothing could
   * find and stop it later.
   */
  readonly pidFile?: string;
  /** Called before the PID file is written. If it throws, the process is killed. */
  readonly onSpawn?: (pid: number) => void;
  readonly stdin?: Descriptor;
  readonly stdout?: Descriptor;
  readonly stderr?: Descriptor;
  /** Passed as the file descriptors 3 and up. The caller closes its own copies. */
  readonly files?: readonly (number | 'ipc' | 'pipe')[];
  readonly env?: NodeJS.ProcessEnv;
  /** Set to true if the process must keep the caller alive. */
  readonly ref?: boolean;
}

export interface Launched {
  readonly child: ChildProcess;
  /** Resolves to the PID, or rejects if the program cannot be executed. May be ignored. */
  readonly spawned: Promise<number>;
  /** Also true if the program could not be executed. */
  readonly hasExited: () => boolean;
  /** Returns false if the process exits or the timeout expires first. A slow process is left running. */
  waitUntilReady(isReady: () => unknown, options: Partial<WaitOptions>): Promise<boolean>;
}

export function launch(program: string, args: readonly string[], options: LaunchOptions = {}): Launched {
  const child = spawnInOwnSession(program, args, options);
  const { pid } = child;
  const spawned = new Promise<number>((resolve, reject) => {
    child.on('error', reject);
    if (pid !== undefined) resolve(pid);
  });
  spawned.catch(() => {});
  if (!options.ref) child.unref();
  if (pid !== undefined) register(child, pid, options);
  const hasExited = () => pid === undefined || child.exitCode !== null || child.signalCode !== null;
  return {
    child,
    spawned,
    hasExited,
    async waitUntilReady(isReady, polling) {
      const outcome = await waitUntil(() => hasExited() || isReady(), { intervalMs: 10, ...polling });
      return outcome !== undefined && !hasExited();
    },
  };
}

function spawnInOwnSession(program: string, args: readonly string[], options: LaunchOptions): ChildProcess {
  const output = options.log === undefined ? 'ignore' : openLog(options.log);
  const { stdin = 'ignore', stdout = output, stderr = output, files = [], env = minimalEnv } = options;
  try {
    const stdio = [stdin, stdout, stderr, ...files];
    return spawn(program, args, {
      detached: true,
      cwd: '/',
      stdio,
      env,
    });
  } finally {
    if (output !== 'ignore') closeSync(output);
  }
}

function openLog(path: string): number {
  mkdirSync(dirname(path), { recursive: true });
  return openSync(path, 'a', 0o640);
}

function register(child: ChildProcess, pid: number, { onSpawn, pidFile }: LaunchOptions): void {
  try {
    onSpawn?.(pid);
    if (pidFile !== undefined && isAlive(pid) && claimPidFile(pidFile, pid)) child.kill('SIGKILL');
  } catch (error) {
    child.kill('SIGKILL');
    throw error;
  }
}
