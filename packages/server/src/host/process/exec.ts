/**
 * Runs programs with argument arrays, never through a shell. Output is collected up to a limit or streamed
 * line by line.
 */
import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';
import type { Duplex, Readable, Writable } from 'node:stream';
import type { Deadline } from '../../util/deadline.ts';
import { setExtendableTimeout } from '../../util/timeout.ts';
import { readTextIfPresent } from '../files.ts';
import { whileWorking } from './activity.ts';
import { type MustWait, pauseProcessWhile } from './pause-when-full.ts';
import { processStat } from './procfs.ts';

export interface RunOptions {
  readonly input?: string;
  /** Data to stream to the program's stdin. */
  readonly inputFrom?: AsyncIterable<Buffer>;
  /** File descriptor to use as stdin. The caller remains responsible for closing it. */
  readonly stdin?: number;
  /**
   * File descriptor to use as stdout, in which case stdout is not collected. The caller remains responsible
   * for closing it.
   */
  readonly stdout?: number;
  /** Receives stdout in chunks instead of collecting it. The returned promise applies backpressure. */
  readonly onData?: (bytes: Buffer) => Promise<void>;
  /** Gives the program a socket as fd 3, and receives the other end. The callback must read it to its end. */
  readonly onChannel?: (channel: Duplex) => void;
  /** Extra file descriptors to pass to the program, starting at fd 3, or at fd 4 with `onChannel`. */
  readonly files?: readonly number[];
  readonly env?: NodeJS.ProcessEnv;
  readonly cwd?: string;
  /** Time in ms, or a deadline, after which the program is killed and the call rejects. */
  readonly timeout?: number | Deadline;
  readonly signal?: AbortSignal;
  /**
   * On abort, reject only after the program and all its descendants have exited, so that the caller can
   * unmount the file systems they used. The descendants must die when the program is killed.
   */
  readonly waitForExitOnAbort?: boolean;
  /** Asks the program to exit with SIGTERM, so that it can clean up. `signal` kills it. */
  readonly terminate?: AbortSignal;
  /** Called for each line of stdout and stderr as it arrives. */
  readonly onLine?: (line: string, stream: 'stdout' | 'stderr') => void;
  /** Exit codes that count as success. Defaults to 0 only. */
  readonly okCodes?: readonly number[];
  /**
   * Run the program in its own process group, so that it can finish even if the caller's process group is
   * killed. That happens when a worker dies.
   */
  readonly ownProcessGroup?: boolean;
  readonly uid?: number;
  readonly gid?: number;
  /** Umask for the program. Defaults to the umask of this process. */
  readonly umask?: number;
  /** Pauses the program while there is no free space for its output. */
  readonly mustWait?: MustWait | undefined;
}

