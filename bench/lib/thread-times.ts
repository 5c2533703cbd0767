/** Measures the CPU time of each thread below a process, including threads that exit during the measurement. */
import { readdirSync, readFileSync } from 'node:fs';
import { type Measured, single } from './figure.ts';

const maxSerialSecondsPerGib = 0.5;

export interface ThreadTime {
  /** Name of the thread's process. */
  readonly program: string;
  readonly name: string;
  readonly isMain: boolean;
  readonly seconds: number;
  /** Highest resident memory of the thread's process. */
  readonly peakBytes: number;
}

function orIfExited<T>(read: () => T, fallback: T): T {
  try {
    return read();
  } catch {
    return fallback;
  }
}

const procFile = (path: string): string => orIfExited(() => readFileSync(`/proc/${path}`, 'latin1'), '');

/** Runs `work`, and returns what the threads of the descendants of `roots` have used meanwhile. */
export async function threadTimes(
  roots: readonly number[],
  work: () => Promise<unknown>,
  sampleIntervalMs = 50,
): Promise<ThreadTime[]> {
  const threads = new Map<string, ThreadTime>();
  const visit = (pid: string) => {
    const status = procFile(`${pid}/status`);
    const program = /^Name:\t(.*)/.exec(status)?.[1];
    // The many threads of etcd would make sampling expensive.
    if (program === undefined || program === 'etcd') return;
    const peakBytes = Number(/VmHWM:\s+(\d+)/.exec(status)?.[1] ?? 0) * 1024;
    for (const thread of orIfExited(() => readdirSync(`/proc/${pid}/task`), [])) {
      const seconds = Number.parseInt(procFile(`${pid}/task/${thread}/schedstat`), 10) / 1e9;
      const name = procFile(`${pid}/task/${thread}/comm`).trim();
      if (seconds > 0 && peakBytes > 0 && name !== '')
        threads.set(thread, { program, name, isMain: thread === pid, seconds, peakBytes });
    }
    for (const child of procFile(`${pid}/task/${pid}/children`).split(' ')) if (child !== '') visit(child);
  };
  const sample = () => {
    for (const root of roots) visit(String(root));
  };
  sample();
  const before = new Map(threads);
  const timer = setInterval(sample, sampleIntervalMs);
  await work().finally(() => clearInterval(timer));
  sample();
  return [...threads].map(([id, now]) => ({ ...now, seconds: now.seconds - (before.get(id)?.seconds ?? 0) }));
}

/** A serial thread limits its pipeline on a machine with many cores. */
export const serialThreadFigure = (name: string, secondsPerGib: number): Measured => ({
  name,
  unit: 'ms/GiB',
  ours: single(1000 * secondsPerGib),
  target: {
    text: `below ${1000 * maxSerialSecondsPerGib} ms/GiB`,
    met: secondsPerGib < maxSerialSecondsPerGib,
  },
});
