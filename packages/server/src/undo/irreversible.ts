/** Finds the destructive actions that cannot be undone. An undo without an ID must not reach past one of them. */
import type { ResultOf } from '@ryokan/api/method.ts';
import type { clusterTasks } from '@ryokan/api/methods/cluster/cluster.ts';
import type { UndoableAction } from '@ryokan/api/methods/node/undo.ts';
import { type AnyText, msg, withTexts } from '@ryokan/api/text.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { guestLabel, parseGuestPath } from '../guests/core/guest-store.ts';
import { isReversibleOperation, type RecordedAction, recordedActions } from './actions.ts';

export type TaskRow = ResultOf<typeof clusterTasks>[number];

export interface Irreversible {
  readonly id: string;
  /** Milliseconds since the epoch. */
  readonly time: number;
  readonly text: AnyText;
}

const isDestructive = (operation: string): boolean =>
  operation === 'access.tokenDelete' ||
  /^backup\.restore|^(?:qemu|lxc)\.(?:resize|template|snapshot\.rollback)$/.test(operation) ||
  (/(?:delete|destroy|remove)$/i.test(operation) && !isReversibleOperation(operation));

/** These tasks delete data without writing a document, so the history does not have them. */
const deletingTasks: ReadonlySet<string> = new Set(['imgdel', 'imgreclaim', 'prunebackups', 'wipedisk']);

/** Returns undefined for a harmless action. */
function describeDestruction({ operations, writes }: RecordedAction): AnyText | undefined {
  const guest = writes.map(({ path }) => parseGuestPath(path)).find((found) => found !== undefined);
  const subject = guest && `${guestLabel(guest.type)} ${guest.vmid}`;
  const has = (pattern: RegExp) => [...operations].some((operation) => pattern.test(operation));
  if (subject) {
    if (has(/\.snapshot\.rollback$/)) return msg`[undo.rollback] rollback of ${subject}`;
    if (has(/\.snapshot\.delete$/)) return msg`[undo.snapshotRemoved] removal of a snapshot of ${subject}`;
    if (has(/^(?:qemu|lxc)\.destroy$/)) return msg`[undo.removed] removal of ${subject}`;
    // A creation that claims no VMID replaces a guest.
    const replaces = has(/^(?:qemu|lxc)\.create$/) && !writes.some(({ path }) => path.startsWith('vmlist/'));
    if (replaces || has(/^backup\.restore/)) return msg`[undo.restore] restore of ${subject}`;
  }
  const operation = [...operations].find(isDestructive);
  return operation === undefined ? undefined : msg`[undo.request] request '${operation}'`;
}

/** Returns them newest first. `trashed` has the IDs of the actions whose data is in the trash. */
export function ownIrreversibles(
  store: Pick<ConfigStore, 'historyIndex'>,
  user: string,
  trashed: ReadonlySet<string>,
  tasks: readonly TaskRow[],
): Irreversible[] {
  const actions = recordedActions(store);
  const restored = new Set<string>();
  const found: Irreversible[] = [];
  for (const action of actions) {
    const { id, time, operations, writes } = action;
    const entries = writes.map(({ path }) => path).filter((path) => catalog.trashEntry.match(path));
    const isReverted = action.isUndone || entries.some((path) => restored.has(path));
    if (operations.has('trash.restore')) for (const path of entries) restored.add(path);
    if (action.user !== user || action.reverts !== undefined || isReverted || trashed.has(id)) continue;
    const text = describeDestruction(action);
    if (text) found.push({ id, time, text });
  }
  const recorded = new Set(actions.map(({ upid }) => upid));
  for (const { upid, type, starttime } of tasks.filter((task) => task.user === user))
    if (deletingTasks.has(type) && !recorded.has(upid))
      // The start is rounded down to seconds. In doubt, the task counts as the later action.
      found.push({ id: upid, time: starttime * 1000 + 999, text: msg`[undo.task] task '${type}'` });
  return found.sort((a, b) => b.time - a.time);
}

export const describeIrreversible = (
  { id, time, text }: Irreversible,
  { user, node }: { readonly user: string; readonly node: string },
): UndoableAction => ({
  id,
  time: Math.floor(time / 1000),
  user,
  node,
  changes: [],
  ...withTexts({
    text,
    blocked: msg`[undo.irreversible] the ${text} cannot be undone, so nothing was changed`,
  }),
});
