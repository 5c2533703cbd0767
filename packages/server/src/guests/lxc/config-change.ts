/**
 * Applies API requests to a container config. See guests/core/config/config-change.ts for the rules shared by
 * all guest types.
 */

import { lxcConfigFields, lxcUnusedKeys, lxcVolumeKeys } from '@ryokan/api/schema/lxc-config.ts';
import { keysWhere } from '@ryokan/api/schema/traits/lookup.ts';
import { configChanges, readChange } from '../core/config/config-change.ts';
import type { ConfigChange } from '../core/config/config-file.ts';
import { salvageVolume, volumeKind } from './volumes/volume-value.ts';

const immediate: ReadonlySet<string> = new Set(keysWhere('lxc', (traits) => traits.immediate));

const volumeKeys: ReadonlySet<string> = new Set([...lxcVolumeKeys, ...lxcUnusedKeys]);

export const isVolumeKey = (key: string): boolean => volumeKeys.has(key);

/** Builds a container `ConfigChange` from request parameters. */
export const changeOf = (params: Readonly<Record<string, unknown>>): ConfigChange =>
  readChange({ fields: lxcConfigFields }, params);

/** Returns the volume of a mount point, or undefined for host directories and devices. */
export function volumeOf(key: string, text: string): string | undefined {
  const value = salvageVolume(key, text);
  return value && volumeKind(value) === 'volume' ? value.volume : undefined;
}

export const { mergeChange, applyPending, referencesVolume, inSnapshot, droppedVolumes } = configChanges({
  fields: lxcConfigFields,
  immediate,
  unusedKeys: lxcUnusedKeys,
  isVolumeKey,
  volumeOf,
  ownVolumeOf: volumeOf,
});
