/** `GuestRuntime` for containers. */

import { run } from '../../../host/process/exec.ts';
import type { GuestRuntime } from '../../core/driver.ts';
import { stopDhcpClients } from '../dhcp-client.ts';
import { lxcRunPaths } from '../run-paths.ts';
import { cleanUpAfter, isRunning, runningContainers } from './process.ts';

export const containerRuntime: GuestRuntime = {
  type: 'lxc',
  isRunning,
  runningVmids: runningContainers,
  async requestShutdown(paths, vmid) {
    const container = ['--name', String(vmid), '--lxcpath', paths.lxcRun];
    await run('lxc-stop', [...container, '--nokill', '--nowait'], { timeout: 15_000 });
  },
  stopHookFile: (paths, vmid) => lxcRunPaths(paths, vmid).hook,
  cleanUpAfter({ paths, settings }, vmid) {
    stopDhcpClients(paths, vmid);
    return cleanUpAfter(paths, settings.controlGroup, vmid);
  },
};
