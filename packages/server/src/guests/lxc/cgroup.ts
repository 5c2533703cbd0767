/**
 * Manages the cgroup of a running container: limits, resource usage and freezing. Supports cgroup v1, v2 and
 * hybrid hierarchies.
 */

import { existsSync, readdirSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { errorCode, readTextIfPresent } from '../../host/files.ts';
import { whileFlushing } from '../../host/process/activity.ts';
import { type CgroupMounts, cgroupMounts } from '../../host/process/cgroup.ts';
import { waitUntil } from '../../util/wait-until.ts';

/**
 * Timeout for a container's last processes to exit. Polling is needed because cgroup v1 has no event for
 * this.
 */
const exitTimeoutMs = 5000;
const pollIntervalMs = 20;
/**
 * Timeout for the kernel to freeze all processes. A process that is blocked on disk I/O freezes only when the
 * I/O completes.
 */
const freezeTimeoutMs = 30_000;

export interface ContainerUsage {
  /** CPU time since the container started, in microseconds. */
  readonly cpuMicroseconds: number;
  /** Memory in bytes, excluding inactive page cache. */
  readonly memory: number;
  readonly swap: number;
  /** Bytes read from and written to block devices. */
  readonly read: number;
  readonly written: number;
}

/** The kernel's cgroup freezer. See admin-guide/cgroup-v1/freezer-subsystem and admin-guide/cgroup-v2. */
export interface Freezer {
  /**
   * Control file to which the `freeze` and `thaw` values are written. Reading it returns the last requested
   * state.
   */
  readonly path: string;
  readonly freeze: string;
  readonly thaw: string;
  /** Returns whether all processes are frozen. */
  held(): boolean;
}

export interface ContainerCgroup {
  /** Path of the cgroup, relative to the root of each hierarchy. */
  readonly name: string;
  readonly version: 1 | 2;
  readonly countsSwap: boolean;
  use(): ContainerUsage;
  /** Undefined if no mounted hierarchy provides a freezer. */
  readonly freezer: Freezer | undefined;
  /** Returns whether all processes of the container are frozen. */
  frozen(): boolean;
  /**
   * Freezes all processes. Rejects on abort or timeout, in which case some processes may stay frozen until
   * `thaw` is called.
   */
  freeze(signal: AbortSignal): Promise<void>;
  /** Thaws the cgroup. Does nothing if it is not frozen or does not exist. */
  thaw(): void;
  /**
   * Removes the cgroup from every hierarchy, if it exists. Thaws it first, because frozen processes cannot
   * die, then waits briefly for remaining processes to exit. A cgroup that is still in use after that is left
   * in place.
   */
  remove(): Promise<void>;
}

/** Returns the cgroup of a container. `parent` is the node's cgroup (see host/process/cgroup-name.ts). */
export function containerCgroup(vmid: number, parent: string): ContainerCgroup {
  const name = join(parent, String(vmid));
  const { v1, v2 } = cgroupMounts();
  const version = v1.memory === undefined && v1.cpu === undefined ? 2 : 1;
  const freezer = freezerOf({ v1, ...(v2 ? { v2 } : {}) }, name);
  const file = (mount: string | undefined, name_: string) =>
    mount === undefined ? undefined : readTextIfPresent(join(mount, name, name_));
  const countsSwap =
    version === 1
      ? v1.memory !== undefined && existsSync(join(v1.memory, 'memory.memsw.limit_in_bytes'))
      : existsSync('/proc/swaps');
  return {
    name,
    version,
    countsSwap,
    use: () =>
      version === 1
        ? usageV1((kind, fileName) => file(v1[kind], fileName))
        : usageV2((fileName) => file(v2?.path, fileName)),
    freezer,
    frozen: () => freezer?.held() === true,
    freeze: (signal) => freeze(freezer, signal),
    thaw: () => thaw(freezer),
    async remove() {
      thaw(freezer);
      const trees = hierarchies().flatMap((mount) =>
        [name, `${name}-monitor`].map((group) => join(mount, group)),
      );
      const removeAll = () => trees.map(removeTree).every(Boolean);
      await waitUntil(removeAll, { intervalMs: pollIntervalMs, timeoutMs: exitTimeoutMs });
    },
  };
}

/** Returns the cgroup's freezer. Prefers the v1 freezer if both versions are mounted, as LXC does. */
function freezerOf({ v1, v2 }: CgroupMounts, name: string): Freezer | undefined {
  const fileMatches = (path: string, pattern: RegExp) => () => pattern.test(readTextIfPresent(path) ?? '');
  if (v1.freezer !== undefined) {
    const path = join(v1.freezer, name, 'freezer.state');
    return { path, freeze: 'FROZEN', thaw: 'THAWED', held: fileMatches(path, /^FROZEN$/m) };
  }
  if (v2 === undefined) return undefined;
  const group = join(v2.path, name);
  const held = fileMatches(join(group, 'cgroup.events'), /^frozen 1$/m);
  return { path: join(group, 'cgroup.freeze'), freeze: '1', thaw: '0', held };
}

async function freeze(freezer: Freezer | undefined, signal: AbortSignal): Promise<void> {
  if (!freezer)
    throw new RyokanError(
      'unsupported',
      msg`[lxc.noFreezer] this node has no control group freezer, so containers cannot be suspended`,
    );
  writeFileSync(freezer.path, freezer.freeze);
  const polling = {
    intervalMs: pollIntervalMs,
    timeoutMs: freezeTimeoutMs,
    keepsWaiting: whileFlushing(5000),
    signal,
  };
  if (await waitUntil(() => freezer.held(), polling)) return;
  throw new RyokanError(
    'failed',
    msg`[lxc.freezeTimeout] some processes could not be frozen within ${freezeTimeoutMs / 1000} s`,
  );
}

function thaw(freezer: Freezer | undefined): void {
  if (freezer && existsSync(freezer.path)) writeFileSync(freezer.path, freezer.thaw);
}

function usageV1(
  read: (controller: 'cpuacct' | 'memory' | 'blkio', file: string) => string | undefined,
): ContainerUsage {
  const memory = Number(read('memory', 'memory.usage_in_bytes') ?? 0);
  const total = Number(read('memory', 'memory.memsw.usage_in_bytes') ?? memory);
  const io =
    read('blkio', 'blkio.throttle.io_service_bytes_recursive') ??
    read('blkio', 'blkio.throttle.io_service_bytes');
  return {
    cpuMicroseconds: Math.round(Number(read('cpuacct', 'cpuacct.usage') ?? 0) / 1000),
    memory: Math.max(0, memory - statValue(read('memory', 'memory.stat'), 'total_inactive_file')),
    swap: Math.max(0, total - memory),
    read: sumOf(io, /^\d+:\d+ Read (\d+)$/gm),
    written: sumOf(io, /^\d+:\d+ Write (\d+)$/gm),
  };
}

function usageV2(read: (file: string) => string | undefined): ContainerUsage {
  const memory = Number(read('memory.current') ?? 0);
  const io = read('io.stat');
  return {
    cpuMicroseconds: statValue(read('cpu.stat'), 'usage_usec'),
    memory: Math.max(0, memory - statValue(read('memory.stat'), 'inactive_file')),
    swap: Number(read('memory.swap.current') ?? 0),
    read: sumOf(io, /\brbytes=(\d+)/g),
    written: sumOf(io, /\bwbytes=(\d+)/g),
  };
}

const statValue = (text: string | undefined, name: string): number =>
  Number(new RegExp(`^${name} (\\d+)$`, 'm').exec(text ?? '')?.[1] ?? 0);

const sumOf = (text: string | undefined, pattern: RegExp): number =>
  [...(text ?? '').matchAll(pattern)].reduce((sum, match) => sum + Number(match[1]), 0);

/**
 * Returns the directories in which LXC may have created cgroups. It uses every mounted hierarchy, including those
 * without a controller, and starts from the cgroup of PID 1, which is not the root if the node itself is confined.
 */
function hierarchies(): string[] {
  const ofInit = (readTextIfPresent('/proc/1/cgroup') ?? '').match(/(?<=:)\/.*$/gm) ?? [];
  const bases = [...new Set(['/', ...ofInit])];
  return (readTextIfPresent('/proc/self/mountinfo') ?? '')
    .split('\n')
    .filter((line) => / - cgroup2? /.test(line))
    .flatMap((line) => bases.map((base) => join(line.split(' ')[4] ?? '', base)));
}

/** Removes a cgroup and its children. Returns false if it still contains a process. */
function removeTree(folder: string): boolean {
  if (!existsSync(folder)) return true;
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    if (entry.isDirectory()) removeTree(join(folder, entry.name));
  }
  try {
    rmdirSync(folder);
  } catch (error) {
    if (errorCode(error) === 'EBUSY') return false;
    if (errorCode(error) !== 'ENOENT') throw error;
  }
  return true;
}
