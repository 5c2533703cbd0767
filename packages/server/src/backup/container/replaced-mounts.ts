/** Decides which mount points a restore fills from the backup, and which keep their present volume. */
import { posix } from 'node:path';
import { ParameterError } from '@ryokan/api/errors.ts';
import { lxcMountKeys } from '@ryokan/api/schema/lxc-config.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import { lxcDriver } from '../../guests/lxc/driver.ts';
import { rootNotVolumeError } from '../../guests/lxc/lifecycle/host-root.ts';
import type { ContainerVolume } from '../../guests/lxc/volumes/task-mount.ts';
import {
  formatVolume,
  parseVolume,
  salvageVolume,
  type VolumeValue,
  volumeKind,
} from '../../guests/lxc/volumes/volume-value.ts';
import { volumesIn } from '../core/replaced-volumes.ts';
import { hostMountsIn, volumesInBackup } from './backed-up-volumes.ts';

/** Returns the normalized mount path with a trailing slash. */
export const pathOf = ({ mp = '' }: VolumeValue): string => posix.join('/', mp, '/');

/**
 * Returns the backup's entries for the volumes that are restored to a new volume at the same path. Throws if a
 * directory or device of the node in `changes` would hide the restored files of a volume.
 */
export function restoredMounts(backup: ConfigProperties, changes: ConfigProperties): ConfigProperties {
  const hostMounts = hostMountsIn(changes);
  const restored: Record<string, string> = {};
  for (const { key, value } of volumesInBackup(backup).included) {
    const path = pathOf(value);
    const target = changes[key] === undefined ? value : parseVolume(key, changes[key]);
    if (key === 'rootfs' && volumeKind(target) !== 'volume') throw rootNotVolumeError(target);
    const hasVolume = volumeKind(target) === 'volume' && pathOf(target) === path;
    // A volume is mounted on top of a host directory at a parent path, so its files stay visible.
    const hiding = hostMounts.find((mount) =>
      hasVolume ? path === pathOf(mount.value) : path.startsWith(pathOf(mount.value)),
    );
    if (hiding)
      throw new ParameterError({
        [hiding.key]: msg`[backup.mountHidesFiles] a directory or device of the node would hide the restored files of '${value.mp ?? '/'}'. Restore them to a volume (STORAGE:SIZE) and change the mount point afterwards`,
      });
    if (hasVolume) restored[key] = formatVolume(key, value);
  }
  return restored;
}

/**
 * Returns the container's volumes for the mount points in the backup's config whose data was not backed up. These
 * volumes stay attached. If empty volumes replaced them, the container would start as if the data were lost. Since the
 * backup, a volume may have got another key or another path, but it is only recognized if one of them is the same.
 */
export function retainedMounts(
  current: ConfigProperties,
  backup: ConfigProperties,
  changes: ConfigProperties,
): ConfigProperties {
  const reassigned = volumesIn(lxcDriver, changes).map(({ volid }) => volid);
  const { included, excluded } = volumesInBackup(backup);
  let candidates = lxcMountKeys.flatMap((key) => {
    const text = current[key];
    const value = text === undefined ? undefined : salvageVolume(key, text);
    if (text === undefined || !value || volumeKind(value) !== 'volume' || reassigned.includes(value.volume))
      return [];
    const isRestored = included.some((saved) => saved.key === key && saved.value.mp === value.mp);
    return isRestored ? [] : [{ key, text, value }];
  });
  const retained: Record<string, string> = {};
  const rules: ((present: ContainerVolume, saved: ContainerVolume) => boolean)[] = [
    (present, saved) => present.key === saved.key && pathOf(present.value) === pathOf(saved.value),
    (present, saved) => pathOf(present.value) === pathOf(saved.value),
    (present, saved) => present.key === saved.key && present.value.volume === saved.value.volume,
  ];
  for (const matches of rules)
    for (const saved of excluded) {
      const { key, value } = saved;
      const found = candidates.find((present) => matches(present, saved));
      if (!found || key in changes || key in retained) continue;
      candidates = candidates.filter((present) => present !== found);
      retained[key] =
        found.value.mp === value.mp ? found.text : formatVolume(key, { ...found.value, mp: value.mp ?? '' });
    }
  return retained;
}
