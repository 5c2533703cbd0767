/** Finds the running guests of this node by their PID files. Works even if the daemon is not running. */

import type { DataPaths } from '../host/paths.ts';
import { guestDrivers } from './drivers.ts';

/** Returns the VMIDs of running VMs and containers in ascending order. */
export function runningVmids(paths: DataPaths): number[] {
  return Object.values(guestDrivers)
    .flatMap(({ lifecycle }) => lifecycle.runningVmids(paths))
    .sort((a, b) => a - b);
}

/** Asks all running guests to shut down at once, and does not wait for them. */
export async function requestShutdownOfAll(
  paths: DataPaths,
  onFailure: (vmid: number, error: unknown) => void,
): Promise<void> {
  const requests = Object.values(guestDrivers).flatMap(({ lifecycle }) =>
    lifecycle
      .runningVmids(paths)
      .map((vmid) =>
        lifecycle.requestShutdown(paths, vmid).catch((error: unknown) => onFailure(vmid, error)),
      ),
  );
  await Promise.all(requests);
}

/** Stops the helpers that all guests of a type share, such as lxcfs, unless a guest is using them. */
export async function stopSharedHelpers(paths: DataPaths): Promise<void> {
  for (const { lifecycle } of Object.values(guestDrivers)) await lifecycle.stopSharedHelpers?.(paths);
}
