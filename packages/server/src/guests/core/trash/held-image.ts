/**
 * The source of a migration or move is normally deleted, because the guest has its data in the copy. The copy lacks
 * the states that the trash holds inside the source, so such a source goes to the trash until they expire.
 */
import { msg } from '@ryokan/api/text.ts';
import { isInDryRun, reportConsequences } from '../../../config-store/dry-run.ts';
import { isHeldSnapshot } from '../../../storage/images/image-names.ts';
import { ownerOf } from '../../../storage/images/volume-ids.ts';
import type { GuestServices } from '../guest-services.ts';
import { driverOf } from '../snapshots/operations.ts';
import { heldConsequences, statesInside } from './held-consequences.ts';
import {
  entryGuest,
  inTrashUntil,
  moveToTrash,
  newEntry,
  planDisposal,
  type TrashContext,
} from './move-in.ts';

async function planHeldImage(services: GuestServices, volid: string) {
  if (statesInside(services, [volid]).length === 0) return undefined;
  const [volume] = (await planDisposal(services, [volid])).kept;
  return volume;
}

/** Dry-run counterpart of `trashHeldImage`. Names the states that are lost if it returns false. */
export async function reportHeldImage(services: GuestServices, volid: string): Promise<boolean> {
  if (!isInDryRun()) return false;
  const volume = await planHeldImage(services, volid);
  if (!volume) {
    reportConsequences(heldConsequences(services, [volid]));
    return false;
  }
  const detail = msg`[trash.sourceKept] the original is kept, because the state before a rollback is stored inside it`;
  return reportConsequences([
    {
      action: 'trash',
      kind: 'volume',
      id: volid,
      name: volid,
      vmid: ownerOf(volid),
      size: volume.bytes,
      detail,
    },
  ]);
}

/** Returns false if the image holds no state or the trash cannot keep it. The caller then deletes it. */
export async function trashHeldImage(
  services: GuestServices,
  volid: string,
  log: TrashContext['log'],
): Promise<boolean> {
  const volume = await planHeldImage(services, volid);
  if (!volume) return false;
  // The copy has the guest's snapshots. Here they would block new ones of the same name once the image is back.
  const { driver, name } = await driverOf(services, volid);
  for (const snapshot of await driver.snapshotList(name))
    if (!isHeldSnapshot(snapshot)) await driver.snapshotDelete(name, snapshot);
  const volumes = [{ ...volume, bytes: (await driver.info(name)).used }];
  const last = Math.max(...statesInside(services, [volid]).map(({ expires = Infinity }) => expires));
  // The entry is not the user's, or an undo would mistake it for the reversal of the migration or move.
  const content = { kind: 'disk', guest: entryGuest(services, ownerOf(volid)), volumes } as const;
  const entry = {
    ...newEntry(services, content, { log, warn: log, user: 'trash' }),
    expires: last === Infinity ? undefined : last,
  };
  await moveToTrash(services, entry);
  log(inTrashUntil(entry));
  return true;
}
