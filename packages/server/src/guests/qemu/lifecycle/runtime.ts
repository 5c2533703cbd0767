/** `GuestRuntime` for VMs. */
import type { GuestRuntime } from '../../core/driver.ts';
import { cleanUpAfter, isRunning } from './process.ts';

export const vmRuntime: GuestRuntime = {
  type: 'qemu',
  isRunning,
  cleanUpAfter: ({ paths, settings }, vmid) => cleanUpAfter(paths, settings.controlGroup, vmid),
};
