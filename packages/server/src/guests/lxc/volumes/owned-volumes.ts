/** Lists and removes the volumes that a container owns. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import { allProperties } from '../../core/config/config-change.ts';
import type { GuestConfigFile } from '../../core/config/config-file.ts';
import { settleCopyUndo } from '../../core/copy/undo-names.ts';
import type { ChangeContext, GuestServices } from '../../core/guest-services.ts';
import { withoutForeignReferences } from '../../core/owned-volumes.ts';
import { isVolumeKey, volumeOf } from '../config-change.ts';

/** Returns the IDs of all volumes that any config section references and that the container owns. */
export function ownVolumes(vmid: number, file: GuestConfigFile): string[] {
  const named = allProperties(file)
    .flatMap((properties) => Object.entries(properties))
    .filter(([key]) => isVolumeKey(key))
    .flatMap(([key, text]) => volumeOf(key, text) ?? []);
  const own = new RegExp(`(^|/)(vm|base|subvol|basevol)-${vmid}-`);
  return [...new Set(named)].filter((volid) => own.test(parseVolumeId(volid).name));
}

/**
 * Removes the volumes that a config change has dropped, if the container owns them. The new config must
 * already be stored.
 */
export async function removeVolumes(
  services: GuestServices,
  vmid: number,
  volids: Iterable<string>,
  context: Pick<ChangeContext, 'log' | 'warn' | 'undo'>,
): Promise<void> {
  const own: string[] = [];
  for (const volid of new Set(volids)) {
    const volume = await services.storage.info(volid).catch((error: unknown) => {
      if (error instanceof RyokanError && error.code === 'not-found')
        context.warn(msg('storage.volumeGone')`volume '${volid}' no longer exists`);
      else throw error;
      return undefined;
    });
    if (volume?.vmid === vmid && !skipInDryRun(`removes the volume '${volid}'`)) own.push(volid);
  }
  const removable = withoutForeignReferences(services, vmid, own, context);
  for (const volid of removable) context.undo(settleCopyUndo, { vmid, volid });
  for (const volid of removable) {
    await services.storage.remove(volid, 'requested');
    context.log(msg('storage.volumeRemoved')`removed volume '${volid}'`);
  }
}
