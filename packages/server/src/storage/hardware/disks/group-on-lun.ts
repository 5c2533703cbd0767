/** Volume groups on SAN LUNs, for the `base` option of `lvm` storages. */

import { realpath } from 'node:fs/promises';
import { basename } from 'node:path';
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import type { StorageConfig } from '../../core/driver.ts';
import type { StorageManager } from '../../core/manager.ts';
import { lvm, lvmReport } from '../../tools/lvm.ts';
import { readContents } from '../san/contents.ts';
import { sparePaths } from '../san/lvm-filter.ts';
import { readSanDevices } from '../san/topology.ts';
import { createVolumeGroup } from './prepare.ts';
import { readSignatures } from './read.ts';

/**
 * Ensures that the volume group exists on the LUN, creating it if the LUN is empty. Rejects if the LUN holds
 * anything else. `assertUnused` is called with the LUN's device before anything is written to it.
 */
export async function ensureVolumeGroupOnLun(
  manager: Pick<StorageManager, 'config' | 'info' | 'path'>,
  base: string,
  group: string,
  assertUnused?: (device: string) => Promise<void>,
): Promise<void> {
  const { storage } = parseVolumeId(base);
  const config = manager.config(storage);
  if (config.type === 'nvmeof') assertOffersNoImages(config);
  else if (config.type !== 'iscsi')
    throw new ParameterError({
      base: msg`[storage.baseType] storage '${storage}' is not of type iscsi or nvmeof`,
    });
  const { size } = await manager.info(base);
  const linked = await realpath(await manager.path(base));
  const scanned = sparePaths(readSanDevices()).get(basename(linked));
  const device = scanned === undefined ? linked : `/dev/${scanned}`;
  for (const { pv_name: path, vg_name: name } of await lvmReport('pvs', ['pv_name', 'vg_name']))
    if (name === group && (await realpath(path)) === device) return;
  for (const path of new Set([linked, device])) await assertUnused?.(path);
  // The steps below refuse known signatures. A database or an encrypted disk may have none.
  if ((await readContents(device, size)).includes('data'))
    throw new RyokanError(
      'state',
      msg`[san.unknownData] the LUN '${base}' holds data of an unknown kind. To erase it, use 'pvesm san setup' with --erase`,
    );
  if (skipInDryRun(`creates volume group '${group}' on '${base}'`)) return;
  if (device.startsWith('/dev/dm-')) return createGroupOnMultipath(device, base, group);
  await createVolumeGroup(device, group, { undo: () => {}, log: () => {} });
}

/** A guest that got the whole LUN as its disk could read and overwrite all volumes of the group. */
export function assertOffersNoImages({ storage, properties }: StorageConfig): void {
  if (properties.content === 'none') return;
  throw new RyokanError(
    'state',
    msg`[san.offersImages] storage '${storage}' offers the LUNs of this target as guest disks. Set its content to 'none' first`,
  );
}

/** The disk list of the node has no multipath devices, so this checks for signatures directly. */
async function createGroupOnMultipath(device: string, base: string, group: string): Promise<void> {
  const found = (await readSignatures(device)).join(', ');
  if (found !== '')
    throw new RyokanError(
      'state',
      msg`[disk.notEmpty] ${device} (${base}) is not empty: ${found}. Wipe it first`,
    );
  await lvm('vgcreate', [group, device]);
}
