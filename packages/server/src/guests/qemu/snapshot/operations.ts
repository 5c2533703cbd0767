/** QEMU-specific operations for the snapshot logic that all guest types share. */

import type { SnapshotOperations } from '../../core/driver.ts';
import { withQmpIfRunning } from '../lifecycle/power.ts';
import { assertVmSnapshotSupported } from './disks.ts';
import { abortDiskSnapshot, removeFromDisk, settleRemoval } from './live.ts';
import { takeVmSnapshot } from './snapshot.ts';

export const vmSnapshots: SnapshotOperations = {
  supportsMemory: true,
  take: takeVmSnapshot,
  assertSnapshotsSupported: assertVmSnapshotSupported,
  withDisks: (services, vmid, signal, work) =>
    withQmpIfRunning(services, vmid, (qmp) => {
      const guest = { services, vmid, qmp, ...(signal ? { signal } : {}) };
      return work({
        remove: (disk, snapshot) => removeFromDisk(guest, disk, snapshot),
        abandon: (disk, snapshot) => abortDiskSnapshot(guest, disk, snapshot),
        settleRemoval: (disk, snapshot) => settleRemoval(guest, disk, snapshot),
      });
    }),
};
