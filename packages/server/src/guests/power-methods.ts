/**
 * The API methods that start and stop each guest type. Used by their handlers and by code that runs these
 * methods as tasks.
 */
import { lxcReboot, lxcShutdown, lxcStart, lxcStop } from '@ryokan/api/methods/lxc/lxc.ts';
import { qemuReboot, qemuShutdown, qemuStart, qemuStop } from '@ryokan/api/methods/qemu/qemu.ts';

export const powerMethods = {
  qemu: { start: qemuStart, stop: qemuStop, shutdown: qemuShutdown, reboot: qemuReboot },
  lxc: { start: lxcStart, stop: lxcStop, shutdown: lxcShutdown, reboot: lxcReboot },
} as const;
