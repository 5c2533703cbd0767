/** Lists the guests running on this node from their PID files. Works even if the daemon is not running. */
import type { DataPaths } from '../host/paths.ts';
import { runningContainers } from './lxc/lifecycle/process.ts';
import { runningVms } from './qemu/lifecycle/process.ts';

/** Returns the VMIDs of running VMs and containers in ascending order. */
export function runningVmids(paths: DataPaths): number[] {
  return [...runningVms(paths), ...runningContainers(paths)].sort((a, b) => a - b);
}
