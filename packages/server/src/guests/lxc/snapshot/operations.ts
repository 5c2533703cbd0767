/** Container-specific steps of the shared snapshot operations. */

import { lxcVolumeKeys } from '@ryokan/api/schema/lxc-config.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigProperties } from '../../core/config/config-file.ts';
import type { GuestDisk, SnapshotOperations } from '../../core/driver.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import {
  assertSnapshotFormat,
  driverOf,
  hasSnapshot,
  snapshotsUnsupportedError,
} from '../../core/snapshots/operations.ts';
import { containerConfigRules } from '../config-rules.ts';
import { clearInheritedMount } from '../volumes/mount-protection.ts';
import { containerFormats, salvageVolume, volumeKind } from '../volumes/volume-value.ts';
import { expectedLongPause } from './pause.ts';
import { takeContainerSnapshot } from './snapshot.ts';

/** Throws 'unsupported', naming the volume, if any of the container's volumes does not support snapshots. */
export async function assertContainerSupportsSnapshots(
  services: GuestServices,
  properties: ConfigProperties,
): Promise<void> {
  const { rootfs, ...mounts } = hostPathsOf(properties);
  if (rootfs !== undefined)
    throw snapshotsUnsupportedError(
      msg`[lxc.rootOfNode] the root file system is '${rootfs}' of the node, not a volume of a storage`,
    );
  const included = Object.fromEntries(Object.entries(properties).filter(([key]) => !(key in mounts)));
  for (const disk of containerConfigRules.disksOf(included))
    await assertVolumeSupportsSnapshots(services, disk);
}

export const assertVolumeSupportsSnapshots = (services: GuestServices, disk: GuestDisk): Promise<void> =>
  assertSnapshotFormat(services, containerFormats, disk, { acceptsCopies: true });

function hostPathsOf(properties: ConfigProperties): Record<string, string> {
  const paths = lxcVolumeKeys.flatMap((key) => {
    const value = properties[key] === undefined ? undefined : salvageVolume(key, properties[key]);
    return value && volumeKind(value) !== 'volume' ? [[key, value.volume] as const] : [];
  });
  return Object.fromEntries(paths);
}

export const containerSnapshots: SnapshotOperations = {
  supportsMemory: false,
  take: takeContainerSnapshot,
  expectedLongPause,
  excludedPaths: hostPathsOf,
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
