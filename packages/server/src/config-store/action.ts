/**
 * An action is everything that one API request writes, in any number of transactions and also in its task. The
 * history records the action of each version, so that a request can be undone as a whole.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { randomId } from '../util/random-id.ts';
import type { ConfigStore } from './store.ts';

export interface Action {
  readonly id: string;
  /** ID of the API method. */
  readonly operation: string;
  /** Set on a removal: the last parameter in its path, such as the name of a snapshot. */
  readonly target?: string;
  /** Set on the writes of the request's task. */
  readonly upid?: string;
  /** Set if the action is an undo: the ID of the action that it reverts. */
  readonly reverts?: string;
  /** Set on the writes of an undo that further requests must follow. */
  readonly isPartial?: true;
}

/** Names the action that a call on the daemon's socket is a step of. The value is percent-encoded JSON. */
export const actionHeader = 'ryokan-action';

interface Scope {
  readonly user: string;
  /** Cleared at the end, because timers and watches that the request has started keep its scope. */
  action: Action | undefined;
  hasWritten: boolean;
}

const scopes = new AsyncLocalStorage<Scope>();

/** Short enough to type. */
export const newActionId = (): string => randomId().slice(0, 10);

export function newAction(
  method: { readonly id: string; readonly verb: string; readonly path: string },
  params: Readonly<Record<string, unknown>>,
): Action {
  const key = method.verb === 'DELETE' ? /\{([^}]+)\}[^{]*$/.exec(method.path)?.[1] : undefined;
  // `node` usually says only where the request runs.
  const isTarget = key !== undefined && (key !== 'node' || !method.path.startsWith('/nodes/'));
  return { id: newActionId(), operation: method.id, ...(isTarget ? { target: String(params[key]) } : {}) };
}

/** Returns undefined if the history has something else than an action. */
export function parseAction(text: string | undefined): Action | undefined {
  try {
    const action = JSON.parse(text ?? 'null') as Action | null;
    return typeof action?.id === 'string' && typeof action.operation === 'string' ? action : undefined;
  } catch {
    return undefined;
  }
}

/** Returns the action of the request or task that the caller runs for. */
export const currentAction = (): Action | undefined => scopes.getStore()?.action;

export const hasActionWritten = (): boolean => scopes.getStore()?.hasWritten === true;

/** Attributes the commits that `work` makes with `user` as their author to `action`. */
export async function withAction<T>(
  user: string,
  action: Action | undefined,
  work: () => Promise<T>,
): Promise<T> {
  const scope: Scope = { user, action, hasWritten: false };
  try {
    return await scopes.run(scope, work);
  } finally {
    scope.action = undefined;
  }
}

/** Wraps a store so that its commits record the current action. */
export function withActionRecording(store: ConfigStore): ConfigStore {
  return {
    get: (path) => store.get(path),
    list: (prefix) => store.list(prefix),
    commit(conditions, writes, options = {}) {
      const scope = scopes.getStore();
      if (!scope?.action || scope.user !== options.author) return store.commit(conditions, writes, options);
      scope.hasWritten ||= writes.some(({ path, text }) => text !== (store.get(path)?.text ?? null));
      return store.commit(conditions, writes, { ...options, action: JSON.stringify(scope.action) });
    },
    watch: (prefix, onChange) => store.watch(prefix, onChange),
    history: (path, limit) => store.history(path, limit),
    historyIndex: store.historyIndex,
    forgetDeleted: async (beforeMs) => store.forgetDeleted?.(beforeMs),
    close: () => store.close(),
  };
}
