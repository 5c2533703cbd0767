/** Groups the versions in the config history by the API request that wrote them. */
import { parseAction } from '../config-store/action.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import type { ActionWrite, ConfigStore } from '../config-store/store.ts';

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

/** Returns the actions that this node's history retains, newest first. */
export function recordedActions(store: Pick<ConfigStore, 'historyIndex'>): RecordedAction[] {
  const actions = new Map<string, RecordedAction>();
  const undone = new Set<string>();
  for (const write of store.historyIndex?.actionWrites() ?? []) {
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
 * Returns the actions that have changed a setting or made one of the entries, newest first. An entry that the history
 * does not explain, as on a node that has joined later, is an action of its own.
 */
export function actionsWithTrash<Entry extends Trashed>(
  store: Pick<ConfigStore, 'historyIndex'>,
  entries: readonly Entry[],
): ActionWithTrash<Entry>[] {
  const unclaimed = new Map(entries.map((entry) => [entry.id, entry]));
  const claim = ({ path, author }: ActionWrite) => {
    const entry = unclaimed.get(catalog.trashEntry.match(path)?.word ?? '');
    return entry?.user === author && unclaimed.delete(entry.id) ? [entry] : [];
  };
  // The oldest action that wrote an entry has made it. A later one may be a restore that has failed.
  const all = recordedActions(store)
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
