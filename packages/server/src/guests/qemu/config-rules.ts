/** `ConfigRules` for VMs. */
import { qemuUnusedKeys } from '@ryokan/api/schema/qemu-config.ts';
import type { ConfigRules } from '../core/driver.ts';
import { inSnapshot, isVolumeKey, referencesVolume, volumeOf } from './config-change.ts';
import { disksOf } from './copy/guest-disks.ts';
import { formatDrive, parseDrive } from './drive-value.ts';

export const vmConfigRules: ConfigRules = {
  type: 'qemu',
  unusedKeys: qemuUnusedKeys,
  isVolumeKey,
  volumeOf,
  referencesVolume,
  inSnapshot,
  disksOf,
  // Drop the `format` option because the volume name implies it.
  withVolume(key, text, volid, size) {
    const { format: _format, ...drive } = parseDrive(key, text);
    const sized = size === undefined || key.startsWith('unused') ? {} : { size };
    return formatDrive(key, { ...drive, file: volid, ...sized });
  },
};
