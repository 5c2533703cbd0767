/** Marks the entries of the timeline that can be undone. */
import { RyokanError } from '@ryokan/api/errors.ts';
import type { TimelineEntry } from '@ryokan/api/methods/node/timeline.ts';
import type { Caller } from '../access/caller.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { guestOwner } from '../guests/core/guest-store.ts';
import { entriesFor } from '../procedures/trash/access.ts';
import { trashEntries } from '../storage/trash/entries.ts';
import { actionsWithTrash, isSpent, type RecordedAction } from './actions.ts';
import { planConfigUndo } from './config-undo.ts';
import type { UndoRequest } from './objects.ts';

type Action = RecordedAction & { readonly trash: readonly unknown[] };

/** Returns NaN for an entry that is not a config change. */
export const revisionOfEntry = (id: string): number => Number(/^\d{15}-c(\d{16})\./.exec(id)?.[1]);

/** Returns no request if a later change blocks the undo. */
function requestsOf(store: ConfigStore, action: RecordedAction): UndoRequest[] {
  try {
    return planConfigUndo(store, action)?.requests() ?? [];
  } catch (error) {
    if (!(error instanceof RyokanError)) throw error;
    return [];
  }
}

/**
 * Adds its ID to one entry of each action that the caller may be able to revert. To stay fast, it asks no storage, and
 * plans no undo for an administrator.
 */
export function withUndoIds(
  { store, settings }: { readonly store: ConfigStore; readonly settings: { readonly node: string } },
  caller: Caller,
  entries: readonly TimelineEntry[],
  maySend: (request: UndoRequest) => boolean,
): TimelineEntry[] {
  const finished = trashEntries(store, settings.node).filter(({ unfinished }) => !unfinished);
  const trash = entriesFor(store, caller, finished).map((entry) => ({ ...entry, time: entry.timeMs / 1000 }));
  const actions = new Map<number | string, Action>();
  const revisions = entries.map(({ id }) => revisionOfEntry(id)).filter(Number.isInteger);
  for (const action of actionsWithTrash(store, trash, revisions)) {
    if (isSpent(action)) continue;
    for (const { upid } of action.trash) if (upid !== undefined) actions.set(upid, action);
    for (const { revision } of action.configWrites) actions.set(revision, action);
  }
  const isAdministrator = caller.canEverywhere(['Sys.Modify', 'Permissions.Modify']);
  const isPermitted = (action: Action) => {
    // The trash has only the entries that the caller may restore.
    if (isAdministrator || action.trash.length > 0) return true;
    const requests = requestsOf(store, action);
    return requests.length > 0 && requests.every(maySend);
  };
  const decided = new Set<string>();
  return entries.map((entry) => {
    const action = actions.get(entry.task?.upid ?? revisionOfEntry(entry.id));
    const isGone =
      !entry.task && entry.vmid !== undefined && ('present-vmid' in entry || !guestOwner(store, entry.vmid));
    if (!action || isGone || decided.has(action.id)) return entry;
    decided.add(action.id);
    return isPermitted(action) ? { ...entry, undo: action.id } : entry;
  });
}
