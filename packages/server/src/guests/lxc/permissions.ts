/**
 * Checks the privilege that each container option requires. Some method definitions require only a login and
 * rely on these checks.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Caller } from '../../access/caller.ts';
import { authorizeBridgeUse } from '../../network/bridge-access.ts';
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
  authorizeTagChange,
  type GuestAclPaths,
} from '../core/permissions.ts';
import { isVolumeKey, volumeOf } from './config-change.ts';
import { isUnprivileged } from './ids.ts';
import { parseNetDevice } from './net-device.ts';
import { newVolumeRequest, parseVolume, volumeKind } from './volumes/volume-value.ts';

/**
 * Authorizes the creation of a container. Requires VM.Allocate and, for each option, the privilege needed to
 * change it.
 */
export function authorizeLxcCreate(
  services: GuestServices,
  caller: Caller,
  params: { readonly vmid: number; readonly pool?: string | undefined },
  change: ConfigChange,
): void {
  const { vmid, pool } = params;
  const guest: GuestAclPaths = {
    vmid,
    path: `/vms/${vmid}`,
    pool: pool === undefined ? undefined : `/pool/${pool}`,
  };
  authorizeOnGuest(caller, guest, ['VM.Allocate']);
  if (change.set.unprivileged === '0') caller.authorize('/', ['Sys.Modify']);
  authorizeOptions(services, caller, guest, change, {}, true);
}

/**
 * Checks the privilege for each changed key. The method definition has only checked that the caller has at
 * least one config privilege.
 */
export function authorizeLxcChange(
  services: GuestServices,
  caller: Caller,
  vmid: number,
  change: ConfigChange,
): void {
  if (caller.isRoot) return;
  const { properties } = salvageGuest(services.store, 'lxc', services.settings.node, vmid).file;
  authorizeOptions(
    services,
    caller,
    { vmid, path: `/vms/${vmid}` },
    change,
    properties,
    isUnprivileged(properties),
  );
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
  unprivileged: boolean,
): void {
  if (caller.isRoot) return;
  authorizeCheck(caller, guest, 'lxc', change);
  const attached = Object.entries(present).flatMap(([key, text]) =>
    isVolumeKey(key) ? (volumeOf(key, text) ?? []) : [],
  );
  for (const key of [...change.delete, ...change.revert]) authorizeOption(caller, guest, 'lxc', key);
  for (const [key, text] of Object.entries(change.set)) {
    authorizeOption(caller, guest, 'lxc', key);
    if (isVolumeKey(key)) {
      authorizeVolume(services, caller, key, text, attached);
      authorizeForeignVolume(caller, volumeOf(key, text) ?? '', guest.vmid);
      const before = present[key];
      if (before !== undefined) authorizeVolume(services, caller, key, before, attached);
    } else if (key === 'features') authorizeFeatures(text, unprivileged);
    else if (/^net\d+$/.test(key)) authorizeLxcNetDevice(services, caller, key, text);
  }
}

function authorizeVolume(
  services: GuestServices,
  caller: Caller,
  key: string,
  text: string,
  attached: readonly string[],
): void {
  const value = parseVolume(key, text);
  if (volumeKind(value) !== 'volume') {
    throw new RyokanError(
      'forbidden',
      msg`[access.rootHostVolume] only root can use a directory or device of the node as '${key}'`,
    );
  }
  const request = newVolumeRequest(value);
  if (request) return caller.authorize(`/storage/${request.storage}`, ['Datastore.AllocateSpace']);
  const storage = value.volume.slice(0, value.volume.indexOf(':'));
  if (storage === '') return;
  caller.authorize(`/storage/${storage}`, ['Datastore.Audit', 'Datastore.AllocateSpace'], true);
  if (value.volume.includes(':')) authorizeSetAsideUse(services, caller, value.volume, attached);
}

/**
 * Only root may change features. The exception is `nesting` in an unprivileged container, which gives no
 * access to the host. Terraform also lists the features that are off, which is the same as omitting them.
 */
function authorizeFeatures(text: string, unprivileged: boolean): void {
  const others = text
    .split(',')
    .filter((part) => !/^(?:nesting=|(?:keyctl|fuse|mknod|force_rw_sys)=0$)/.test(part));
  if (others.length === 0 && unprivileged) return;
  throw new RyokanError(
    'forbidden',
    unprivileged
      ? msg`[lxc.featuresRootOnly] only root can change features other than 'nesting'`
      : msg`[lxc.privilegedFeatures] only root can change the features of privileged containers`,
  );
}

const authorizeLxcNetDevice = (services: GuestServices, caller: Caller, key: string, text: string): void =>
  authorizeBridgeUse(services.store, caller, parseNetDevice(key, text));

/** Checks that the caller may use the bridges of a restored container. */
export function authorizeLxcNetDevices(
  services: GuestServices,
  caller: Caller,
  properties: Readonly<Record<string, string>>,
): void {
  for (const [key, text] of Object.entries(properties))
    if (/^net\d+$/.test(key)) authorizeLxcNetDevice(services, caller, key, text);
}

export const containerPermissions: PermissionRules = {
  authorizeCreate: authorizeLxcCreate,
  authorizeChange: authorizeLxcChange,
  authorizeDevices: authorizeLxcNetDevices,
  authorizeRestore(caller, properties) {
    if (!isUnprivileged(properties)) caller.authorize('/', ['Sys.Modify']);
  },
};
