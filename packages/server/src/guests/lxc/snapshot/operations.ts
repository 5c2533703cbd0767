/** Container-specific steps of the shared snapshot operations. */
import type { ConfigProperties } from '../../core/config/config-file.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import {
  assertSnapshotFormat,
  driverOf,
  hasSnapshot,
  type SnapshotOperations,
} from '../../core/snapshots/operations.ts';
import { lxcKind } from '../kind.ts';
import { stopContainer } from '../lifecycle/power.ts';

/** Throws 'unsupported', naming the volume, if any of the container's volumes does not support snapshots. */
export async function assertContainerSupportsSnapshots(
  services: GuestServices,
  properties: ConfigProperties,
): Promise<void> {
  for (const disk of lxcKind.disksOf(properties)) await assertSnapshotFormat(services, lxcKind, disk);
}

export const containerSnapshots: SnapshotOperations = {
  kind: lxcKind,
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
  stop: stopContainer,
};
