/**
 * Defines the virtual hardware version, which complements the machine version. A guest OS identifies devices
 * by their addresses and numbers, so a VM keeps the layout that it was created with:
 * - 1: Ryokan's own layout, used when the config has no version key.
 * - 2: the Proxmox VE layout, so that imported guests find their devices at the same addresses.
 *
 * Snapshots and clones inherit the key as part of the config.
 */
import type { ConfigProperties, GuestConfigFile } from '../../core/config/config-file.ts';

export type HardwareVersion = 1 | 2;

export const hardwareKey = 'hardware-version';

/** Hardware version for new and imported VMs. */
export const newestHardware: ConfigProperties = { [hardwareKey]: '2' };

/**
 * Returns the properties with the default hardware version filled in. A config without the key was created
 * before hardware versions existed and has version 1.
 */
export const withHardware = (properties: ConfigProperties): ConfigProperties => ({
  [hardwareKey]: '1',
  ...properties,
});

/**
 * Carries the hardware version over to a replacement config of the same VM, unless the new config specifies
 * one.
 */
export function keepHardware(before: ConfigProperties, after: GuestConfigFile): GuestConfigFile {
  const version = before[hardwareKey];
  if (version === undefined || after.properties[hardwareKey] !== undefined) return after;
  return { ...after, properties: { ...after.properties, [hardwareKey]: version } };
}

/**
 * Adds the hardware version key to the main section and every snapshot of a Proxmox VE config. The rest of
 * the text is unchanged.
 */
export function markImportedConfig(text: string): string {
  if (new RegExp(`^${hardwareKey}:`, 'm').test(text)) return text;
  const line = `${hardwareKey}: ${newestHardware[hardwareKey]}\n`;
  const snapshot = /^\[(?!PENDING\]|special:)[^\]\n]+\][ \t\r]*\n/gim;
  return line + text.replace(snapshot, (header) => header + line);
}
