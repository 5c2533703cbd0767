/** `ConfigRules` for containers. */

import { availableParallelism } from 'node:os';
import { RyokanError } from '@ryokan/api/errors.ts';
import { lxcUnusedKeys, lxcVolumeKeys } from '@ryokan/api/schema/lxc-config.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigProperties } from '../core/config/config-file.ts';
import { parseSize } from '../core/config/disk-size.ts';
import type { ConfigRules, GuestDisk } from '../core/driver.ts';
import type { ConfigSummary } from '../core/summary.ts';
import { isApplication } from './application/kind.ts';
import { defaultHostname, invalidContainerKeys, requireLxcConfig } from './config.ts';
import { inSnapshot, isVolumeKey, referencesVolume, volumeOf } from './config-change.ts';
import { assertIdmapValid } from './ids.ts';
import { ownVolumes } from './volumes/owned-volumes.ts';
import { formatVolume, parseVolume, volumeKind } from './volumes/volume-value.ts';

export const containerConfigRules: ConfigRules = {
  type: 'lxc',
  unusedKeys: lxcUnusedKeys,
  isVolumeKey,
  volumeOf,
  referencesVolume,
  inSnapshot,
  disksOf,
  hostPathKind(key, text) {
    const value = lxcVolumeKeys.some((other) => other === key) ? parseVolume(key, text) : undefined;
    if (!value || volumeKind(value) === 'volume') return undefined;
    return value.shared ? 'shared' : 'local';
  },
  withVolume(key, text, volid, size) {
    const sized = size === undefined || key.startsWith('unused') ? {} : { size };
    return formatVolume(key, { ...parseVolume(key, text), volume: volid, ...sized });
  },
  ownedVolumes: ownVolumes,
  assertValid: requireLxcConfig,
  invalidKeys: invalidContainerKeys,
  assertRawLinesValid: assertIdmapValid,
  isApplication,
  defaultName: defaultHostname,
  summarize,
  keepInternalKeys: (_before, after) => after,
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
        msg`[lxc.notStorageVolume] '${key}' is '${value.volume}' of the node, not a volume of a storage. Remove it from the container first`,
        { context: { key } },
      );
    }
    disks.push({ key, volid: value.volume });
  }
  return disks;
}

/** Summarizes a container config, using the same defaults as the container schema. */
function summarize(vmid: number, properties: ConfigProperties): ConfigSummary {
  return {
    name: properties.hostname ?? defaultHostname(vmid),
    cpus: Number(properties.cores ?? availableParallelism()),
    maxmem: Number(properties.memory ?? 512) * 1024 ** 2,
    maxswap: Number(properties.swap ?? 512) * 1024 ** 2,
    maxdisk: parseSize(/(?:^|,)size=([^,]+)/.exec(properties.rootfs ?? '')?.[1] ?? '') ?? 0,
  };
}
