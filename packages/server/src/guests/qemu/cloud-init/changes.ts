/**
 * Tracks config changes made since the cloud-init image was generated. As in Proxmox VE, they are stored in
 * the [special:cloudinit] section of the config file. For each key that was changed or deleted, the section
 * holds the old value that is still in the image. `added` lists the keys that are not in the image yet.
 */

import { splitList } from '@ryokan/api/schema/formats.ts';
import { qemuNetKeys } from '@ryokan/api/schema/qemu-config.ts';
import { keysWhere } from '@ryokan/api/schema/traits/lookup.ts';
import { shownValue } from '../../core/config/config-change.ts';
import type { ConfigProperties, GuestConfigFile } from '../../core/config/config-file.ts';
import { cloudInitKey } from './drive.ts';

const imageKeys = keysWhere('qemu', (traits) => traits.inCloudInitImage);
const isNumbered = (key: string): boolean => /\d$/.test(key);

/** Config keys that are used only to generate the image, in the order in which the API lists them. */
export const cloudInitKeys: readonly string[] = [
  ...imageKeys.filter((key) => !isNumbered(key)).sort(),
  ...imageKeys.filter(isNumbered),
];

/** All keys that affect the image, including those that supply the host name and MAC addresses. */
const recordedKeys: readonly string[] = [...cloudInitKeys, 'name', ...qemuNetKeys];

const section = 'cloudinit';

/** Returns the value that a key had when the image was generated. */
function imageValue(recorded: ConfigProperties, current: ConfigProperties, key: string): string | undefined {
  if (splitList(recorded.added ?? '').includes(key)) return undefined;
  return recorded[key] ?? current[key];
}

/** Returns the values from which the current image was generated. */
export function imageProperties({ properties, special }: GuestConfigFile): ConfigProperties {
  return Object.fromEntries(
    recordedKeys.flatMap((key) => {
      const value = imageValue(special[section] ?? {}, properties, key);
      return value === undefined ? [] : [[key, value]];
    }),
  );
}

/**
 * Returns `after` with an updated record of the changes that are not in the image yet. `before` is the config
 * file before the change.
 */
export function recordChanges(before: GuestConfigFile, after: GuestConfigFile): GuestConfigFile {
  if (cloudInitKey(after.properties) === undefined) return clearCloudInitChanges(after);
  const old = before.special[section] ?? {};
  const record: Record<string, string> = {};
  const added: string[] = [];
  for (const key of recordedKeys) {
    const inImage = imageValue(old, before.properties, key);
    if (inImage === after.properties[key]) continue;
    if (inImage === undefined) added.push(key);
    else record[key] = inImage;
  }
  if (added.length > 0) record.added = added.sort().join(',');
  if (Object.keys(record).length === 0) return clearCloudInitChanges(after);
  return { ...after, special: { ...after.special, [section]: record } };
}

export const hasChanges = (file: GuestConfigFile): boolean =>
  Object.keys(file.special[section] ?? {}).length > 0;

/** Returns the config file with the change record cleared, as it should be after the image is regenerated. */
export function clearCloudInitChanges(file: GuestConfigFile): GuestConfigFile {
  if (file.special[section] === undefined) return file;
  const { [section]: _record, ...special } = file.special;
  return { ...file, special };
}

export interface CloudInitRow {
  key: string;
  /** The value in the current image. */
  value?: string;
  /** The value that the next image will contain. */
  pending?: string;
  delete?: number;
}

/**
 * Returns one row for each key in the current or next image. The host name and network devices are listed
 * only if they have changed.
 */
export function cloudInitRows({ properties, special }: GuestConfigFile): CloudInitRow[] {
  const recorded = special[section] ?? {};
  const rows: CloudInitRow[] = [];
  for (const key of recordedKeys) {
    const value = imageValue(recorded, properties, key);
    const now = properties[key];
    const changed = value !== now;
    if ((value === undefined && now === undefined) || (!changed && !cloudInitKeys.includes(key))) continue;
    rows.push({
      key,
      ...(value === undefined ? {} : { value: shownValue(key, value) }),
      ...(changed && now !== undefined ? { pending: shownValue(key, now) } : {}),
      ...(now === undefined ? { delete: 1 } : {}),
    });
  }
  return rows;
}
