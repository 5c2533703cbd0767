/** Lists the guests running on this node from their PID files. Works even if the daemon is not running. */

import type { DataPaths } from '../host/paths.ts';
import { guestDrivers } from './drivers.ts';

/** Returns the VMIDs of running VMs and containers in ascending order. */
export function runningVmids(paths: DataPaths): number[] {
  return Object.values(guestDrivers)
    .flatMap(({ lifecycle }) => lifecycle.runningVmids(paths))
    .sort((a, b) => a - b);
}
