/**
 * Checks the privilege that each VM option requires. Some method definitions require only a login and rely on
 * these checks.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import { parsePropertyString, readPropertyString } from '@ryokan/api/schema/property-string.ts';
import { qemuNetFields } from '@ryokan/api/schema/qemu-net.ts';
import { cpuFields, hostpciFields, usbFields, virtiofsFields } from '@ryokan/api/schema/qemu-options.ts';
import {
  parseVolumeId,
  parseVolumeName,
  tryParseArchiveMember,
  tryParseVolumeName,
  vmwareFileFormat,
} from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Caller } from '../../access/caller.ts';
import { authorizeBridgeUse } from '../../network/bridge-access.ts';
import { authorizeVolumeRead } from '../../storage/core/volume-access.ts';
import { authorizeForeignVolume } from '../../storage/deletion/foreign-volumes.ts';
import type { ConfigChange } from '../core/config/config-file.ts';
import type { PermissionRules } from '../core/driver.ts';
import type { GuestServices } from '../core/guest-services.ts';
import { salvageGuest } from '../core/guest-store.ts';
import {
  authorizeCheck,
  authorizeOnGuest,
  authorizeOption,
  authorizeSetAsideUse,
  authorizeSkiplock,
  authorizeTagChange,
  type GuestAclPaths,
  onlyRoot,
} from '../core/permissions.ts';
import { newCloudInitStorage } from './cloud-init/drive.ts';
import { customVolumes } from './cloud-init/snippets.ts';
import { isVolumeKey, volumeOf } from './config-change.ts';
import {
  isCdrom,
  isCloudInit,
  newVolumeRequest,
  parseDrive,
  refersToVolume,
  salvageDrive,
} from './drive-value.ts';

/** Returns true if this value of an option uses a device of the node without a resource mapping. */
function isRootValue(key: string, text: string | undefined): boolean {
  if (/^serial\d+$/.test(key)) return text !== undefined && text !== 'socket';
  // The host's hardware RNG is slow, and a single guest could exhaust it.
  if (key === 'rng0') return text?.includes('/dev/hwrng') === true;
  if (!/^(?:usb|hostpci)\d+$/.test(key)) return false;
  if (text === undefined) return true;
  if (key.startsWith('usb') && isSpiceUsb(text)) return false;
  if (key.startsWith('hostpci') && readPropertyString(hostpciFields, text).value?.force) return true;
  return mappingOf(key, text) === undefined;
}

/** Returns the ACL path of the resource mapping or custom CPU model that a value references. */
function mappingOf(key: string, text: string): string | undefined {
  if (key.startsWith('virtiofs')) return `/mapping/dir/${parsePropertyString(virtiofsFields, text).dirid}`;
  if (key === 'cpu') {
    const type = readPropertyString(cpuFields, text).value?.cputype;
    return type?.startsWith('custom-') ? `/mapping/cpu/${type.slice('custom-'.length)}` : undefined;
  }
  const kind = key.startsWith('usb') ? 'usb' : 'pci';
  const fields = kind === 'usb' ? usbFields : hostpciFields;
  const { host, mapping } = readPropertyString(fields, text).value ?? {};
  return mapping === undefined || host !== undefined ? undefined : `/mapping/${kind}/${mapping}`;
}

function isSpiceUsb(text: string): boolean {
  const { host, mapping } = readPropertyString(usbFields, text).value ?? {};
  return host?.toLowerCase() === 'spice' && mapping === undefined;
}

function isCdromValue(key: string, text: string | undefined): boolean {
  const drive = text === undefined ? undefined : salvageDrive(key, text);
  return drive !== undefined && isCdrom(drive);
}

function isCloudInitValue(key: string, text: string | undefined): boolean {
  const drive = text === undefined || !isVolumeKey(key) ? undefined : salvageDrive(key, text);
  return drive !== undefined && isCloudInit(drive);
}

/**
 * Authorizes the creation of a VM. Requires VM.Allocate and, for each option, the privilege needed to change
 * it.
 */
export function authorizeVmCreate(
  services: GuestServices,
  caller: Caller,
  params: { vmid: number; pool?: string | undefined },
  change: ConfigChange,
): void {
  const { vmid, pool } = params;
  const guest: GuestAclPaths = {
    vmid,
    path: `/vms/${vmid}`,
    pool: pool === undefined ? undefined : `/pool/${pool}`,
  };
  authorizeOnGuest(caller, guest, ['VM.Allocate']);
  authorizeOptions(services, caller, guest, change, {});
}

/**
 * Checks the privilege for each changed key. The method definition has only checked that the caller has at
 * least one config privilege.
 */
export function authorizeVmConfigChange(
  services: GuestServices,
  caller: Caller,
  vmid: number,
  change: ConfigChange,
): void {
  if (caller.isRoot) return;
  const { properties } = salvageGuest(services.store, 'qemu', services.settings.node, vmid).file;
  authorizeOptions(services, caller, { vmid, path: `/vms/${vmid}` }, change, properties);
  const { tags } = change.set;
  if (tags !== undefined || change.delete.includes('tags'))
    authorizeTagChange(services, caller, properties.tags, tags);
}

