/** Finds the SAN devices that LVM must not scan. Device names are kernel names unless stated otherwise. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { isAllowed } from './multipathd.ts';
import {
  bestPath,
  devicesOf,
  displayNameOf,
  hasUsablePath,
  partitionsOf,
  readSanDevices,
  type SanDevice,
  stackOn,
} from './topology.ts';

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

/**
 * Returns true if a LUN is on multipath's allow-list, but cannot get its multipath device yet because one of its paths is
 * in use. LVM ignores all paths of such a LUN, unless it is told not to read that list.
 */
export const hasBlockedMap = (luns: readonly SanDevice[], root = '/'): boolean =>
  luns.some(
    ({ wwid, multipath, device }) =>
      multipath === 'none' &&
      stackOn(device, root).some((name) => !name.startsWith(device)) &&
      isAllowed(wwid, root),
  );

/** Every LVM command reads all disks, so one LUN without a path would block the local volume groups too. */
export const unreachableDevices = (luns: readonly SanDevice[]): string[] =>
  luns.filter((lun) => !hasUsablePath(lun)).flatMap(devicesOf);

/** Throws if one of these device-mapper names is on a LUN without a path, for which LVM would wait for minutes. */
export function assertMappingsReachable(names: readonly string[], root = '/'): void {
  for (const { wwid, device } of readSanDevices(root).filter((lun) => !hasUsablePath(lun)))
    if (stackOn(device, root).some((above) => names.includes(displayNameOf(above, root))))
      throw new RyokanError('state', msg`[san.noPath] LUN ${wwid} has no working path`);
}

export const withPartitions = (devices: readonly string[]): string[] =>
  devices.flatMap((device) => [device, ...partitionsOf(device)]);
