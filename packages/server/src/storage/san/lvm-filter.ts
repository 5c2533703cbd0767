/** Finds the SAN devices that LVM must not scan. All names are kernel names. */
import { bestPath, devicesOf, hasUsablePath, partitionsOf, type SanDevice } from './topology.ts';

/**
 * Maps each further path of a LUN without a multipath device to the path that LVM uses. If LVM saw two of them, it
 * would take both for parts of a multipath device and hide the volume group.
 */
export function sparePaths(luns: readonly SanDevice[], root = '/'): Map<string, string> {
  const spare = new Map<string, string>();
  for (const { paths } of luns.filter(({ multipath }) => multipath === 'none')) {
    for (const { device, target, unit, size } of paths) {
      // Some software targets give the same WWID to different disks.
      const same = paths.filter((other) =>
        target === undefined ? other.size === size : other.target === target && other.unit === unit,
      );
      const used = bestPath(same, root)?.device ?? device;
      if (used !== device) spare.set(device, used);
    }
  }
  return spare;
}

/** Every LVM command reads all disks, so one LUN without a path would block the local volume groups too. */
export const unreachableDevices = (luns: readonly SanDevice[]): string[] =>
  luns.filter((lun) => !hasUsablePath(lun)).flatMap(devicesOf);

export const withPartitions = (devices: readonly string[]): string[] =>
  devices.flatMap((device) => [device, ...partitionsOf(device)]);
