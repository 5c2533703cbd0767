/** Finds the destructive actions that cannot be undone. An undo without an ID must not reach past one of them. */
import type { ResultOf } from '@ryokan/api/method.ts';
import type { clusterTasks } from '@ryokan/api/methods/cluster/cluster.ts';
import type { UndoableAction } from '@ryokan/api/methods/node/undo.ts';
import { msg, type Text, withTexts } from '@ryokan/api/text.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { parseGuestPath } from '../guests/core/guest-store.ts';
import { isReversibleOperation, type RecordedAction, recordedActions, revisionsWith } from './actions.ts';
import { describeDeletingTask, describeDestruction } from './destruction-text.ts';

export type TaskRow = ResultOf<typeof clusterTasks>[number];

export interface Irreversible {
  readonly id: string;
  /** Milliseconds since the epoch. */
  readonly time: number;
  /** Reads the history, so call it only for the actions that are shown. */
  describe(): Text;
}

export const isDestructive = (operation: string): boolean =>
  operation === 'access.tokenDelete' ||
  /^backup\.restore|^(?:qemu|lxc)\.(?:resize|template|snapshot\.rollback)$/.test(operation) ||
  (/(?:delete|destroy|remove)$/i.test(operation) && !isReversibleOperation(operation));

/** Returns undefined for a harmless action. */
function destructiveOperation({ operations, writes }: RecordedAction): string | undefined {
  // A creation that claims no VMID replaces a guest.
  const replacesGuest = (operation: string) =>
    /^(?:qemu|lxc)\.create$/.test(operation) &&
    writes.some(({ path }) => parseGuestPath(path)) &&
    !writes.some(({ path }) => path.startsWith('vmlist/'));
  return [...operations].find((operation) => isDestructive(operation) || replacesGuest(operation));
}

/** Searches the actions of `revisions`, and returns them newest first. `trashed` has the IDs of the actions whose data is in the trash. */
export function ownIrreversibles(
  store: Pick<ConfigStore, 'historyIndex'>,
  user: string,
  trashed: ReadonlySet<string>,
  tasks: readonly TaskRow[],
  revisions: readonly number[],
): Irreversible[] {
  const actions = recordedActions(store, [...revisions, ...revisionsWith(store, 'trash.restore')]);
  const restored = new Set<string>();
  const found: Irreversible[] = [];
  for (const action of actions) {
    const { id, time, operations, writes } = action;
    const entries = writes.map(({ path }) => path).filter((path) => catalog.trashEntry.match(path));
    const isReverted = action.isUndone || entries.some((path) => restored.has(path));
    if (operations.has('trash.restore')) for (const path of entries) restored.add(path);
    if (action.user !== user || action.reverts !== undefined || isReverted || trashed.has(id)) continue;
    const operation = destructiveOperation(action);
    if (operation)
      found.push({ id, time, describe: () => describeDestruction(store.historyIndex, action, operation) });
  }
  const recorded = new Set(actions.map(({ upid }) => upid));
  for (const { upid, type, id, starttime } of tasks.filter((task) => task.user === user)) {
    const text = recorded.has(upid) ? undefined : describeDeletingTask(type, id);
    // The start is rounded down to seconds. In doubt, the task counts as the later action.
    if (text) found.push({ id: upid, time: starttime * 1000 + 999, describe: () => text });
  }
  return found.sort((a, b) => b.time - a.time);
}

export function describeIrreversible(
  { id, time, describe }: Irreversible,
  { user, node }: { readonly user: string; readonly node: string },
): UndoableAction {
  const text = describe();
  const blocked = msg`[undo.irreversible] the ${text} cannot be undone, so nothing was changed`;
  return { id, time: Math.floor(time / 1000), user, node, changes: [], ...withTexts({ text, blocked }) };
}
