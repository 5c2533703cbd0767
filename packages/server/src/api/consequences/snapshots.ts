/** Describes the deletion of a snapshot for a dry run. */
import { msg } from '@ryokan/api/text.ts';
import type { PlannedConsequence } from '../../config-store/dry-run.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import type { GuestConfigFile } from '../../guests/core/config/config-file.ts';
import { sectionOf } from '../../guests/core/snapshots/section.ts';
import { guestName } from '../../guests/guest-name.ts';

export function deletedSnapshot(
  store: ConfigStore,
  vmid: number,
  file: GuestConfigFile,
  id: string,
): PlannedConsequence {
  const { snaptime, vmstate } = sectionOf(file, id);
  const name = msg`[consequence.snapshot] snapshot '${id}' of ${guestName(store, vmid)}`;
  const detail = vmstate ? msg`[consequence.withMemory] with its saved memory` : undefined;
  return { action: 'delete', kind: 'snapshot', id, vmid, name, detail, ctime: Number(snaptime) || undefined };
}
