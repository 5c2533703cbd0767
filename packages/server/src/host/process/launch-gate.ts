/** Holds a launched process between two programs of its command line, until the caller lets it continue. */
import type { ChildProcess } from 'node:child_process';
import { Socket } from 'node:net';

/**
 * Returns a command prefix that waits for `PassGate`. `fd` must be the last of the launch's `files`, and a 'pipe'. The
 * process exits instead if the caller does.
 */
export const gateCommand = (fd: number): string[] => [
  'sh',
  '-c',
  `echo >&${fd} && read -r _ <&${fd} && exec "$@" ${fd}>&-`,
  'sh',
];

/**
 * Runs `check` once the process has reached its gate, and then lets the process continue. If `check` rejects, so does this
 * function, and the process exits. Resolves without the check if the process exits before the gate.
 */
export type PassGate = (check: () => Promise<unknown>) => Promise<void>;

export function watchGate(child: ChildProcess): PassGate {
  const pipe = child.stdio?.at(-1);
  if (!(pipe instanceof Socket) || pipe.destroyed) return async () => {};
  // The caller learns of a failed process from its exit.
  pipe.on('error', () => {});
  const hasArrived = new Promise<boolean>((resolve) => {
    pipe.once('data', () => resolve(true)).once('close', () => resolve(false));
  });
  return async (check) => {
    if (!(await hasArrived)) return;
    try {
      await check();
      pipe.write('\n');
    } finally {
      pipe.end();
    }
  };
}
