/** Names, for a dry run, the entries of the trash that go with the images in which they hold a snapshot. */
import { msg } from '@ryokan/api/text.ts';
import type { PlannedConsequence } from '../../../config-store/dry-run.ts';
import { isShared } from '../../../storage/core/config/storage-config.ts';
import { describeEntry, type TrashEntry } from '../../../storage/trash/entries.ts';
import { entriesHolding } from '../../../storage/trash/held.ts';
import { storageOf, type TrashServices } from '../../../storage/trash/trash.ts';

/** Returns the entries that hold a state in one of these images and can be restored. */
export function statesInside(services: TrashServices, volids: readonly string[]): TrashEntry[] {
  const shared = services.storage
    .configs()
    .filter(isShared)
    .map(({ storage }) => storage);
  const entries = volids.flatMap((volid) =>
    entriesHolding(services, volid, shared.includes(storageOf({ volid }))),
  );
  return [...new Set(entries)].filter(({ unfinished }) => !unfinished);
}

export function heldConsequences(services: TrashServices, volids: readonly string[]): PlannedConsequence[] {
  return statesInside(services, volids).map((entry) => ({
    action: 'delete',
    kind: 'guest',
    id: entry.id,
    name: describeEntry(entry),
    detail: msg`[trash.insideDisk] this entry of the trash is stored inside the disk`,
    visibleWith: { path: `/vms/${entry.guest?.vmid}`, privileges: ['VM.Audit'] },
  }));
}
