/** Lists the volumes that a container owns. */

import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { isForeignVolume } from '../../../storage/deletion/foreign-volumes.ts';
import { allProperties } from '../../core/config/config-change.ts';
import type { GuestConfigFile } from '../../core/config/config-file.ts';
import { isVolumeKey, volumeOf } from '../config-change.ts';

/** Returns the IDs of all volumes that any config section references and that the container owns. */
export function ownVolumes(vmid: number, file: GuestConfigFile): string[] {
  const named = allProperties(file)
    .flatMap((properties) => Object.entries(properties))
    .filter(([key]) => isVolumeKey(key))
    .flatMap(([key, text]) => volumeOf(key, text) ?? []);
  const own = new RegExp(`(^|/)(vm|base|subvol|basevol)-${vmid}-`);
  return [...new Set(named)].filter(
    (volid) => own.test(parseVolumeId(volid).name) && !isForeignVolume(volid, vmid),
  );
}
