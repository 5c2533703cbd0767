/**
 * Checks the privilege that each container option requires. These checks supplement methods whose definition
 * only requires a login.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import type { Privilege } from '@ryokan/api/privileges.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigChange } from '../../guests/core/config/config-change.ts';
import { salvageGuest } from '../../guests/core/guest-store.ts';
import type { Services } from '../../guests/core/services.ts';
import { isVolumeKey } from '../../guests/lxc/config-change.ts';
import { isUnprivileged } from '../../guests/lxc/ids.ts';
import { parseNetDevice } from '../../guests/lxc/net-device.ts';
import { newVolumeRequest, parseVolume, volumeKind } from '../../guests/lxc/volumes/volume-value.ts';
import type { Call } from '../handler-table.ts';
import { authorizeBridgeUse } from './bridge-access.ts';
import { authorizeOnGuest, authorizeTagChange, type GuestAclPaths } from './qemu-permissions.ts';

const byKey = new Map<string, Privilege>();
const assign = (privilege: Privilege, keys: string) => {
  for (const key of keys.split(' ')) byKey.set(key, privilege);
};
assign('VM.Config.CPU', 'cores cpulimit cpuunits');
assign('VM.Config.Memory', 'memory swap');
assign('VM.Config.Network', 'nameserver searchdomain hostname');
assign(
  'VM.Config.Options',
  'onboot description tags startup protection template ostype arch console tty cmode timezone entrypoint env features unprivileged',
);

/**
 * Returns the privilege needed to set an option. Unlisted options either affect the host or are new, so only
 * root@pam may set them.
 */
function privilegeFor(key: string): Privilege | 'root' {
  if (isVolumeKey(key)) return 'VM.Config.Disk';
  if (/^net\d+$/.test(key)) return 'VM.Config.Network';
  return byKey.get(key) ?? 'root';
}

/**
 * Authorizes the creation of a container. Requires VM.Allocate and, for each option, the privilege needed to
 * change it.
 */
export function authorizeLxcCreate(
  call: Call,
  params: { readonly vmid: number; readonly pool?: string | undefined },
  change: ConfigChange,
): void {
  const { vmid, pool } = params;
  const guest: GuestAclPaths = {
    path: `/vms/${vmid}`,
    pool: pool === undefined ? undefined : `/pool/${pool}`,
  };
  authorizeOnGuest(call, guest, ['VM.Allocate']);
  if (change.set.unprivileged === '0') call.authorize('/', ['Sys.Modify']);
  authorizeOptions(call, guest, change, {}, true);
}

/**
 * Checks the privilege for each changed key. The method definition has only checked that the caller has at
 * least one config privilege.
 */
export function authorizeLxcChange(services: Services, call: Call, vmid: number, change: ConfigChange): void {
  if (call.isRoot) return;
  const { properties } = salvageGuest(services.store, 'lxc', services.settings.node, vmid).file;
  authorizeOptions(call, { path: `/vms/${vmid}` }, change, properties, isUnprivileged(properties));
  const { tags } = change.set;
  if (tags !== undefined || change.delete.includes('tags'))
    authorizeTagChange(services, call, properties.tags, tags);
}

function authorizeOptions(
  call: Call,
  guest: GuestAclPaths,
  change: ConfigChange,
  present: Readonly<Record<string, string>>,
  unprivileged: boolean,
): void {
  if (call.isRoot) return;
  for (const key of [...change.delete, ...change.revert]) authorizeKey(call, guest, key);
  for (const [key, text] of Object.entries(change.set)) {
    authorizeKey(call, guest, key);
    if (isVolumeKey(key)) {
      authorizeVolume(call, key, text);
      const before = present[key];
      if (before !== undefined) authorizeVolume(call, key, before);
    } else if (key === 'features') authorizeFeatures(text, unprivileged);
    else if (/^net\d+$/.test(key)) authorizeLxcNetDevice(call, key, text);
  }
}

function authorizeKey(call: Call, guest: GuestAclPaths, key: string): void {
  const privilege = privilegeFor(key);
  if (privilege === 'root')
    throw new RyokanError('forbidden', msg('access.rootOption')`only root can set '${key}' config`);
  authorizeOnGuest(call, guest, [privilege]);
}

function authorizeVolume(call: Call, key: string, text: string): void {
  const value = parseVolume(key, text);
  if (volumeKind(value) !== 'volume') {
    throw new RyokanError(
      'forbidden',
      msg('access.rootHostVolume')`only root can use a directory or device of the node as '${key}'`,
    );
  }
  const request = newVolumeRequest(value);
  if (request) return call.authorize(`/storage/${request.storage}`, ['Datastore.AllocateSpace']);
  const storage = value.volume.slice(0, value.volume.indexOf(':'));
  if (storage !== '')
    call.authorize(`/storage/${storage}`, ['Datastore.Audit', 'Datastore.AllocateSpace'], true);
}

/**
 * Only root may change features. The exception is `nesting` in an unprivileged container, which gives no
 * access to the host.
 */
function authorizeFeatures(text: string, unprivileged: boolean): void {
  const others = text.split(',').filter((part) => !/^nesting=/.test(part));
  if (others.length === 0 && unprivileged) return;
  throw new RyokanError(
    'forbidden',
    unprivileged
      ? msg('lxc.featuresRootOnly')`only root can change features other than 'nesting'`
      : msg('lxc.privilegedFeatures')`only root can change the features of privileged containers`,
  );
}

export const authorizeLxcNetDevice = (call: Call, key: string, text: string): void =>
  authorizeBridgeUse(call, parseNetDevice(key, text));

/** Checks that the caller may use the bridges of a restored container. */
export function authorizeLxcNetDevices(call: Call, properties: Readonly<Record<string, string>>): void {
  for (const [key, text] of Object.entries(properties))
    if (/^net\d+$/.test(key)) authorizeLxcNetDevice(call, key, text);
}
