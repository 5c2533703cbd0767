/** Groups the versions in the config history by the API request that wrote them. */
import { parseAction } from '../config-store/action.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import type { ActionWrite, ConfigStore } from '../config-store/store.ts';
import { parseGuestPath } from '../guests/core/guest-store.ts';

/**
 * The methods whose config changes can be undone. Others also write these documents, but together with something that
 * no setting reverts. A resize, for example, changes the `size` of a disk.
 */
const reversibleOperations: readonly RegExp[] = [
  /^(?:qemu|lxc)\.config\.set(?:-async)?$/,
  /^qemu\.unlink$/,
  /^(?:qemu|lxc|nodes|cluster|cluster\.sdn\.vnets)\.firewall\./,
  /^nodes\.port-forwards\./,
  /^(?:backup\.job|replication\.job|jobs\.realmSync|access\.(?:user|token|group|role|acl))(?:Create|Update|Delete)$/,
  /^(?:snapshotJob|standby)\.(?:create|delete)$|^snapshotJob\.update$|^standby\.set$/,
  /^(?:power|update)Job\.(?:create|update|delete)$/,
  /^pools\.(?:create|update|delete)|^quotas\.set$|^cluster\.port-ranges\./,
];

export const isReversibleOperation = (operation: string): boolean =>
  reversibleOperations.some((pattern) => pattern.test(operation));

export interface RecordedAction {
  readonly id: string;
  readonly user: string;
  /** Milliseconds since the epoch. */
  readonly time: number;
  /** The task that has written, if any. */
  readonly upid: string | undefined;
  /** The name of the object that the request has removed, if its path has one. */
  readonly target?: string | undefined;
  /** The IDs of the API methods that have written. */
  readonly operations: Set<string>;
  /** Newest first. */
  readonly writes: ActionWrite[];
  /** The writes of reversible operations, newest first. */
  readonly configWrites: ActionWrite[];
  /** The action that this one has undone. */
  readonly reverts: string | undefined;
  readonly isUndone: boolean;
}

type History = Pick<ConfigStore, 'historyIndex'>;

/** Returns the revisions of the actions that have this string in their record. */
export const revisionsWith = ({ historyIndex }: History, value: string): number[] =>
  historyIndex?.actionRevisions({ containing: JSON.stringify(value) }) ?? [];

/** Returns the revisions in which the documents were written whose paths match a GLOB pattern and `isWanted`. */
function revisionsAt(
  { historyIndex: index }: History,
  pattern: string,
  isWanted: (path: string) => boolean,
): number[] {
  const paths = index?.paths(pattern).filter(isWanted) ?? [];
  return paths.flatMap((path) => index?.times(path).map(([revision]) => revision) ?? []);
}

/** Returns the revisions in which the configs of these guests were written, on any node. */
export const guestRevisions = (store: History, vmids: readonly (number | undefined)[]): number[] =>
  vmids.length === 0
    ? []
    : revisionsAt(store, 'nodes/*.conf', (path) => vmids.includes(parseGuestPath(path)?.vmid ?? 0));

/**
 * Returns the actions that have written one of these revisions, and all undos, newest first. The whole history would
 * take too long, because it has up to 100 versions of each document.
 */
export function recordedActions(store: History, revisions: readonly number[]): RecordedAction[] {
  const actions = new Map<string, RecordedAction>();
  const undone = new Set<string>();
  const undos = revisions.length > 0 ? revisionsWith(store, 'reverts') : [];
  for (const write of store.historyIndex?.actionWrites([...revisions, ...undos]) ?? []) {
    const tag = parseAction(write.action);
    if (!tag) continue;
    const { id, reverts } = tag;
    const action = actions.get(id) ?? {
      id,
      user: write.author,
      time: write.time,
      upid: tag.upid,
      target: tag.target,
      operations: new Set<string>(),
      writes: [],
      configWrites: [],
      reverts,
      isUndone: undone.has(id),
    };
    actions.set(id, action);
    action.writes.push(write);
    action.operations.add(tag.operation);
    if (isReversibleOperation(tag.operation)) action.configWrites.push(write);
    if (reverts !== undefined && !tag.isPartial && !action.isUndone) undone.add(reverts);
  }
  return [...actions.values()];
}

interface Trashed {
  readonly id: string;
  readonly user: string;
  /** Seconds since the epoch. */
  readonly time: number;
  readonly upid?: string | undefined;
}

export interface ActionWithTrash<Entry> extends RecordedAction {
  readonly trash: readonly Entry[];
}

/**
 * Returns the actions that have changed a setting in one of the revisions or made one of the entries, newest first. An entry that the history
 * does not explain, as on a node that has joined later, is an action of its own.
 */
export function actionsWithTrash<Entry extends Trashed>(
  store: History,
  entries: readonly Entry[],
  revisions: readonly number[],
): ActionWithTrash<Entry>[] {
  const unclaimed = new Map(entries.map((entry) => [entry.id, entry]));
  const entryAt = (path: string) => unclaimed.get(catalog.trashEntry.match(path)?.word ?? '');
  const ofEntries = revisionsAt(store, 'nodes/*/trash/*', (path) => entryAt(path) !== undefined);
  const claim = ({ path, author }: ActionWrite) => {
    const entry = entryAt(path);
    return entry?.user === author && unclaimed.delete(entry.id) ? [entry] : [];
  };
  // The oldest action that wrote an entry has made it. A later one may be a restore that has failed.
  const all = recordedActions(store, [...revisions, ...ofEntries])
    .reverse()
    .map((action) => ({ ...action, trash: action.writes.flatMap(claim) }))
    .filter((action) => action.trash.length + action.configWrites.length > 0)
    .reverse();
  for (const entry of unclaimed.values()) {
    const { id, user, upid } = entry;
    const history = {
      operations: new Set<string>(),
      writes: [],
      configWrites: [],
      reverts: undefined,
      isUndone: false,
    };
    const position = all.findLastIndex(({ time }) => time > entry.time * 1000) + 1;
    all.splice(position, 0, { id, user, upid, time: entry.time * 1000, ...history, trash: [entry] });
  }
  return all;
}

/** An undo whose restore has failed has written documents, but the entry is still in the trash. */
export const isSpent = ({ isUndone, trash }: ActionWithTrash<unknown>): boolean =>
  isUndone && trash.length === 0;
