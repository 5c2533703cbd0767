/** Programs and jobs that write a lot, held back while there is no room for it. */
import type { ChildProcess } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { readTextIfPresent } from '../files.ts';

/** Says whether a writer has to wait; asked every few seconds. */
export type MustWait = () => Promise<boolean>;

const lookEvery = 5000;

/**
 * Calls `hold` when a writer has to wait, and again when it may continue, until the returned function is called: from then on
 * nothing is held.
 */
export function holdWhile(mustWait: MustWait, hold: (isHeld: boolean) => void): () => void {
  let isHeld = false;
  let isOver = false;
  let timer: NodeJS.Timeout | undefined;
  const look = async () => {
    // Without an answer it stays as it is.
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

/** The same for a program with those that it has started. They can still be killed meanwhile. */
export function holdProgram(child: ChildProcess, mustWait: MustWait): void {
  const end = holdWhile(mustWait, (isHeld) => {
    if (child.exitCode === null && child.signalCode === null)
      signalAll(child.pid, isHeld ? 'SIGSTOP' : 'SIGCONT');
  });
  child.once('exit', end).once('error', end);
}

/** A sandbox, for one, is a program that waits for the one inside. Parents come first: stopped, they start no more. */
function signalAll(pid: number | undefined, signal: 'SIGSTOP' | 'SIGCONT'): void {
  if (pid === undefined) return;
  try {
    process.kill(pid, signal);
  } catch {
    // It has ended in between.
    return;
  }
  const children = readTextIfPresent(`/proc/${pid}/task/${pid}/children`) ?? '';
  for (const one of children.split(' ').filter(Boolean)) signalAll(Number(one), signal);
}

/** The same for a stream, where the program that takes it must not be stopped. */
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
