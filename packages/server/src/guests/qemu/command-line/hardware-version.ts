/**
 * Which virtual hardware a guest has, besides what its machine version says. An operating system knows its devices by
 * their places and numbers, so a guest keeps those that it was made with:
 *
 *     1   Ryokan's own, for guests whose documents do not say what they have
 *     2   that of Proxmox VE, so that guests from there find everything where it was
 *
 * The key goes with the configuration into snapshots and clones.
 */
import type { ConfigProperties, GuestConfigFile } from '../../core/config/config-file.ts';

export type HardwareVersion = 1 | 2;

export const hardwareKey = 'hardware-version';

/** What new guests get, and those that come from elsewhere. */
export const newestHardware: ConfigProperties = { [hardwareKey]: '2' };

/** The properties of a document with what it means when it says nothing: it is older than the key. */
export const withHardware = (properties: ConfigProperties): ConfigProperties => ({
  [hardwareKey]: '1',
  ...properties,
});

/** A document that replaces another one of the same guest: its hardware stays where the new text says nothing. */
export function keepHardware(before: ConfigProperties, after: GuestConfigFile): GuestConfigFile {
  const version = before[hardwareKey];
  if (version === undefined || after.properties[hardwareKey] !== undefined) return after;
  return { ...after, properties: { ...after.properties, [hardwareKey]: version } };
}

/** The text of a configuration from Proxmox VE, otherwise unchanged, with the key in the guest and each of its snapshots. */
export function markForeignConfig(text: string): string {
  if (new RegExp(`^${hardwareKey}:`, 'm').test(text)) return text;
  const line = `${hardwareKey}: ${newestHardware[hardwareKey]}\n`;
  const snapshot = /^\[(?!PENDING\]|special:)[^\]\n]+\][ \t\r]*\n/gim;
  return line + text.replace(snapshot, (header) => header + line);
}
