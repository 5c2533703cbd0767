/**
 * The deletion rule: nothing is deleted by inference. `StorageManager.remove` requires a ground and passes it to
 * `assertDeletable`. Code that has no ground sets the volume aside instead (guests/core/set-aside.ts).
 * docs/deletion.md lists the places that delete below the level of volumes, and `./ryokan check` keeps it complete.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { isRenamedBackup } from '@ryokan/api/schema/volume-id.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { Volume } from '../core/manager.ts';

/**
 * - `requested`: the user asked to remove or replace this object, or the guest, disk or snapshot that refers to it.
 * - `retention`: a retention rule for the backup's own guest has expired it.
 * - `created-by-task`: the deleting task created the object, and nothing uses it.
 * - `own-copy`: the object is an unchanged replica, or the source of a completed migration.
 * - `complete-scan`: an error-free scan of all references found none. This applies only to chunks.
 */
export const deletionGrounds = [
  'requested',
  'retention',
  'created-by-task',
  'own-copy',
  'complete-scan',
] as const;

export type VolumeDeletionGround = Exclude<(typeof deletionGrounds)[number], 'complete-scan'>;

/** A request covers any volume. Only protection and immutability, which the drivers enforce, take precedence. */
export type AutomaticGround = Exclude<VolumeDeletionGround, 'requested'>;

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
