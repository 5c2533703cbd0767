/** Lists the disks in a VM config for snapshot, clone, template and move operations. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { qemuVolumeKeys } from '@ryokan/api/schema/qemu-config.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigProperties } from '../../core/config/config-file.ts';
import type { GuestDisk } from '../../core/driver.ts';
import { type DriveValue, isCdrom, isCloudInit, parseDrive, refersToVolume } from '../drive-value.ts';

/**
 * Returns the disks that are backed by a volume, excluding unused disks. Throws 'unsupported' if a disk is a
 * host device or file.
 */
export function disksOf(properties: ConfigProperties): GuestDisk[] {
  const disks: GuestDisk[] = [];
  for (const key of qemuVolumeKeys) {
    const text = properties[key];
    if (text === undefined) continue;
    const drive = parseDrive(key, text);
    if (isCdrom(drive)) continue;
    if (!refersToVolume(drive)) {
      throw new RyokanError(
        'unsupported',
        msg`[qemu.hostDisk] '${key}' is a device or file of the node ('${drive.file}'), not a storage volume. Detach it first`,
        { context: { key } },
      );
    }
    disks.push({ key, volid: drive.file });
  }
  return disks;
}

export interface CloudInitDrive extends GuestDisk {
  readonly drive: DriveValue;
}

/** Returns the cloud-init drives with their keys and parsed values. */
export function cloudInitDrives(properties: ConfigProperties): CloudInitDrive[] {
  return qemuVolumeKeys
    .filter((key) => properties[key] !== undefined)
    .map((key) => ({ key, drive: parseDrive(key, properties[key] ?? '') }))
    .filter(({ drive }) => isCloudInit(drive) && refersToVolume(drive))
    .map(({ key, drive }) => ({ key, drive, volid: drive.file }));
}
