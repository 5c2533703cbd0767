/** The allow list for the config of a temporary VM. See `isolated` in `RestoreOptions`. */

import { qemuVolumeKeys } from '@ryokan/api/schema/qemu-config.ts';
import { traitsOf } from '@ryokan/api/schema/traits/lookup.ts';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import {
  formatDrive,
  isCdrom,
  isCloudInit,
  refersToVolume,
  salvageDrive,
} from '../../guests/qemu/drive-value.ts';

/** `restoredKeys` are the drives that get a new volume with the data from the backup. */
export function isolatedVmConfig(
  properties: ConfigProperties,
  restoredKeys: readonly string[],
): ConfigProperties {
  const allowed: Record<string, string> = {};
  for (const [key, text] of Object.entries(properties)) {
    if (traitsOf('qemu', key).bootTest || restoredKeys.includes(key)) allowed[key] = text;
    // The guest may need the serial port for its console, but the port must not give it access to a device of
    // the node.
    else if (/^serial\d+$/.test(key)) allowed[key] = 'socket';
    else if ((qemuVolumeKeys as readonly string[]).includes(key)) {
      const drive = isolatedDrive(key, text);
      if (drive !== undefined) allowed[key] = drive;
    }
  }
  return allowed;
}

/** ISO images are read-only, and the restore creates a new cloud-init drive. Other CD-ROM drives are emptied. */
function isolatedDrive(key: string, text: string): string | undefined {
  const drive = salvageDrive(key, text);
  if (!drive) return undefined;
  if (refersToVolume(drive) && isCloudInit(drive)) return text;
  if (!isCdrom(drive)) return undefined;
  return /^[^:/]+:iso\//.test(drive.file) ? text : formatDrive(key, { file: 'none', media: 'cdrom' });
}
