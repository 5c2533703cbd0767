/** Records an unfinished disk replacement in the config store, so that it can be resumed after any interruption. */
import { msg } from '@ryokan/api/text.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { type ConfigStore, update } from '../../config-store/store.ts';
import type { OsdParams } from './request.ts';

export interface Replacement {
  readonly node: string;
  readonly oldUuid: string;
  /** The CRUSH weight of the old OSD, which is restored if the replacement is cancelled. */
  readonly oldWeight?: number | undefined;
  readonly newUuid: string;
  /** Includes the values taken from the old OSD, which may be gone when the replacement is resumed. */
  readonly params: OsdParams;
  /** Set once Ceph has confirmed that the old OSD is safe to destroy. */
  readonly isOldEmpty?: true;
}

export const replacementsPrefix = catalog.cephReplacement.prefix;
const pathOf = catalog.cephReplacement.path;
const recordDocument = catalog.cephReplacement.as<Replacement>(
  (id) =>
    msg`[ceph.osdReplacementDamaged] the record of the replacement of osd.${id} is damaged. Delete /etc/pve/${pathOf(id)}, and check the CRUSH weight of the OSD`,
);

/** Returns undefined for a damaged record too, so it is only for display. */
export function tryReadReplacement(store: Pick<ConfigStore, 'get'>, id: number): Replacement | undefined {
  return recordDocument.inspect(store.get(pathOf(id))?.text ?? '').value;
}

/** Throws 'state' if the record is damaged. */
export function readReplacement(store: Pick<ConfigStore, 'get'>, id: number): Replacement | undefined {
  return recordDocument.read(store, id);
}

export async function saveReplacement(
  store: ConfigStore,
  id: number,
  replacement: Replacement,
  author: string,
): Promise<void> {
  await update(store, pathOf(id), () => recordDocument.format(replacement), { author });
}

/** Removes the record if it concerns the OSD with this UUID. */
export async function forgetReplacement(
  store: ConfigStore,
  id: number,
  uuid: string,
  author: string,
): Promise<void> {
  const record = readReplacement(store, id);
  if (record?.oldUuid === uuid || record?.newUuid === uuid)
    await update(store, pathOf(id), () => null, { author });
}
