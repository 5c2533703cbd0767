/** `GuestRuntime` for VMs. */

import type { GuestRuntime } from '../../core/driver.ts';
import { qemuRunPaths } from '../run-paths.ts';
import { cleanUpAfter, isRunning, runningVms } from './process.ts';

export const vmRuntime: GuestRuntime = {
  type: 'qemu',
  isRunning,
  runningVmids: runningVms,
  stopHookFile: (paths, vmid) => qemuRunPaths(paths, vmid).hook,
  cleanUpAfter: ({ paths, settings }, vmid) => cleanUpAfter(paths, settings.controlGroup, vmid),
};
