/** Pure functions that replace or remove volume references in a guest config. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigProperties, GuestConfigFile } from '../config/config-file.ts';
import type { ConfigRules } from '../driver.ts';

/**
 * Replaces volume `from` with `to` in the current and pending config. `size` uses the config format, such as
 * `32G`. If omitted, the size is unchanged.
 */
export function replaceVolume(
  rules: ConfigRules,
  file: GuestConfigFile,
  from: string,
  to: string,
  size?: string,
): GuestConfigFile {
  const replaced = (properties: ConfigProperties) =>
    Object.fromEntries(
      Object.entries(properties).map(([key, text]) => [
        key,
        referencesVolume(rules, key, text, from) ? rules.withVolume(key, text, to, size) : text,
      ]),
    );
  return {
    ...file,
    properties: replaced(file.properties),
    pending: { ...file.pending, properties: replaced(file.pending.properties) },
  };
}

/**
 * Maps all volume IDs in the config, including those in snapshots, to the names that the volumes have on this
 * node.
 */
export function renameVolumes(
  rules: ConfigRules,
  file: GuestConfigFile,
  nameOf: (volid: string) => string,
): GuestConfigFile {
  const renamed = (properties: ConfigProperties) =>
    Object.fromEntries(
      Object.entries(properties).map(([key, text]) => {
        const volid = rules.isVolumeKey(key) ? rules.volumeOf(key, text) : undefined;
        const name = volid === undefined ? undefined : nameOf(volid);
        return [key, name === undefined || name === volid ? text : rules.withVolume(key, text, name)];
      }),
    );
  return {
    ...file,
    properties: renamed(file.properties),
    pending: { ...file.pending, properties: renamed(file.pending.properties) },
    snapshots: Object.fromEntries(
      Object.entries(file.snapshots).map(([name, section]) => [name, renamed(section)]),
    ),
  };
}

/**
 * Points a disk at its new volume. The old volume is kept as an unused disk, unless a snapshot references it.
 */
export function moveToVolume(
  rules: ConfigRules,
  file: GuestConfigFile,
  from: string,
  to: string,
  size?: string,
): GuestConfigFile {
  const moved = replaceVolume(rules, file, from, to, size);
  return rules.referencesVolume(moved, from) ? moved : addUnused(rules, moved, from);
}

/** Adds a volume as an unused disk. Throws 'failed' if all `unusedN` keys are taken. */
export function addUnused(
  { unusedKeys }: ConfigRules,
  file: GuestConfigFile,
  volid: string,
): GuestConfigFile {
  const free = unusedKeys.find((key) => !(key in file.properties));
  if (!free)
    throw new RyokanError(
      'failed',
      msg`[guest.tooManyUnused] the configuration cannot hold more unused disks. Remove unused disks first`,
    );
  return { ...file, properties: { ...file.properties, [free]: volid } };
}

/** Removes all references to a volume from the current and pending config. */
export function dropVolume(rules: ConfigRules, file: GuestConfigFile, volid: string): GuestConfigFile {
  const without = (properties: ConfigProperties) =>
    Object.fromEntries(
      Object.entries(properties).filter(([key, text]) => !referencesVolume(rules, key, text, volid)),
    );
  const removals = Object.entries(file.pending.delete).filter(
    ([key]) => !referencesVolume(rules, key, file.properties[key], volid),
  );
  return {
    ...file,
    properties: without(file.properties),
    pending: { properties: without(file.pending.properties), delete: Object.fromEntries(removals) },
  };
}

const referencesVolume = (
  rules: ConfigRules,
  key: string,
  text: string | undefined,
  volid: string,
): boolean => text !== undefined && rules.isVolumeKey(key) && rules.volumeOf(key, text) === volid;
