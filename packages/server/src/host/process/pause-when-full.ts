/** Pauses programs and jobs that write large amounts of data while the target is low on free space. */
import type { ChildProcess } from 'node:child_process';
import { waitUntil } from '../../util/wait-until.ts';
import { readTextIfPresent } from '../files.ts';

/** Returns true if the writer must pause. Polled every few seconds. */
export type MustWait = () => Promise<boolean>;

const pollIntervalMs = 5000;

/**
 * Polls `mustWait` and calls `setPaused` whenever the result changes. The returned function stops polling and
 * resumes a paused writer.
 */
export function pauseWriterWhile(mustWait: MustWait, setPaused: (isPaused: boolean) => void): () => void {
  let isPaused = false;
  let isStopped = false;
  let timer: NodeJS.Timeout | undefined;
  const poll = async () => {
    // Keep the current state if the check fails.
    const wanted = await mustWait().catch(() => isPaused);
    if (isStopped) return;
    if (wanted !== isPaused) setPaused(wanted);
    isPaused = wanted;
    timer = setTimeout(poll, pollIntervalMs);
  };
  void poll();
  return () => {
    isStopped = true;
    clearTimeout(timer);
    if (isPaused) setPaused(false);
  };
}

/**
 * Suspends a child process and its descendants while `mustWait` returns true. They can still be killed while
 * suspended.
 */
export function pauseProcessWhile(child: ChildProcess, mustWait: MustWait): void {
  const end = pauseWriterWhile(mustWait, (isPaused) => {
    if (child.exitCode === null && child.signalCode === null)
      signalProcessTree(child.pid, isPaused ? 'SIGSTOP' : 'SIGCONT');
  });
  child.once('exit', end).once('error', end);
}

/**
 * Signals a process and all its descendants, because the real writer may run inside a wrapper such as a
 * sandbox. Parents are signaled first so that they cannot fork new children.
 */
function signalProcessTree(pid: number | undefined, signal: 'SIGSTOP' | 'SIGCONT'): void {
  if (pid === undefined) return;
  try {
    process.kill(pid, signal);
  } catch {
    // The process has already exited.
    return;
  }
  const children = readTextIfPresent(`/proc/${pid}/task/${pid}/children`) ?? '';
  for (const childPid of children.split(' ').filter(Boolean)) signalProcessTree(Number(childPid), signal);
}

/**
 * Pauses a stream while `mustWait` returns true. Use this when the consuming program must not be suspended.
 */
export async function* pausableInput<T>(
  input: AsyncIterable<T>,
  mustWait: MustWait,
  signal: AbortSignal,
): AsyncGenerator<T> {
  const waitForSpace = spaceWaiter(mustWait, signal);
  for await (const part of input) {
    await waitForSpace();
    yield part;
  }
}

/** Returns a function to await before each write. It waits while `mustWait` returns true. Calls may be concurrent. */
export function spaceWaiter(mustWait: MustWait, signal: AbortSignal): () => Promise<void> {
  let nextCheckAt = 0;
  let checking = Promise.resolve();
  const check = async () => {
    nextCheckAt = Number.POSITIVE_INFINITY;
    await waitUntil(async () => !(await mustWait().catch(() => false)), {
      intervalMs: pollIntervalMs,
      signal,
    });
    nextCheckAt = performance.now() + pollIntervalMs;
  };
  return () => {
    if (performance.now() >= nextCheckAt) checking = check();
    return checking;
  };
}
