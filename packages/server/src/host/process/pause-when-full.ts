/** Pauses programs and jobs that write large amounts of data while the target is low on free space. */
import type { ChildProcess } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { readTextIfPresent } from '../files.ts';

/** Returns true if the writer must pause. Polled every few seconds. */
export type MustWait = () => Promise<boolean>;

const lookEvery = 5000;

/**
 * Polls `mustWait` and calls `setPaused` whenever the result changes. The returned function stops polling and
 * resumes a paused writer.
 */
export function holdWhile(mustWait: MustWait, hold: (isHeld: boolean) => void): () => void {
  let isHeld = false;
  let isOver = false;
  let timer: NodeJS.Timeout | undefined;
  const look = async () => {
    // Keep the current state if the check fails.
    const wanted = await mustWait().catch(() => isHeld);
    if (isOver) return;
    if (wanted !== isHeld) hold(wanted);
    isHeld = wanted;
    timer = setTimeout(look, lookEvery);
  };
  void look();
  return () => {
    isOver = true;
    clearTimeout(timer);
    if (isHeld) hold(false);
  };
}

/**
 * Suspends a child process and its descendants while `mustWait` returns true. They can still be killed while
 * suspended.
 */
export function holdProgram(child: ChildProcess, mustWait: MustWait): void {
  const end = holdWhile(mustWait, (isHeld) => {
    if (child.exitCode === null && child.signalCode === null)
      signalAll(child.pid, isHeld ? 'SIGSTOP' : 'SIGCONT');
  });
  child.once('exit', end).once('error', end);
}

/**
 * Signals a process and all its descendants, because the real writer may run inside a wrapper such as a
 * sandbox. Parents are signaled first so that they cannot fork new children.
 */
function signalAll(pid: number | undefined, signal: 'SIGSTOP' | 'SIGCONT'): void {
  if (pid === undefined) return;
  try {
    process.kill(pid, signal);
  } catch {
    // The process has already exited.
    return;
  }
  const children = readTextIfPresent(`/proc/${pid}/task/${pid}/children`) ?? '';
  for (const one of children.split(' ').filter(Boolean)) signalAll(Number(one), signal);
}

/**
 * Pauses a stream while `mustWait` returns true. Use this when the consuming program must not be suspended.
 */
export async function* heldInput<T>(
  input: AsyncIterable<T>,
  mustWait: MustWait,
  signal: AbortSignal,
): AsyncGenerator<T> {
  let nextLook = 0;
  for await (const part of input) {
    while (Date.now() >= nextLook) {
      if (await mustWait().catch(() => false)) await sleep(lookEvery, undefined, { signal });
      else nextLook = Date.now() + lookEvery;
    }
    yield part;
  }
}
