/**
 * Adapts the config in a backup to Proxmox VE 9.2 and earlier releases, in a way that a restore here can reverse.
 *
 * - They take only `backup=1` as proof that a mount point has data, so each included mount point gets that option. The
 *   keys are recorded, so that a restore returns the config that the user has written.
 * - Proxmox VE warns about `meta` in the config of a container, so that option is hidden.
 *
 * Proxmox VE turns a comment into notes, but its restore discards snapshot sections, so each record is stored as the
 * description of one. A backup never contains a real snapshot. See `parse_pct_config` and `sanitize_and_merge_config`
 * in pve-container.
 */
import {
  type ConfigProperties,
  newConfigFile,
  serializeConfigFile,
} from '../../guests/core/config/config-file.ts';
import { formatVolume, readVolume } from '../../guests/lxc/volumes/volume-value.ts';

const metaPrefix = '\n[ryokan-backup]\n#meta: ';

/** Returns the text of `pct.conf`, with `meta` hidden in a comment. */
export function containerConfigText(properties: ConfigProperties): string {
  const { meta, ...others } = properties;
  if (!meta) return serializeConfigFile(newConfigFile(properties), 'lxc');
  return `${serializeConfigFile(newConfigFile(others), 'lxc')}${metaPrefix}${meta}\n`;
}

/** Turns the hidden `meta` of a `pct.conf` back into an option. Returns any other text unchanged. */
export const revealMeta = (text: string): string => text.replace(metaPrefix, 'meta: ');

const recordPrefix = '\n[ryokan-backup-defaults]\n#';
const recordPattern = /\n\[ryokan-backup-defaults\]\n#(.*)\n/;

/** Sets the option `backup` of the mount points with these keys, or removes it. */
export function withBackupFlag(
  properties: ConfigProperties,
  keys: readonly string[],
  backup: true | undefined,
): ConfigProperties {
  const changed = keys.flatMap((key) => {
    const value = /^mp\d+$/.test(key) ? readVolume(key, properties[key] ?? '') : undefined;
    if (!value || value.backup === false) return [];
    const { backup: _backup, ...others } = value;
    return [[key, formatVolume(key, backup ? { ...others, backup } : others)]];
  });
  return { ...properties, ...Object.fromEntries(changed) };
}

/** Appends the keys to which `backup=1` was added to the text of a `pct.conf`. */
export const withAddedFlagsRecord = (text: string, keys: readonly string[]): string =>
  keys.length === 0 ? text : `${text}${recordPrefix}${keys.join(' ')}\n`;

export const addedFlagsIn = (text: string): string[] => recordPattern.exec(text)?.[1]?.split(' ') ?? [];

export const withoutAddedFlagsRecord = (text: string): string => text.replace(recordPattern, '');
