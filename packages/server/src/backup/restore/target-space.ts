/** Checks that the volumes of a restore fit on their storages. */

import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { usableBytes } from '../../storage/copy/waiting-for-space.ts';
import type { StorageManager, Volume } from '../../storage/core/manager.ts';
import { staysSparse } from '../../storage/core/volumes.ts';
import { canFitDisk } from '../../storage/images/image-names.ts';
import type { PlannedVolume } from '../core/strategy.ts';

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);

/** Returns the error for the first storage that lacks space, assuming that the volumes in `removed` are gone. */
export async function findShortage(
  storages: StorageManager,
  planned: readonly PlannedVolume[],
  removed: readonly Volume[] = [],
): Promise<RyokanError | undefined> {
  for (const id of new Set(planned.map(({ storage }) => storage))) {
    const driver = await storages.driver(id);
    const status = await storages.usage(id);
    const { thin } = driver.capabilities;
    const isSparse = await staysSparse(driver, storages.config(id));
    const needed = sum(
      planned
        .filter(({ storage }) => storage === id)
        .map(({ size, dataBytes }) =>
          size === 0 || (isSparse && canFitDisk(status, thin, size)) ? dataBytes : size,
        ),
    );
    const freed = sum(
      removed
        .filter(({ volid }) => parseVolumeId(volid).storage === id)
        .map(({ size, used, format }) => (thin || format === 'subvol' ? used : size)),
    );
    const usable = await usableBytes(storages, id, status, freed);
    if (needed > usable)
      return new RyokanError(
        'no-space',
        msg`[backup.restoreNoSpace] the restore needs ${readableSize(Math.ceil(needed))} on storage '${id}', but can use only ${readableSize(Math.floor(usable))}. The guest is unchanged. Free up space or choose another storage`,
      );
    await storages.makeRoom(id, needed - freed);
  }
  return undefined;
}