export interface RunResult {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** Thrown when a program exits with a failure code, is killed by a signal or cannot be started (code -1). */
export class ExecError extends Error {
  readonly program: string;
  readonly code: number;
  readonly stderr: string;
  constructor(program: string, code: number, stderr: string, reason: string) {
    const detail = stderr.trim().split('\n').slice(-3).join(' | ');
    super(`${program} ${reason}${detail ? `: ${detail}` : ''}`);
    this.name = 'ExecError';
    this.program = program;
    this.code = code;
    this.stderr = stderr;
  }
}

/** Thrown when a program exceeds its timeout, whether or not it could be killed. */
export class ExecTimeoutError extends ExecError {
  constructor(
    program: string,
    stderr: string,
    readonly timeoutMs: number,
  ) {
    super(program, -1, stderr, `did not end within ${timeoutMs / 1000} seconds`);
  }
}

/** Maximum length of collected output per stream. Collected output is not meant for bulk data. */
const maxOutputLength = 8 * 1024 * 1024;

/** Time in ms to wait for a killed program to exit. */
const killGraceMs = 2000;

/**
 * Maximum line length. Longer lines are truncated, because an untrusted input file may control a program's
 * output.
 */
const maxLineLength = 64 * 1024;

/** Runs `program` to completion. Rejects with ExecError on failure. */
export function run(program: string, args: readonly string[], options: RunOptions = {}): Promise<RunResult> {
  return new Promise((resolve, reject) => {
    if (options.waitForExitOnAbort) options.signal?.throwIfAborted();
    let child: ChildProcess | undefined;
    // Register this listener before Node.js adds its own abort listener, which kills the program. After the
    // kill, the program's children can no longer be listed.
    const onAbort = () => killChildren(child?.pid);
    if (options.waitForExitOnAbort) options.signal?.addEventListener('abort', onAbort);
    const spawnOptions: SpawnOptions = {
      stdio: [
        options.stdin ?? (options.input === undefined && !options.inputFrom ? 'ignore' : 'pipe'),
        options.stdout ?? 'pipe',
        'pipe',
        ...(options.onChannel ? ['pipe' as const] : []),
        ...(options.files ?? []),
      ],
      cwd: options.cwd,
      env: options.env ?? { ...process.env, LC_ALL: 'C.UTF-8' },
      signal: options.signal,
      killSignal: 'SIGKILL',
      detached: options.ownProcessGroup ?? false,
      ...(options.uid === undefined ? {} : { uid: options.uid }),
      ...(options.gid === undefined ? {} : { gid: options.gid }),
    };
    child = withUmask(options.umask, () => spawn(program, args, spawnOptions));
    if (options.mustWait) pauseProcessWhile(child, options.mustWait);
    options.terminate?.addEventListener('abort', () => child?.kill('SIGTERM'), { once: true });
    const channel = options.onChannel && (child.stdio?.[3] as Duplex | undefined)?.on('error', () => {});
    if (channel) options.onChannel?.(channel);
    const output = { stdout: '', stderr: '' };
    // If a caller's callback throws, kill the program and reject with that error.
    const onCallbackError = (error: unknown) => {
      reject(error);
      child?.kill('SIGKILL');
    };
    for (const name of ['stdout', 'stderr'] as const) {
      const stream = child[name];
      if (!stream || (name === 'stdout' && options.onData)) continue;
      collect(stream, name, output, lineReader(options.onLine, onCallbackError));
    }
    const { onData } = options;
    const outputConsumed =
      child.stdout && onData ? consumeStream(child.stdout, onData).catch(onCallbackError) : undefined;
    child.stdin?.on('error', () => {});
    if (child.stdin && options.inputFrom) pipeToStdin(options.inputFrom, child.stdin).catch(onCallbackError);
    else child.stdin?.end(options.input);
    // Do not rely on `close` after a timeout. A program blocked on a dead disk cannot be killed, and a
    // descendant may keep the output pipes open.
    const limit = options.timeout;
    const timeout = typeof limit === 'object' ? limit.ms() : limit;
    const rejectAsTimedOut = () => reject(new ExecTimeoutError(program, output.stderr, timeout ?? 0));
    let hasTimedOut = false;
    let stuckTimer: NodeJS.Timeout | undefined;
    const onTimeout = () => {
      hasTimedOut = true;
      child?.kill('SIGKILL');
      if (!options.waitForExitOnAbort) stuckTimer = setTimeout(rejectAsTimedOut, killGraceMs);
    };
    const isExtended = typeof limit === 'object' && limit.isExtendedByProgress;
    const isWorking = isExtended && child.pid ? whileWorking(child.pid) : undefined;
    const cancelTimeout = timeout ? setExtendableTimeout(onTimeout, timeout, isWorking) : undefined;
    let failure: ExecError | undefined;
    child.on('error', (cause) => {
      cancelTimeout?.();
      clearTimeout(stuckTimer);
      // After an abort, unread data must not delay `close`.
      channel?.destroy();
      failure = new ExecError(program, -1, output.stderr, `could not run (${cause.message})`);
      if (!options.waitForExitOnAbort || child?.pid === undefined) reject(failure);
    });
    child.on('close', (code, signal) => {
      cancelTimeout?.();
      clearTimeout(stuckTimer);
      options.signal?.removeEventListener('abort', onAbort);
      if (failure) reject(failure);
      else if (hasTimedOut && code === null) rejectAsTimedOut();
      else if (code !== null && (options.okCodes ?? [0]).includes(code))
        // Wait until `onData` has consumed the remaining output.
        void Promise.resolve(outputConsumed).then(() => resolve({ code, ...output }));
      else
        reject(
          new ExecError(
            program,
            code ?? -1,
            output.stderr,
            code === null ? `ended by ${signal}` : `failed with exit code ${code}`,
          ),
        );
    });
  });
}

/**
 * Suspends a process with SIGSTOP, so that it cannot fork again, and kills its children. A child sets up its
 * parent-death signal shortly after the fork. Killing only bubblewrap before that point would leave an orphan
 * that waits forever.
 */
function killChildren(pid: number | undefined): void {
  if (pid === undefined) return;
  try {
    process.kill(pid, 'SIGSTOP');
    waitForStopped(pid);
    const children = readTextIfPresent(`/proc/${pid}/task/${pid}/children`) ?? '';
    for (const childPid of children.split(' ').filter(Boolean)) process.kill(Number(childPid), 'SIGKILL');
  } catch {
    // The process has already exited.
  }
}

/** Maximum time in ms to wait for a process to stop. A process blocked on a dead disk never does. */
const stopTimeoutMs = 200;
const sleepBuffer = new Int32Array(new SharedArrayBuffer(4));

/**
 * Waits until SIGSTOP has taken effect. The signal does not interrupt a fork in progress, and a fork with new
 * namespaces takes milliseconds. Listing the children right away could therefore miss a child. The wait is
 * synchronous, because Node.js kills the program as soon as the caller returns.
 */
function waitForStopped(pid: number): void {
  const end = performance.now() + stopTimeoutMs;
  while (/^[^tTZX]/.test(processStat(pid)?.state ?? 'X') && performance.now() < end)
    Atomics.wait(sleepBuffer, 0, 0, 1);
}

/**
 * Calls `start` with a temporary umask. spawn() has no umask option, but a child inherits the umask in effect
 * when it is spawned.
 */
export function withUmask<T>(umask: number | undefined, start: () => T): T {
  if (umask === undefined) return start();
  const before = process.umask(umask);
  try {
    return start();
  } finally {
    process.umask(before);
  }
}

/**
 * Streams `source` to stdin. Returns silently if the program closes stdin early, because its exit status
 * reports the reason.
 */
export async function pipeToStdin(source: AsyncIterable<Buffer>, stdin: Writable): Promise<void> {
  for await (const bytes of source) {
    if (stdin.destroyed) return;
    if (!stdin.write(bytes)) {
      await new Promise<void>((resolve) => {
        // Remove both listeners when either fires. Otherwise streaming a whole disk would leak one listener
        // per wait.
        const resume = () => {
          stdin.off('drain', resume).off('close', resume);
          resolve();
        };
        stdin.on('drain', resume).on('close', resume);
      });
    }
  }
  stdin.end();
}

async function consumeStream(stream: Readable, consume: (bytes: Buffer) => Promise<void>): Promise<void> {
  for await (const bytes of stream) await consume(bytes as Buffer);
}

function lineReader(onLine: RunOptions['onLine'], onError: (error: unknown) => void): RunOptions['onLine'] {
  if (!onLine) return undefined;
  return (line, stream) => {
    try {
      onLine(line, stream);
    } catch (error) {
      onError(error);
    }
  };
}

function collect(
  stream: NodeJS.ReadableStream,
  name: 'stdout' | 'stderr',
  output: { stdout: string; stderr: string },
  onLine: RunOptions['onLine'],
): void {
  stream.setEncoding('utf8');
  let rest = '';
  stream.on('data', (text: string) => {
    if (output[name].length < maxOutputLength) output[name] += text;
    if (!onLine) return;
    // Progress meters end their lines with a carriage return.
    const lines = (rest + text).split(/\r\n|\n|\r/);
    rest = (lines.pop() ?? '').slice(0, maxLineLength);
    for (const line of lines) onLine(line, name);
  });
  stream.on('end', () => {
    if (onLine && rest) onLine(rest, name);
  });
}
