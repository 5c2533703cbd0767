/** Permission checks that VMs and containers share. */

import { RyokanError } from '@ryokan/api/errors.ts';
import type { Privilege } from '@ryokan/api/privileges.ts';
import { traitsOf } from '@ryokan/api/schema/traits/lookup.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Caller } from '../../access/caller.ts';
import { hasSetAsideName, SetAsideRecords } from '../../storage/deletion/set-aside-records.ts';
import type { ConfigChange } from './config/config-file.ts';
import { forbiddenTags, tagRules } from './config/tag-rules.ts';
import type { GuestServices } from './guest-services.ts';
import type { GuestType } from './guest-store.ts';

/**
 * ACL paths on which a guest's permissions are checked. One is the guest's own path. During creation, the
 * path of the pool that the guest will join is checked too.
 */
export interface GuestAclPaths {
  readonly vmid: number;
  readonly path: string;
  readonly pool?: string | undefined;
}

/**
 * Throws RyokanError 'forbidden' unless the caller has the privileges on the guest, or on the pool that the
 * guest is being created in.
 */
export function authorizeOnGuest(
  caller: Caller,
  { path, pool }: GuestAclPaths,
  privileges: readonly Privilege[],
  any = false,
): void {
  if (pool === undefined || !caller.can(pool, privileges, any)) caller.authorize(path, privileges, any);
}

/** A command in the service check runs in the guest, so it needs the privilege to run commands there. */
export function authorizeCheck(
  caller: Caller,
  guest: GuestAclPaths,
  type: GuestType,
  change: ConfigChange,
): void {
  if (change.set.check?.startsWith('command:'))
    authorizeOnGuest(caller, guest, [type === 'lxc' ? 'VM.Console' : 'VM.GuestAgent.Unrestricted']);
}

export const onlyRoot = (key: string): RyokanError =>
  new RyokanError('forbidden', msg`[access.rootOption] only root can set '${key}' config`);

/** Checks the privileges that an option declares, for a caller other than root@pam. */
export function authorizeOption(caller: Caller, guest: GuestAclPaths, type: GuestType, key: string): void {
  const { privileges, affectsNode } = traitsOf(type, key);
  if (!privileges) throw onlyRoot(key);
  authorizeOnGuest(caller, guest, privileges, privileges.length > 1);
  if (affectsNode) caller.authorize('/', ['Sys.Modify']);
}

/**
 * Checks a tag change against the datacenter options, which can reserve tags for administrators and limit
 * other users to a list.
 */
export function authorizeTagChange(
  { store }: Pick<GuestServices, 'store'>,
  caller: Caller,
  before: string | undefined,
  after: string | undefined,
): void {
  if (caller.can('/', ['Sys.Modify'])) return;
  const forbidden = forbiddenTags(tagRules(store), before, after);
  if (forbidden.length === 0) return;
  throw new RyokanError(
    'forbidden',
    msg`[guest.reservedTags] only administrators (Sys.Modify on /) can add or remove these tags: ${forbidden.map((tag) => `'${tag}'`).join(', ')}`,
  );
}

/** Overriding a guest lock requires Sys.Modify on `/`. API tokens with that privilege are allowed too. */
export function authorizeSkiplock(caller: Caller, skiplock: boolean | undefined): void {
  if (skiplock) caller.authorize('/', ['Sys.Modify']);
}

/**
 * Requires Datastore.AllocateSpace on each storage that a request names for temporary use, even if the
 * storage ends up unused.
 */
export function authorizeAllocateSpace(caller: Caller, ...storages: readonly (string | undefined)[]): void {
  for (const storage of storages)
    if (storage !== undefined) caller.authorize(`/storage/${storage}`, ['Datastore.AllocateSpace']);
}

/**
 * Only a storage administrator may attach or copy a volume that is set aside. `attached` lists the volumes that
 * the guest already has: one that kept its name also keeps its record when an administrator attaches it.
 */
export function authorizeSetAsideUse(
  { store, settings, storage }: GuestServices,
  caller: Caller,
  volid: string,
  attached: readonly string[] = [],
): void {
  const { storage: id, name } = parseVolumeId(volid);
  const config = storage.configs().find((candidate) => candidate.storage === id);
  const record = config && new SetAsideRecords(store, settings.node, config).find(name);
  if (hasSetAsideName(volid) || (record && !attached.includes(volid)))
    caller.authorize(`/storage/${id}`, ['Datastore.Allocate']);
}
