/** `GuestRuntime` for VMs. */

import type { DataPaths } from '../../../host/paths.ts';
import { NodeDb } from '../../../tasks/node-db.ts';
import type { GuestRuntime } from '../../core/driver.ts';
import { connectQmp } from '../qmp/client.ts';
import { qemuRunPaths } from '../run-paths.ts';
import { cleanUpAfter, isRunning, runningVms } from './process.ts';

export const vmRuntime: GuestRuntime = {
  type: 'qemu',
  isRunning,
  runningVmids: runningVms,
  async requestShutdown(paths, vmid) {
    const qmp = await connectQmp(qemuRunPaths(paths, vmid).qmp);
    try {
      const { status } = await qmp.execute<{ status: string }>('query-status');
      if (status === 'paused' && !hasUnfinishedTask(paths, vmid)) await qmp.execute('cont');
      await qmp.execute('system_powerdown');
    } finally {
      qmp.close();
    }
  },
  stopHookFile: (paths, vmid) => qemuRunPaths(paths, vmid).hook,
  cleanUpAfter: ({ paths, settings }, vmid) => cleanUpAfter(paths, settings.controlGroup, vmid),
};

/**
 * Returns true if a task holds the guest lock, or died while it held it. Such a task may have paused the VM, for
 * example as the target of a migration whose source can still resume its own copy.
 */
function hasUnfinishedTask(paths: DataPaths, vmid: number): boolean {
  const db = new NodeDb(paths.nodeDb);
  try {
    return db.lockHolder(`qemu-${vmid}`) !== undefined;
  } finally {
    db.close();
  }
}
