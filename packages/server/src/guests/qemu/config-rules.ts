/** `ConfigRules` for VMs. */

import { qemuUnusedKeys } from '@ryokan/api/schema/qemu-config.ts';
import { allProperties } from '../core/config/config-change.ts';
import type { ConfigRules } from '../core/driver.ts';
import { keepHardware } from './command-line/hardware-version.ts';
import { invalidVmKeys, requireQemuConfig } from './config.ts';
import { inSnapshot, isVolumeKey, referencesVolume, volumeOf } from './config-change.ts';
import { disksOf } from './copy/guest-disks.ts';
import { ownVolumes } from './disks.ts';
import { formatDrive, hostDiskKind, parseDrive } from './drive-value.ts';
import { defaultVmName, summarizeVm } from './summary.ts';

export const vmConfigRules: ConfigRules = {
  type: 'qemu',
  unusedKeys: qemuUnusedKeys,
  isVolumeKey,
  volumeOf,
  referencesVolume,
  inSnapshot,
  disksOf,
  hostPathKind: hostDiskKind,
  // Drop the `format` option because the volume name implies it.
  withVolume(key, text, volid, size) {
    const { format: _format, ...drive } = parseDrive(key, text);
    const sized = size === undefined || key.startsWith('unused') ? {} : { size };
    return formatDrive(key, { ...drive, file: volid, ...sized });
  },
  ownedVolumes(vmid, file) {
    const sections = allProperties(file);
    const drives = sections
      .flatMap((properties) => Object.entries(properties))
      .filter(([key]) => isVolumeKey(key));
    const states = sections.flatMap(({ vmstate }) => (vmstate === undefined ? [] : [vmstate]));
    return [...ownVolumes(vmid, drives).map((volume) => volume.volid), ...states];
  },
  assertValid: requireQemuConfig,
  invalidKeys: invalidVmKeys,
  defaultName: defaultVmName,
  summarize: summarizeVm,
  keepInternalKeys: keepHardware,
};
