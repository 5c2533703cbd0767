/** Measures the CPU time of single threads, because the busiest one limits a pipeline on a machine with many cores. */
import { readDirOrEmpty } from '@ryokan/server/host/files.ts';
import { type Measured, spread } from './figure.ts';
import { procFile } from './processes.ts';

export interface ThreadCpu {
  /** Seconds used by the main thread, which runs the JavaScript or QEMU's main loop. */
  readonly main: number;
  /** Seconds used by all threads. */
  readonly total: number;
}

/** Polls the threads of the processes, and returns a function that stops and reports their use since the start. */
export function trackThreadCpu(pids: () => readonly number[]): () => ThreadCpu {
  const seconds = new Map<string, { isMain: boolean; first: number; last: number }>();
  const sample = (isStart = false) => {
    for (const pid of pids())
      for (const thread of readDirOrEmpty(`/proc/${pid}/task`)) {
        const last = Number.parseInt(procFile(pid, `task/${thread}/schedstat`), 10) / 1e9;
        const first = seconds.get(thread)?.first ?? (isStart ? last : 0);
        if (!Number.isNaN(last)) seconds.set(thread, { isMain: thread === String(pid), first, last });
      }
  };
  sample(true);
  const timer = setInterval(sample, 500).unref();
  return () => {
    clearInterval(timer);
    sample();
    const sum = (onlyMain: boolean) =>
      [...seconds.values()].reduce(
        (all, { isMain, first, last }) => all + (isMain || !onlyMain ? last - first : 0),
        0,
      );
    return { main: sum(true), total: sum(false) };
  };
}

export function serialThreadFigure(name: string, secondsPerGib: readonly number[]): Measured {
  const ours = spread(secondsPerGib.map((seconds) => seconds * 1000));
  return { name, unit: 'ms/GiB', ours, target: { text: 'under 500 ms', met: ours.median < 500 } };
}
