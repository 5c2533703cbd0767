/** `GuestKind` implementation for containers. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { lxcUnusedKeys, lxcVolumeKeys } from '@ryokan/api/schema/lxc-config.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigProperties } from '../core/config/config-file.ts';
import type { GuestDisk, GuestKind } from '../core/guest-kind.ts';
import { inSnapshot, isVolumeKey, referencesVolume, volumeOf } from './config-change.ts';
import { fillVolume, imageSizeForDirectory } from './copy/fill-volume.ts';
import { stopDhcpClients } from './dhcp-client.ts';
import { cleanUpAfter, isRunning } from './lifecycle/process.ts';
import { formatVolume, parseVolume, volumeKind } from './volumes/volume-value.ts';
import { containerFormat } from './volumes/volumes.ts';

export const lxcKind: GuestKind = {
  type: 'lxc',
  label: 'CT',
  content: 'rootdir',
  formats: ['raw', 'subvol'],
  unusedKeys: lxcUnusedKeys,
  isVolumeKey,
  volumeOf,
  referencesVolume,
  inSnapshot,
  disksOf,
  withVolume(key, text, volid, size) {
    const sized = size === undefined || key.startsWith('unused') ? {} : { size };
    return formatVolume(key, { ...parseVolume(key, text), volume: volid, ...sized });
  },
  isRunning,
  cleanUpAfter({ paths, settings }, vmid) {
    stopDhcpClients(paths, vmid);
    return cleanUpAfter(paths, settings.controlGroup, vmid);
  },
  // A storage without volume snapshots creates linked clones in a different format, which containers cannot
  // mount.
  isLinkable: ({ linkedClone, snapshotClone, snapshot }, format, of) =>
    of === 'snapshot'
      ? snapshotClone.includes(format)
      : linkedClone.includes(format) && snapshot.includes(format),
  // Use the same format as for a new volume, regardless of the source format.
  copyFormat: (_disk, capabilities) => containerFormat(capabilities),
  requiredImageSize: imageSizeForDirectory,
  fill: fillVolume,
};

function disksOf(properties: ConfigProperties): GuestDisk[] {
  const disks: GuestDisk[] = [];
  for (const key of lxcVolumeKeys) {
    const text = properties[key];
    if (text === undefined) continue;
    const value = parseVolume(key, text);
    if (volumeKind(value) !== 'volume') {
      throw new RyokanError(
        'unsupported',
        msg(
          'lxc.notStorageVolume',
        )`'${key}' is '${value.volume}' of the node, not a volume of a storage. Remove it from the container first.`,
        { context: { key } },
      );
    }
    disks.push({ key, volid: value.volume });
  }
  return disks;
}
