/** Measures what a piece of work costs the daemon, in CPU time, which other load distorts less than elapsed time. */
import { readdirSync } from 'node:fs';
import { readTextIfPresent } from '@ryokan/server/host/files.ts';
import { ticksPerSecond } from '@ryokan/server/host/process/procfs.ts';
import { procFile } from '../lib/processes.ts';

export interface Sample {
  /** Milliseconds since the epoch. */
  readonly startedAt: number;
  readonly ms: number;
  readonly cpuMs: number;
}

/** A stall is overstated by up to this much. */
const probeIntervalMs = 10;

/** Returns the environment of a node whose daemon appends each stall of its event loop to `file`. */
export function stallProbeEnv(file: string): Record<string, string> {
  const probe = `
    import { appendFileSync } from 'node:fs';
    import { isMainThread } from 'node:worker_threads';
    let last;
    if (isMainThread && process.argv[1]?.endsWith('/daemon.js'))
      setInterval(() => {
        const { user, system } = process.threadCpuUsage();
        const now = { time: Date.now(), cpuMs: (user + system) / 1000 };
        if (last && now.cpuMs - last.cpuMs > ${2 * probeIntervalMs})
          appendFileSync(${JSON.stringify(file)}, (now.time + last.time) / 2 + ' ' + (now.cpuMs - last.cpuMs) + '\\n');
        last = now;
      }, ${probeIntervalMs}).unref();`;
  const preload = `--import=data:text/javascript;base64,${Buffer.from(probe).toString('base64')}`;
  return { NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} ${preload}` };
}

/** Returns a function that finds the longest stall during a sample, in ms of CPU time. */
export function readStalls(file: string): (sample: Sample) => number {
  const stalls = (readTextIfPresent(file) ?? '').split('\n').map((line) => line.split(' ').map(Number));
  return ({ startedAt, ms }) =>
    Math.max(
      0,
      ...stalls.map(([time = 0, cpuMs = 0]) => (time >= startedAt && time <= startedAt + ms ? cpuMs : 0)),
    );
}

export async function sampleOf(
  daemon: number,
  work: () => Promise<unknown>,
  withChildren = true,
): Promise<Sample> {
  const [cpuBefore, startedAt, start] = [cpuMsOf(daemon, withChildren), Date.now(), performance.now()];
  await work();
  return { startedAt, ms: performance.now() - start, cpuMs: cpuMsOf(daemon, withChildren) - cpuBefore };
}

/** The scheduler counts the time of threads in ns. That of exited children is only available in clock ticks. */
function cpuMsOf(pid: number, withChildren: boolean): number {
  const threads = readdirSync(`/proc/${pid}/task`).map((id) => procFile(pid, `task/${id}/schedstat`));
  const [user = 0, system = 0] = withChildren
    ? (procFile(pid, 'stat').split(') ')[1] ?? '').split(' ').slice(13, 15).map(Number)
    : [];
  return threads.reduce(
    (sum, text) => sum + Number(text.split(' ')[0]) / 1e6,
    ((user + system) * 1000) / ticksPerSecond,
  );
}
