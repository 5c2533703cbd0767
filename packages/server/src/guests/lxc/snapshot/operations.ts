/** Container-specific steps of the shared snapshot operations. */

import type { ConfigProperties } from '../../core/config/config-file.ts';
import type { SnapshotOperations } from '../../core/driver.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { assertSnapshotFormat, driverOf, hasSnapshot } from '../../core/snapshots/operations.ts';
import { containerConfigRules } from '../config-rules.ts';
import { clearInheritedMount } from '../volumes/mount-protection.ts';
import { containerFormats } from '../volumes/volume-value.ts';
import { takeContainerSnapshot } from './snapshot.ts';

/** Throws 'unsupported', naming the volume, if any of the container's volumes does not support snapshots. */
export async function assertContainerSupportsSnapshots(
  services: GuestServices,
  properties: ConfigProperties,
): Promise<void> {
  for (const disk of containerConfigRules.disksOf(properties))
    await assertSnapshotFormat(services, containerFormats, disk);
}

export const containerSnapshots: SnapshotOperations = {
  supportsMemory: false,
  take: takeContainerSnapshot,
  afterRollback: clearInheritedMount,
  assertSnapshotsSupported: (services, _vmid, properties) =>
    assertContainerSupportsSnapshots(services, properties),
  withDisks(services, _vmid, _signal, work) {
    // The storage deletes snapshots directly, whether or not the container is running.
    const remove = async ({ volid }: { readonly volid: string }, snapshot: string) => {
      if (!(await hasSnapshot(services, volid, snapshot))) return;
      const { driver, name } = await driverOf(services, volid);
      await driver.snapshotDelete(name, snapshot);
    };
    return work({ remove, abandon: remove, settleRemoval: async () => {} });
  },
};
