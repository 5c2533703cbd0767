/** Drives that are a file or device of the node itself: its CD-ROM drive (`cdrom`), or an absolute path. Root sets them. */

import { chownSync, realpathSync, statSync } from 'node:fs';
import { basename } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readTextIfPresent } from '../../../host/files.ts';
import { guestUser, requireUser } from '../../../host/process/users.ts';
import { type DriveValue, isCdrom } from '../drive-value.ts';
import type { ResolvedVolume } from './host-input.ts';

/** The node's first CD-ROM drive, as Debian names it. */
const nodeDrive = '/dev/cdrom';

/** How QEMU opens such a drive; undefined when it is none. Devices are given to the user of the guests. */
export function hostDrive(drive: DriveValue): ResolvedVolume | undefined {
  const volume = describeHostDrive(drive);
  // QEMU opens it without any right of its own; udev gives it back when the device comes anew.
  if (volume && volume.source.driver !== 'file')
    chownSync(realpathSync(pathOf(drive)), requireUser(guestUser).uid, -1);
  return volume;
}

const pathOf = ({ file }: DriveValue): string => (file === 'cdrom' ? nodeDrive : file);

/** The same, and the device stays whose it is. */
export function describeHostDrive(drive: DriveValue): ResolvedVolume | undefined {
  if (drive.file !== 'cdrom' && !drive.file.startsWith('/')) return undefined;
  const filename = pathOf(drive);
  const stats = statSync(filename, { throwIfNoEntry: false });
  if (!stats)
    throw new RyokanError(
      'not-found',
      msg('qemu.noSuchNodeDevice')`'${filename}' does not exist on this node`,
    );
  const readOnly = isCdrom(drive) ? { readOnly: true } : {};
  if (stats.isFile()) return { source: { driver: 'file', filename }, format: formatOf(drive), ...readOnly };
  if (!stats.isBlockDevice())
    throw new RyokanError(
      'parameter',
      msg('qemu.notFileOrDevice')`'${filename}' is neither a file nor a block device`,
    );
  const device = realpathSync(filename);
  const optical = isCdrom(drive) && /^\/dev\/sr\d+$/.test(device);
  const scsi = isScsiDisk(device) ? {} : { scsiDisk: false };
  return {
    source: { driver: optical ? 'host_cdrom' : 'host_device', filename },
    format: 'raw',
    ...scsi,
    ...readOnly,
  };
}

/** The kernel names the type of a SCSI device, 0 for a disk; other block devices and partitions have none. */
const isScsiDisk = (device: string): boolean =>
  readTextIfPresent(`/sys/class/block/${basename(device)}/device/type`)?.trim() === '0';

function formatOf({ file, format }: DriveValue): ResolvedVolume['format'] {
  const name = format ?? file.split('.').at(-1);
  return name === 'qcow2' || name === 'vmdk' ? name : 'raw';
}
