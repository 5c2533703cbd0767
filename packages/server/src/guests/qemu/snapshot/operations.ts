/** QEMU-specific operations for the snapshot logic that all guest types share. */

import type { GuestDisk, SnapshotOperations } from '../../core/driver.ts';
import { withQmpIfRunning } from '../lifecycle/power.ts';
import { withTpmImageClosed } from '../resources/tpm-export.ts';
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
      const on = (step: typeof removeFromDisk) => (disk: GuestDisk, snapshot: string) =>
        withTpmImageClosed(services, vmid, disk.key, () => step(guest, disk, snapshot));
      return work({
        remove: on(removeFromDisk),
        abandon: on(abortDiskSnapshot),
        settleRemoval: on(settleRemoval),
      });
    }),
};
