/** Tells slow work from work that has stalled. See docs/timeouts.md. */
import { join } from 'node:path';
import type { KeepsWaiting } from '../../util/wait-until.ts';
import { readDirOrEmpty } from '../files.ts';
import { cgroupMounts } from './cgroup.ts';
import { parseProcessStat, processIo, processStat, readProc } from './procfs.ts';

/** Limit for work whose progress is invisible, such as a flush inside a RAID controller or Ceph. */
export const stallLimitMs = 10 * 60_000;
const mib = 1024 ** 2;

/** Returns true if the process is stopped by SIGSTOP or by the freezer of cgroup v1 or v2. */
export function isFrozen(pid: number): boolean {
  if (processStat(pid)?.state === 'T') return true;
  const groups = readProc(`/proc/${pid}/cgroup`) ?? '';
  const read = (mount: string | undefined, line: RegExp, file: string) => {
    const group = line.exec(groups)?.[1];
    return (mount && group && readProc(join(mount, group, file))) || '';
  };
  const { v1, v2 } = cgroupMounts();
  return (
    /^(?:FROZEN|FREEZING)/.test(read(v1.freezer, /^\d+:freezer:(.*)$/m, 'freezer.state')) ||
    read(v2?.path, /^0::(.*)$/m, 'cgroup.freeze').startsWith('1') ||
    /^frozen 1$/m.test(read(v2?.path, /^0::(.*)$/m, 'cgroup.events'))
  );
}

/** Returns true if a thread is running, waits for a device, or is held in a system call by a tracer. */
const isBusy = (pid: number): boolean =>
  readDirOrEmpty(`/proc/${pid}/task`).some((thread) => {
    const text = readProc(`/proc/${pid}/task/${thread}/stat`);
    return text !== undefined && /^[RDt]$/.test(parseProcessStat(text).state);
  });

function unwrittenMib(): number {
  const lines = (readProc('/proc/meminfo') ?? '').matchAll(/^(?:Dirty|Writeback): +(\d+)/gm);
  return Math.floor([...lines].reduce((sum, [, kib]) => sum + Number(kib), 0) / 1024);
}

/** Returns a check for whether the node has less unwritten data than at any earlier call. The first call is true. */
function watchWriteback(): () => boolean {
  let lowest = Infinity;
  return () => {
    const previous = lowest;
    lowest = Math.min(lowest, unwrittenMib());
    return lowest < previous;
  };
}

/** Keeps waiting until the node's unwritten data has not shrunk for `idleMs`. */
export function whileFlushing(idleMs: number): KeepsWaiting {
  const hasShrunk = watchWriteback();
  let progressAtMs = 0;
  return () => {
    if (hasShrunk()) progressAtMs = performance.now();
    return performance.now() - progressAtMs < idleMs;
  };
}

export interface StallLimits {
  /** How long to wait for a process that only sleeps. */
  readonly idleMs?: number;
  /** How long to wait for a busy process that shows no progress. */
  readonly busyMs?: number;
}

/**
 * Keeps waiting while a process reads, writes, allocates or frees memory, or is busy while the node flushes its cache.
 * The limits count from the first call.
 */
export function whileWorking(
  pid: number,
  { idleMs = 2000, busyMs = stallLimitMs }: StallLimits = {},
): KeepsWaiting {
  const hasShrunk = watchWriteback();
  let counters = '';
  let [progressAtMs, busyAtMs] = [0, 0];
  return () => {
    const [stat, io, now] = [processStat(pid), processIo(pid), performance.now()];
    if (!stat) return false;
    const previous = counters;
    counters = [stat.rss, io?.read ?? 0, io?.written ?? 0].map((bytes) => Math.floor(bytes / mib)).join();
    const busy = isBusy(pid);
    if ((hasShrunk() && busy) || counters !== previous) progressAtMs = now;
    if (busy || progressAtMs === now) busyAtMs = now;
    return now - busyAtMs < idleMs && now - progressAtMs < busyMs;
  };
}
