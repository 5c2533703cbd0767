/**
 * Decides which volumes of a container belong in its backup.
 *
 * A mount point without the option `backup` has two meanings. In the config of a container, it is backed up. In the
 * config inside a backup, it has no data, as in Proxmox VE and earlier releases. portable-config.ts converts between them.
 */

import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { lxcMountKeys } from '@ryokan/api/schema/lxc-config.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import { parseSize } from '../../guests/core/config/disk-size.ts';
import { type ContainerVolume, containerVolumes } from '../../guests/lxc/volumes/task-mount.ts';
import { parseVolume, readVolume, volumeKind } from '../../guests/lxc/volumes/volume-value.ts';

export interface SplitVolumes {
  readonly included: readonly ContainerVolume[];
  readonly excluded: readonly ContainerVolume[];
}

function split(properties: ConfigProperties, includes: (mount: ContainerVolume) => boolean): SplitVolumes {
  const volumes = containerVolumes(properties);
  const isIncluded = (volume: ContainerVolume) => volume.key === 'rootfs' || includes(volume);
  return { included: volumes.filter(isIncluded), excluded: volumes.filter((volume) => !isIncluded(volume)) };
}

/** Splits the volumes of an existing container for a new backup. `omitted` has the keys of those that do not fit. */
export const volumesToBackUp = (
  properties: ConfigProperties,
  omitted: readonly string[] = [],
): SplitVolumes => split(properties, ({ key, value }) => value.backup !== false && !omitted.includes(key));

/** Splits the volumes in the config of a backup by whether the backup has their data. */
export const volumesInBackup = (saved: ConfigProperties): SplitVolumes =>
  split(saved, ({ value }) => value.backup === true);

/** Returns the mount points of an existing container that are backed up only because that is the default. */
export const includedByDefault = (properties: ConfigProperties): ContainerVolume[] =>
  containerVolumes(properties).filter(({ key, value }) => key !== 'rootfs' && value.backup === undefined);

/** Like `includedByDefault`, for a config from Proxmox VE or an earlier release. Skips invalid mount points. */
export function addedToBackups(properties: ConfigProperties): ContainerVolume[] {
  const valid = Object.entries(properties).filter(
    ([key, text]) => /^mp\d+$/.test(key) && readVolume(key, text),
  );
  return includedByDefault(Object.fromEntries(valid));
}

/** Formats the option `size` of a mount point. */
export function volumeSizeText(size: string | undefined): AnyText {
  const bytes = parseSize(size ?? '');
  return bytes ? readableSize(bytes) : msg`[backup.noSizeLimit] no size limit`;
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
    .filter((key) => properties[key] !== undefined)
    .map((key) => ({ key, value: parseVolume(key, properties[key] ?? '') }))
    .filter(({ value }) => volumeKind(value) !== 'volume');
