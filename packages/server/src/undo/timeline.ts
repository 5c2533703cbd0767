/** Marks the entries of the timeline that can be undone. */
import type { TimelineEntry } from '@ryokan/api/methods/node/timeline.ts';
import type { Caller } from '../access/caller.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { guestOwner } from '../guests/core/guest-store.ts';
import { entriesFor } from '../procedures/trash/access.ts';
import { trashEntries } from '../storage/trash/entries.ts';
import { actionsWithTrash, isSpent } from './actions.ts';

/** Returns NaN for an entry that is not a config change. */
export const revisionOfEntry = (id: string): number => Number(/^\d{15}-c(\d{16})\./.exec(id)?.[1]);

/** Adds its ID to one entry of each action that may be reversible. It plans no undo and asks no storage, to stay fast. */
export function withUndoIds(
  { store, settings }: { readonly store: ConfigStore; readonly settings: { readonly node: string } },
  caller: Caller,
  entries: readonly TimelineEntry[],
): TimelineEntry[] {
  const finished = trashEntries(store, settings.node).filter(({ unfinished }) => !unfinished);
  const trash = entriesFor(store, caller, finished).map((entry) => ({ ...entry, time: entry.timeMs / 1000 }));
  const ids = new Map<number | string, string>();
  for (const action of actionsWithTrash(store, trash)) {
    if (isSpent(action)) continue;
    for (const { upid } of action.trash) if (upid !== undefined) ids.set(upid, action.id);
    for (const { revision } of action.configWrites) ids.set(revision, action.id);
  }
  const offered = new Set<string>();
  return entries.map((entry) => {
    const undo = ids.get(entry.task?.upid ?? revisionOfEntry(entry.id));
    const isGone =
      !entry.task && entry.vmid !== undefined && ('present-vmid' in entry || !guestOwner(store, entry.vmid));
    if (undo === undefined || isGone || offered.has(undo)) return entry;
    offered.add(undo);
    return { ...entry, undo };
  });
}
