/**
 * Changes the CPU and memory limits of a running container. These are the same limits that
 * guests/lxc/lxc-config.ts passes to LXC at start.
 */
import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readTextIfPresent } from '../../../host/files.ts';
import { cgroupMounts } from '../../../host/process/cgroup.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { isApplication } from '../application/kind.ts';
import { updateVisibleLimit } from '../application/memory.ts';
import { containerCgroup } from '../cgroup.ts';
import type { LxcConfig } from '../config.ts';
import { chosenCpus } from '../lifecycle/start-host.ts';
import { cgroupLimits } from '../limits.ts';
import { setMemoryLimit } from './memory-limit.ts';

const resources: ReadonlySet<string> = new Set(['cores', 'cpulimit', 'cpuunits', 'memory', 'swap']);

export const isResource = (key: string): boolean => resources.has(key);

/** Writes all limits of `config`. Rewriting an unchanged limit has no effect. */
export async function changeResources(
  services: GuestServices,
  vmid: number,
  config: LxcConfig,
): Promise<'done'> {
  const { name, version, countsSwap } = containerCgroup(vmid, services.settings.controlGroup);
  const { v1, v2 } = cgroupMounts();
  const cpus = chosenCpus(config.cores, vmid);
  const limits = cgroupLimits(config, { cgroupVersion: version, countsSwap, cpus: cpus ?? allCpus() }, true);
  const writes = limits.map(([file, value]) => {
    const controller = file.slice(0, file.indexOf('.'));
    const mount = version === 1 ? v1[controller as keyof typeof v1] : v2?.path;
    const path = mount === undefined ? undefined : join(mount, name, file);
    return { path, value };
  });
  // The memory+swap limit must never be below the memory limit, so it is written first when growing and last
  // when shrinking.
  for (const { path, value } of inWriteOrder(writes)) {
    if (path === undefined || !existsSync(path)) continue;
    if (path.endsWith('/cpuset.cpus')) writeCpus(path, value);
    else if (path.endsWith('/memory.max')) setMemoryLimit(dirname(path), Number(value));
    else write(path, value);
  }
  if (isApplication(config)) updateVisibleLimit(services, vmid, config);
  return 'done';
}

function allCpus(): string {
  return (readTextIfPresent('/sys/devices/system/cpu/online') ?? '0').trim();
}

interface Write {
  readonly path: string | undefined;
  readonly value: string;
}

function inWriteOrder(writes: readonly Write[]): Write[] {
  const memswWrite = writes.find(({ path }) => path?.endsWith('memory.memsw.limit_in_bytes'));
  if (!memswWrite?.path) return [...writes];
  const grows = Number(memswWrite.value) > Number(readTextIfPresent(memswWrite.path) ?? 0);
  const others = writes.filter((entry) => entry !== memswWrite);
  return grows ? [memswWrite, ...others] : [...others, memswWrite];
}

/**
 * Writes a cpuset. In cgroup v1, a child's CPUs must be a subset of its parent's, so children shrink before
 * the parent and grow after it.
 */
function writeCpus(path: string, value: string): void {
  const inner = descendantGroups(dirname(path)).map((folder) => join(folder, 'cpuset.cpus'));
  const set = (paths: readonly string[]) => {
    for (const file of paths) if (existsSync(file)) write(file, value);
  };
  try {
    write(path, value);
  } catch {
    set([...inner].reverse());
    write(path, value);
    return;
  }
  if (readTextIfPresent(join(dirname(path), 'cgroup.clone_children')) !== undefined) set(inner);
}

/** Returns all descendant cgroups, parents before their children. */
function descendantGroups(folder: string): string[] {
  const found = readdirSync(folder, { withFileTypes: true }).filter((entry) => entry.isDirectory());
  return found.flatMap(({ name }) => [join(folder, name), ...descendantGroups(join(folder, name))]);
}

function write(path: string, value: string): void {
  try {
    writeFileSync(path, value);
  } catch (cause) {
    throw new RyokanError(
      'state',
      msg`[lxc.limitRefused] the kernel does not accept the value ${value} for ${path}. If this is a memory limit, the container may be using more memory than that`,
      { cause },
    );
  }
}
