/** `ConfigRules` for containers. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { lxcUnusedKeys, lxcVolumeKeys } from '@ryokan/api/schema/lxc-config.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigProperties } from '../core/config/config-file.ts';
import type { ConfigRules, GuestDisk } from '../core/driver.ts';
import { inSnapshot, isVolumeKey, referencesVolume, volumeOf } from './config-change.ts';
import { formatVolume, parseVolume, volumeKind } from './volumes/volume-value.ts';

export const containerConfigRules: ConfigRules = {
  type: 'lxc',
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
