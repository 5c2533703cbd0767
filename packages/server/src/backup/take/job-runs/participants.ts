/** Determines which nodes take part in a run of a backup job. */
import type { BackupOptions } from '@ryokan/api/schema/backup-options.ts';
import { type Section, sectionValue } from '../../../config-store/documents/section-document.ts';
import { guestOwner } from '../../../guests/core/guest-store.ts';
import { hasSelection, selectionIn } from '../../core/job-selection.ts';
import type { BackupServices } from '../../core/services.ts';
import { selectedGuests } from '../selection.ts';

/** Returns the number of selected guests on each node that has any. */
export function guestsByNode(services: BackupServices, job: Section): Record<string, number> {
  if (!hasSelection(job)) return {};
  const counts = new Map<string, number>();
  const selection = selectionIn(job) as BackupOptions;
  for (const { vmid } of selectedGuests(services, selection, sectionValue(job, 'node'))) {
    const node = guestOwner(services.store, vmid)?.node;
    if (node !== undefined) counts.set(node, (counts.get(node) ?? 0) + 1);
  }
  return Object.fromEntries(counts);
}
