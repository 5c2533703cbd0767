/**
 * The deletion rule: nothing is deleted by inference. `StorageManager.remove` requires a ground and passes it to
 * `assertDeletable`. Code that has no ground sets the volume aside instead (guests/core/set-aside.ts).
 * docs/deletion.md lists the places that delete below the level of volumes, and `./ryokan check` keeps it complete.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import { isRenamedBackup } from '@ryokan/api/schema/volume-id.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { Volume } from '../core/manager.ts';
import type { AutomaticGround } from './grounds.ts';

/** Throws 'state' if the ground does not cover the volume. */
export function assertDeletable(volume: Volume, ground: AutomaticGround): void {
  const reason = reasonToKeep(volume, ground);
  if (reason)
    throw new RyokanError(
      'state',
      msg`[storage.noDeletionGround] volume '${volume.volid}' was kept, because ${reason}. To remove it, run: pvesm free ${volume.volid}`,
    );
}

function reasonToKeep(volume: Volume, ground: AutomaticGround): Text | undefined {
  if (volume.setAside) return msg`[storage.keptSetAside] it is set aside`;
  if (volume.unreadable !== undefined) return msg`[storage.keptUnreadable] it cannot be read`;
  // Retention is the only ground on which a finished backup is removed without a request.
  const isCovered =
    ground === 'retention'
      ? volume.content === 'backup' && volume.vmid !== undefined && !isRenamedBackup(volume.name)
      : volume.content !== 'backup';
  return isCovered ? undefined : msg`[storage.keptUncovered] no retention rule covers it`;
}
