/** Decides which volumes of a container belong in its backup. */

import { lxcMountKeys } from '@ryokan/api/schema/lxc-config.ts';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import { type ContainerVolume, containerVolumes } from '../../guests/lxc/volumes/task-mount.ts';
import { parseVolume, volumeKind } from '../../guests/lxc/volumes/volume-value.ts';

/**
 * Splits the volumes into included and excluded ones. A backup includes the root file system and mount points
 * with `backup=1`.
 */
export function volumesInBackup(properties: ConfigProperties): {
  readonly included: readonly ContainerVolume[];
  readonly excluded: readonly ContainerVolume[];
} {
  const volumes = containerVolumes(properties);
  const isIncluded = ({ key, value }: ContainerVolume) => key === 'rootfs' || value.backup === true;
  return { included: volumes.filter(isIncluded), excluded: volumes.filter((volume) => !isIncluded(volume)) };
}

/**
 * Maps the key of each volume that a later one hides to the key of that one. `paths` has the link-free path of each
 * volume by key, in mount order.
 */
export function hiddenVolumes(paths: ReadonlyMap<string, string>): Map<string, string> {
  const mounts = [...paths];
  const topmostAt = (path: string) => mounts.findLast(([, other]) => `${path}/`.startsWith(`${other}/`))?.[0];
  const pairs = mounts.map(([key, path]) => [key, topmostAt(path) ?? key] as const);
  return new Map(pairs.filter(([key, top]) => key !== top));
}

/** Returns the mount points that are directories or devices of the node. They are never backed up. */
export const hostMountsIn = (properties: ConfigProperties): ContainerVolume[] =>
  lxcMountKeys
    .flatMap((key) =>
      properties[key] === undefined ? [] : [{ key, value: parseVolume(key, properties[key]) }],
    )
    .filter(({ value }) => volumeKind(value) !== 'volume');
