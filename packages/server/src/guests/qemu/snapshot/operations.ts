/** QEMU-specific operations for the snapshot logic that all guest types share. */
import type { SnapshotOperations } from '../../core/snapshots/operations.ts';
import { qemuKind } from '../kind.ts';
import { stopGuest, withQmpIfRunning } from '../lifecycle/power.ts';
import { demandSnapshots } from './disks.ts';
import { abandonDisk, removeFromDisk, settleRemoval } from './live.ts';

export const vmSnapshots: SnapshotOperations = {
  kind: qemuKind,
  demandSnapshots,
  withDisks: (services, vmid, signal, work) =>
    withQmpIfRunning(services, vmid, (qmp) => {
      const guest = { services, vmid, qmp, ...(signal ? { signal } : {}) };
      return work({
        remove: (disk, snapshot) => removeFromDisk(guest, disk, snapshot),
        abandon: (disk, snapshot) => abandonDisk(guest, disk, snapshot),
        settleRemoval: (disk, snapshot) => settleRemoval(guest, disk, snapshot),
      });
    }),
  stop: stopGuest,
};
