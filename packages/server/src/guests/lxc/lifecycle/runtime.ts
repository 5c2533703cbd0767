/** `GuestRuntime` for containers. */
import type { GuestRuntime } from '../../core/driver.ts';
import { stopDhcpClients } from '../dhcp-client.ts';
import { cleanUpAfter, isRunning } from './process.ts';

export const containerRuntime: GuestRuntime = {
  type: 'lxc',
  isRunning,
  cleanUpAfter({ paths, settings }, vmid) {
    stopDhcpClients(paths, vmid);
    return cleanUpAfter(paths, settings.controlGroup, vmid);
  },
};
