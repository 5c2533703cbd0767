/** Host disks and bind mounts that have the same content on every node, so that they do not tie a guest to one. */
import { lxcVolumeKeys } from '@ryokan/api/schema/lxc-config.ts';
import type { ConfigProperties } from '../guests/core/config/config-file.ts';
import type { GuestDisk, GuestDriver } from '../guests/core/driver.ts';
import { parseVolume, volumeKind } from '../guests/lxc/volumes/volume-value.ts';
import { isSharedHostDisk } from './qemu/node-devices.ts';

/** Returns the bind and device mounts of a container that are marked as shared. */
export const sharedMounts = (properties: ConfigProperties): { key: string; path: string }[] =>
  lxcVolumeKeys.flatMap((key) => {
    const text = properties[key];
    const value = text === undefined ? undefined : parseVolume(key, text);
    return value?.shared && volumeKind(value) !== 'volume' ? [{ key, path: value.volume }] : [];
  });

/** Like `disksOf`, but skips shared host paths. It still throws for a path that only one node has. */
export function disksToMove({ type, config }: GuestDriver, properties: ConfigProperties): GuestDisk[] {
  const mounts = type === 'lxc' ? sharedMounts(properties) : [];
  const isSharedPath = (key: string, text: string) =>
    type === 'lxc' ? mounts.some((mount) => mount.key === key) : isSharedHostDisk(key, text);
  const rest = Object.entries(properties).filter(([key, text]) => !isSharedPath(key, text));
  return config.disksOf(Object.fromEntries(rest));
}