function authorizeOptions(
  services: GuestServices,
  caller: Caller,
  guest: GuestAclPaths,
  change: ConfigChange,
  present: Readonly<Record<string, string>>,
): void {
  if (caller.isRoot) return;
  authorizeCheck(caller, guest, 'qemu', change);
  const attached = Object.entries(present).flatMap(([key, text]) =>
    isVolumeKey(key) ? (volumeOf(key, text) ?? []) : [],
  );
  // Check the current value as well, because both replacing and deleting a key remove that value.
  for (const key of [...change.delete, ...change.revert]) authorizeKey(caller, guest, key, present[key]);
  for (const [key, text] of Object.entries(change.set)) {
    if (present[key] !== undefined) authorizeKey(caller, guest, key, present[key]);
    authorizeKey(caller, guest, key, text);
    if (isMappable(key)) authorizeMapping(caller, key, text);
    if (isVolumeKey(key)) {
      authorizeVolume(services, caller, key, text, attached);
      const drive = parseDrive(key, text);
      if (refersToVolume(drive)) authorizeForeignVolume(caller, drive.file, guest.vmid);
    } else if (/^net\d+$/.test(key)) authorizeBridge(services, caller, text);
    else if (key === 'vmstatestorage') caller.authorize(`/storage/${text}`, ['Datastore.AllocateSpace']);
    // The VM's owner can read any snippet that is passed to the VM, so require read access to it.
    else if (key === 'cicustom')
      for (const [, volid] of customVolumes(text)) authorizeSourceVolume(services, caller, volid);
  }
}

function authorizeKey(caller: Caller, guest: GuestAclPaths, key: string, text: string | undefined): void {
  if (isCloudInitValue(key, text)) {
    return authorizeOnGuest(caller, guest, ['VM.Config.Cloudinit', 'VM.Config.CDROM']);
  }
  if (key === 'lock') return authorizeSkiplock(caller, true);
  if (isVolumeKey(key) && isCdromValue(key, text))
    return authorizeOnGuest(caller, guest, ['VM.Config.CDROM']);
  if (isRootValue(key, text)) throw onlyRoot(key);
  authorizeOption(caller, guest, 'qemu', key);
}

function authorizeVolume(
  services: GuestServices,
  caller: Caller,
  key: string,
  text: string,
  attached: readonly string[],
): void {
  const drive = parseDrive(key, text);
  const source = drive['import-from'];
  if (drive.file.startsWith('/') || source?.startsWith('/')) {
    throw new RyokanError(
      'forbidden',
      msg`[access.rootHostPath] only root can use a path of the node as '${key}'`,
    );
  }
  if (source !== undefined) authorizeSourceVolume(services, caller, source);
  // `cdrom` refers to the host's physical drive.
  if (drive.file === 'cdrom') caller.authorize('/', ['Sys.Console']);
  const cloudInit = newCloudInitStorage(drive);
  if (cloudInit !== undefined) return caller.authorize(`/storage/${cloudInit}`, ['Datastore.AllocateSpace']);
  const request = newVolumeRequest(drive);
  if (request) return caller.authorize(`/storage/${request.storage}`, ['Datastore.AllocateSpace']);
  if (!refersToVolume(drive)) return;
  const { storage, name } = parseVolumeId(drive.file);
  caller.authorize(`/storage/${storage}`, ['Datastore.Audit', 'Datastore.AllocateSpace'], true);
  authorizeSetAsideUse(services, caller, drive.file, attached);
  // A LUN is not owned by any guest and could contain anything, including the volume group of another
  // storage.
  if (tryParseVolumeName(name)?.kind === 'lun') authorizeVolumeRead(caller, { storage, content: 'images' });
}

/** Requires read access to a source volume, because a copy exposes all of its contents. */
function authorizeSourceVolume(services: GuestServices, caller: Caller, volid: string): void {
  const { storage, name } = parseVolumeId(tryParseArchiveMember(volid)?.archive ?? volid);
  authorizeSetAsideUse(services, caller, tryParseArchiveMember(volid)?.archive ?? volid);
  // These are the disks of the VMs of another platform, whose permissions are unknown here.
  if (services.storage.configs().some((config) => config.storage === storage && config.type === 'esxi'))
    return caller.authorize(`/storage/${storage}`, ['Datastore.Allocate']);
  // A linked clone in VMDK format has a similar name, and needs the permissions for its guest.
  if (vmwareFileFormat(name) && !tryParseVolumeName(name))
    return authorizeVolumeRead(caller, { storage, content: 'import' });
  const volume = parseVolumeName(name);
  const content = volume.kind === 'image' ? 'images' : volume.content;
  authorizeVolumeRead(caller, {
    storage,
    content,
    ...(volume.vmid === undefined ? {} : { vmid: volume.vmid }),
  });
}

/**
 * Checks permissions for the host devices and networks of a copied VM. They need the same permissions as in a
 * new VM.
 */
export function authorizeVmDevices(
  services: GuestServices,
  caller: Caller,
  properties: Readonly<Record<string, string>>,
): void {
  if (caller.isRoot) return;
  for (const [key, text] of Object.entries(properties)) {
    if (/^net\d+$/.test(key)) authorizeBridge(services, caller, text);
    else if (isMappable(key)) {
      if (isRootValue(key, text)) throw onlyRoot(key);
      authorizeMapping(caller, key, text);
    } else if (isVolumeKey(key) && parseDrive(key, text).file === 'cdrom')
      caller.authorize('/', ['Sys.Console']);
  }
}

const isMappable = (key: string): boolean => /^(?:cpu|usb\d+|hostpci\d+|virtiofs\d+)$/.test(key);

function authorizeMapping(caller: Caller, key: string, text: string): void {
  const mapping = mappingOf(key, text);
  if (mapping !== undefined) caller.authorize(mapping, ['Mapping.Use']);
}

const authorizeBridge = (services: GuestServices, caller: Caller, text: string): void =>
  authorizeBridgeUse(services.store, caller, parsePropertyString(qemuNetFields, text));

export const vmPermissions: PermissionRules = {
  authorizeCreate: authorizeVmCreate,
  authorizeChange: authorizeVmConfigChange,
  authorizeDevices: authorizeVmDevices,
};
