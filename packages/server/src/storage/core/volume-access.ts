/** Permission checks for reading and changing volumes, following the rules of the public API. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Caller } from '../../access/caller.ts';

/** The part of a caller that these checks need. */
export type VolumeCaller = Pick<Caller, 'can' | 'authorize'>;

export interface VolumeFacts {
  readonly storage: string;
  readonly content: string;
  /** VMID of the guest that owns the volume. */
  readonly vmid?: number;
  /** Present if the volume is set aside. It may then belong to an earlier guest with that VMID. */
  readonly setAside?: object | undefined;
}

/**
 * Returns true if the caller may read the volume:
 * - Storage administrators may read everything, and only they may read set-aside volumes.
 * - Users with access to the storage may read installation media.
 * - Disks and backups require privileges on their guest.
 * - Snippets require the privilege to write snippets, because they can contain passwords.
 */
export function mayReadVolume(
  caller: VolumeCaller,
  { storage, content, vmid, setAside }: VolumeFacts,
): boolean {
  const path = `/storage/${storage}`;
  if (caller.can(path, ['Datastore.Allocate'])) return true;
  if (setAside) return false;
  const guest = vmid === undefined ? undefined : `/vms/${vmid}`;
  switch (content) {
    case 'iso':
    case 'vztmpl':
    case 'import':
      return caller.can(path, ['Datastore.Audit', 'Datastore.AllocateSpace'], true);
    case 'backup':
      return (
        guest !== undefined &&
        caller.can(path, ['Datastore.AllocateSpace']) &&
        caller.can(guest, ['VM.Backup'])
      );
    case 'images':
    case 'rootdir':
      return (
        guest !== undefined && caller.can(path, ['Datastore.Audit']) && caller.can(guest, ['VM.Config.Disk'])
      );
    case 'snippets':
      return caller.can(path, ['Datastore.AllocateTemplate']);
    default:
      return false;
  }
}

/** Throws 'forbidden' (403) unless the caller may read the volume. */
export function authorizeVolumeRead(caller: VolumeCaller, volume: VolumeFacts): void {
  if (!mayReadVolume(caller, volume)) throw noVolumeAccess(volume.storage);
}

export const noVolumeAccess = (storage: string): RyokanError =>
  new RyokanError(
    'forbidden',
    msg`[storage.noVolumeAccess] Permission check failed (/storage/${storage}, no access to this volume)`,
  );

/**
 * Checks permission to remove a volume or change its attributes. Storage administrators may change any
 * volume. Users who may back up a guest may also change that guest's backups.
 */
export function authorizeVolumeChange(caller: VolumeCaller, { storage, content, vmid }: VolumeFacts): void {
  const path = `/storage/${storage}`;
  if (content === 'backup' && vmid !== undefined && !caller.can(path, ['Datastore.Allocate'])) {
    caller.authorize(path, ['Datastore.AllocateSpace']);
    caller.authorize(`/vms/${vmid}`, ['VM.Backup']);
  } else caller.authorize(path, ['Datastore.Allocate']);
}

/**
 * Requires permission to see the storage. Call this first, so that unauthorized callers cannot learn whether
 * a volume exists.
 */
export function authorizeStorageView(caller: VolumeCaller, storage: string): void {
  if (!caller.can(`/storage/${storage}`, ['Datastore.Allocate'])) {
    caller.authorize(`/storage/${storage}`, ['Datastore.Audit', 'Datastore.AllocateSpace'], true);
  }
}

/**
 * Requires Datastore.Allocate on both storages, which already gives access to all their content. Only root
 * may copy snippets, because a snippet can be a script that the node runs as root.
 */
export function authorizeCopy(
  caller: VolumeCaller & Pick<Caller, 'isRoot'>,
  { source, target }: { source: string; target: string },
): void {
  if (caller.isRoot) return;
  for (const volid of [source, target]) {
    const { storage, name } = parseVolumeId(volid);
    caller.authorize(`/storage/${storage}`, ['Datastore.Allocate']);
    if (name.startsWith('snippets/')) {
      throw new RyokanError(
        'forbidden',
        msg`[storage.copySnippet] only root@pam can copy snippets such as '${volid}'`,
      );
    }
  }
}
