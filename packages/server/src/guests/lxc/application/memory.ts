/**
 * Shows an application its memory limit. LXC sets the limits on an outer cgroup, which the container cannot see. Java
 * and other runtimes read the limit of their own cgroup, and without one size their heap for the whole node. The limit
 * is therefore repeated on the inner cgroup. The outer one still enforces it.
 */
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { shellQuoted } from '@ryokan/api/command-line/shell-quoted.ts';
import { cgroupMounts } from '../../../host/process/cgroup.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { containerCgroup } from '../cgroup.ts';
import type { LxcConfig } from '../config.ts';
import { innerCgroup } from '../host-input.ts';
import { memoryOf } from '../limits.ts';

type Services = Pick<GuestServices, 'settings'>;

function limitFile({ settings }: Services, vmid: number): string | undefined {
  const { name, version } = containerCgroup(vmid, settings.controlGroup);
  const { v1, v2 } = cgroupMounts();
  const [mount, file] = version === 1 ? [v1.memory, 'memory.limit_in_bytes'] : [v2?.path, 'memory.max'];
  return mount && join(mount, name, innerCgroup, file);
}

/** Returns raw LXC lines. The hook runs once the cgroup exists and before the program, which reads the limit only at its start. */
export function visibleLimitLines(services: Services, vmid: number, config: LxcConfig): string[] {
  const file = limitFile(services, vmid);
  if (file === undefined) return [];
  return [
    `lxc.hook.start-host: sh -c '[ ! -e "$0" ] || echo ${memoryOf(config)} >"$0"' ${shellQuoted(file)}`,
    // LXC leaves the mounts of cgroup v1 to an init system.
    ...(cgroupMounts().v1.memory === undefined ? [] : ['lxc.mount.auto: cgroup:mixed:force']),
  ];
}

/** Call this after the outer limit has changed, which refuses a value that would kill processes. */
export function updateVisibleLimit(services: Services, vmid: number, config: LxcConfig): void {
  const file = limitFile(services, vmid);
  if (file !== undefined && existsSync(file)) writeFileSync(file, String(memoryOf(config)));
}
