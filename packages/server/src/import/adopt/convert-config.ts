/**
 * Converts the untrusted config of an old guest, with its snapshots and pending changes. A reference that was not
 * resolved is never kept, because the same volume ID or device path means something else on this node.
 */
import type { AdoptionNote } from '@ryokan/api/methods/migration/adoption.ts';
import { type AnyText, msg, withTexts } from '@ryokan/api/text.ts';
import { allProperties } from '../../guests/core/config/config-change.ts';
import type { ConfigProperties, GuestConfigFile } from '../../guests/core/config/config-file.ts';
import { guestDrivers } from '../../guests/drivers.ts';
import { isUnprivileged } from '../../guests/lxc/ids.ts';
import { allowedOptions } from '../assistant/options.ts';
import type { OldGuest } from './old-guests.ts';

export const note = (level: AdoptionNote['level'], message: AnyText, key?: string): AdoptionNote => ({
  level,
  ...(key === undefined ? {} : { key }),
  ...withTexts({ message }),
});

/** Matches the volume ID in a drive or mount point, and those in `cicustom`. */
const volumeIds = /(?<=(?:^|,)(?:(?:file|volume|user|network|meta|vendor)=)?)[a-zA-Z][\w.-]*:[^,]+/g;

const namesVolumes = ({ type }: OldGuest, key: string): boolean =>
  key === 'cicustom' || guestDrivers[type].config.isVolumeKey(key);

/** Returns each volume ID of a guest, with the first key that refers to it. */
export function volumeReferences(guest: OldGuest): Map<string, string> {
  const references = new Map<string, string>();
  for (const [key, text] of allProperties(guest.file).flatMap((section) => Object.entries(section)))
    for (const volid of namesVolumes(guest, key) ? (text.match(volumeIds) ?? []) : [])
      if (!references.has(volid)) references.set(volid, key);
  return references;
}

/** Keys that the allow list of the import assistant leaves to its caller. */
const ownKeys = /^(?:net\d+|template|parent|snaptime|snapstate)$/;

/** Returns the part of a value that gives no access to the host. */
function allowedValue(guest: OldGuest, key: string, text: string): string | undefined {
  if (namesVolumes(guest, key))
    return text.match(volumeIds) || /^(?:file=)?none(?:,|$)/.test(text) ? text : undefined;
  return ownKeys.test(key) ? text : allowedOptions(guest.type, { [key]: text })[key];
}

function reasonToOmit(guest: OldGuest, key: string, text: string): AnyText | undefined {
  if (key === 'vmstate')
    return msg(
      'adopt.savedMemory',
    )`Memory that Proxmox VE has saved cannot be loaded. The VM boots from its disks.`;
  // The recovery of an interrupted task would act on the lock, and might remove the guest.
  if (key === 'lock')
    return msg(
      'adopt.locked',
    )`The guest was locked (${text}), so an operation may be incomplete. Check its disks.`;
  if (key === 'onboot' && text !== '0')
    return msg('adopt.autostart')`Enable the start at boot again after you have checked the guest.`;
  if (guestDrivers[guest.type].config.invalidKeys({ [key]: text }, false).includes(key))
    return msg('adopt.invalidValue')`The value '${text}' is not valid here.`;
  return undefined;
}

/** `volumes` maps old volume IDs to new ones. The caller reports the volumes that it lacks. */
export function convertConfig(
  guest: OldGuest,
  volumes: ReadonlyMap<string, string>,
): { file: GuestConfigFile; notes: AdoptionNote[] } {
  const notes = new Map<string, AdoptionNote>();
  const convertValue = (key: string, text: string): string | undefined => {
    // These keys describe the saved memory.
    if (key.startsWith('running')) return undefined;
    const reason = reasonToOmit(guest, key, text);
    const allowed = reason ? undefined : allowedValue(guest, key, text);
    if (allowed !== text) {
      const message =
        reason ??
        msg(
          'adopt.hostOption',
        )`'${text}' is unknown or depends on the host. Check it, and set it again before you start the guest.`;
      notes.set(`${key} ${message}`, note('omitted', message, key));
    }
    if (!namesVolumes(guest, key)) return allowed;
    if (allowed && [...text.matchAll(volumeIds)].every(([volid]) => volumes.has(volid)))
      return text.replace(volumeIds, (volid) => volumes.get(volid) ?? volid);
    return text.includes('media=cdrom') ? 'none,media=cdrom' : undefined;
  };
  const convert = (section: ConfigProperties): ConfigProperties =>
    Object.fromEntries(
      // Omitting the raw lxc.idmap lines must not make a container privileged.
      Object.entries(isUnprivileged(section) ? { ...section, unprivileged: '1' } : section).flatMap(
        ([key, text]) => {
          const value = convertValue(key, text);
          return value === undefined ? [] : [[key, value] as const];
        },
      ),
    );
  const { properties, pending, snapshots, special } = guest.file;
  // A pending removal can delete its volume at the first start.
  const removals = Object.entries(pending.delete).filter(([key]) => {
    if (!namesVolumes(guest, key)) return true;
    notes.set(key, note('omitted', msg('adopt.pendingRemoval')`The pending removal is canceled.`, key));
    return false;
  });
  const file = {
    properties: convert(properties),
    pending: { properties: convert(pending.properties), delete: Object.fromEntries(removals) },
    snapshots: Object.fromEntries(
      Object.entries(snapshots).map(([name, section]) => [name, convert(section)]),
    ),
    special: Object.fromEntries(Object.entries(special).filter(([name]) => name === 'cloudinit')),
  };
  return { file, notes: [...notes.values()] };
}
