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

/** Returns the mount points that are directories or devices of the node. They are never backed up. */
export const hostMountsIn = (properties: ConfigProperties): ContainerVolume[] =>
  lxcMountKeys
    .flatMap((key) =>
      properties[key] === undefined ? [] : [{ key, value: parseVolume(key, properties[key]) }],
    )
    .filter(({ value }) => volumeKind(value) !== 'volume');
