/**
 * Keeps the query cache current without polling. Server events patch the cached resource and task lists and
 * invalidate other affected queries. Events are applied in batches because they arrive in bursts, for example
 * when a node starts 100 guests.
 */
import { clusterResources, clusterTasks } from '@ryokan/api/methods/cluster/cluster.ts';
import { nodeWarnings } from '@ryokan/api/methods/node/nodes.ts';
import { useSyncExternalStore } from 'react';
import { type EventType, joinEventStream } from './event-stream.ts';
import { callKey, invalidate, queryClient } from './query.ts';
import { outcome, type Resource, type ResourceChange, type Task } from './rows.ts';
import { api, session } from './session.ts';
import { changesStatus, keepStatusFresh, refreshStatus } from './status-refresh.ts';

export const resourcesKey = callKey(clusterResources, {});
export const tasksKey = callKey(clusterTasks, {});
/** Maximum number of tasks cached for the task drawer. The task pages fetch more on their own. */
const maxCachedTasks = 200;
const flushMs = 120;
/** Each node reports the usage of its guests at its own time, and each update renders everything that lists guests. */
const usageFlushMs = 1500;

export type Connection = 'connecting' | 'live' | 'lost';

let connection: Connection = 'connecting';
const connectionListeners = new Set<() => void>();

function setConnection(next: Connection): void {
  if (next === connection) return;
  connection = next;
  for (const listener of connectionListeners) listener();
}

export function useConnection(): Connection {
  return useSyncExternalStore(
    (listener) => {
      connectionListeners.add(listener);
      return () => connectionListeners.delete(listener);
    },
    () => connection,
  );
}

/** Returns `rows` with the changes applied by ID. New rows are appended. */
export function patchResources(
  rows: readonly Resource[],
  changes: ReadonlyMap<string, ResourceChange>,
): Resource[] {
  const remaining = new Map(changes);
  const next: Resource[] = [];
  for (const row of rows) {
    const change = remaining.get(row.id);
    remaining.delete(row.id);
    if (!change) next.push(row);
    else if (!('removed' in change)) next.push(change);
  }
  for (const change of remaining.values()) if (!('removed' in change)) next.push(change);
  return next;
}

/** Merges the changed tasks into `rows` by UPID. Sorts running tasks first, then newest first. */
export function patchTasks(rows: readonly Task[], changes: ReadonlyMap<string, Task>): Task[] {
  const byUpid = new Map(rows.map((row) => [row.upid, row]));
  for (const [upid, task] of changes) byUpid.set(upid, task);
  const running = (task: Task) => Number(task.endtime === undefined);
  return [...byUpid.values()]
    .sort((a, b) => running(b) - running(a) || b.starttime - a.starttime || (a.upid < b.upid ? 1 : -1))
    .slice(0, maxCachedTasks);
}

const pendingResources = new Map<string, ResourceChange>();
const pendingTasks = new Map<string, Task>();
let flushTimer: ReturnType<typeof setTimeout> | undefined;
let resourcesFlushedAt = Number.NEGATIVE_INFINITY;
const endListeners = new Set<(task: Task) => void>();

/** Calls `listener` for every task that ends while the page is open. */
export function onTaskEnd(listener: (task: Task) => void): () => void {
  endListeners.add(listener);
  return () => endListeners.delete(listener);
}

const openListeners = new Set<() => void>();

/** Calls `listener` each time the event stream connects. Events from before that point have been missed. */
export function onStreamOpen(listener: () => void): () => void {
  openListeners.add(listener);
  return () => openListeners.delete(listener);
}

function schedule(): void {
  if (flushTimer === undefined) flushTimer = setTimeout(flush, flushMs);
}

function flush(): void {
  flushTimer = undefined;
  if (pendingResources.size > 0) flushResources();
  if (pendingTasks.size > 0) {
    const changes = new Map(pendingTasks);
    pendingTasks.clear();
    queryClient.setQueryData<Task[]>(tasksKey, (rows) => rows && patchTasks(rows, changes));
    for (const task of changes.values()) {
      if (outcome(task) !== 'running') for (const listener of endListeners) listener(task);
    }
    refreshBackupCoverage(changes.values());
    if ([...changes.values()].some((task) => outcome(task) !== 'running')) refreshStatus();
  }
}

function flushResources(): void {
  const cached = queryClient.getQueryData<Resource[]>(resourcesKey) ?? [];
  const isEarly = performance.now() < resourcesFlushedAt + usageFlushMs;
  if (isEarly && changesOnlyUsage(cached, pendingResources)) return schedule();
  resourcesFlushedAt = performance.now();
  const changes = new Map(pendingResources);
  pendingResources.clear();
  if (changesStatus(cached, changes)) refreshStatus();
  queryClient.setQueryData<Resource[]>(resourcesKey, (rows) => rows && patchResources(rows, changes));
}

const usageFields: ReadonlySet<string> = new Set(
  'cpu mem memhost disk avail netin netout diskread diskwrite uptime'.split(' '),
);

export function changesOnlyUsage(
  rows: readonly Resource[],
  changes: ReadonlyMap<string, ResourceChange>,
): boolean {
  let count = 0;
  for (const row of rows) {
    const change = changes.get(row.id);
    if (!change) continue;
    const [before, after]: Record<string, unknown>[] = [row, change];
    // `texts` only mirrors other fields.
    const isSame = (key: string) => before?.[key] === after?.[key] || usageFields.has(key) || key === 'texts';
    if (Object.keys(row).every(isSame) && Object.keys(change).every(isSame)) count++;
  }
  return count === changes.size;
}

/** Types of the tasks that create, remove or test backups. */
const backupTaskTypes = new Set([
  'vzdump',
  'vzcopy',
  'vzverify',
  'vzboottest',
  'prunebackups',
  'storageupkeep',
  'imgdel',
]);

/** Refetches the reports on which guests are backed up if one of the tasks may have changed them. */
export function refreshBackupCoverage(tasks: Iterable<Task>): void {
  if (![...tasks].some((task) => backupTaskTypes.has(task.type) && outcome(task) !== 'running')) return;
  const filter = {
    predicate: ({ queryKey }: { queryKey: readonly unknown[] }) =>
      String(queryKey[0]).startsWith('cluster.backup-info.'),
  };
  // Invalidating alone would not restart a first request that is still running.
  void queryClient.cancelQueries(filter).then(() => queryClient.invalidateQueries(filter));
}

/** Returns the guest that a config path such as `nodes/n/qemu-server/100.conf` belongs to. */
export function guestOfDocument(path: string): { node: string; vmid: number } | undefined {
  const match = /^nodes\/([^/]+)\/(?:qemu-server|lxc)\/(\d+)\.conf$/.exec(path);
  return match ? { node: match[1] as string, vmid: Number(match[2]) } : undefined;
}

/**
 * VMIDs of guests that this tab is removing. Their configs are about to be deleted, so their queries must not
 * be refetched.
 */
const guestsBeingRemoved = new Set<number>();

/**
 * Marks a guest as being removed, so that its config events stop triggering refetches. Returns a function
 * that clears the mark.
 */
export function markGuestBeingRemoved(vmid: number): () => void {
  guestsBeingRemoved.add(vmid);
  const unmark = () => guestsBeingRemoved.delete(vmid);
  // Expire the mark, because the VMID may be reused.
  setTimeout(unmark, 30_000);
  return unmark;
}

function configChanged(path: string): void {
  const guest = guestOfDocument(path);
  if (guest && guestsBeingRemoved.has(guest.vmid)) return;
  refreshStatus();
  void queryClient.invalidateQueries({
    predicate: ({ queryKey }) => {
      const [id, params] = queryKey as [string, { vmid?: number; node?: string } | undefined];
      if (guest) return params?.vmid === guest.vmid && !id.endsWith('rrddata');
      if (path === 'storage.cfg') return id.startsWith('storage');
      if (path === 'user.cfg' || path.startsWith('priv/')) return id.startsWith('access');
      if (path === 'datacenter.cfg') return id.startsWith('cluster.options');
      return false;
    },
  });
}

/** Subscribes to the event stream. Returns a function that unsubscribes. */
export function startLiveUpdates(): () => void {
  const username = session()?.username;
  if (username === undefined) return () => undefined;
  let lostTimer: ReturnType<typeof setTimeout> | undefined;
  const stopRefreshing = keepStatusFresh();
  const unsubscribe = joinEventStream(username, {
    onEvent: (type, data) => {
      if (type === 'hello') {
        clearTimeout(lostTimer);
        lostTimer = undefined;
        setConnection('live');
        // Events may have been missed while disconnected, so refetch all active queries.
        void queryClient.invalidateQueries();
        for (const listener of openListeners) listener();
      } else apply(type, data);
    },
    onLost: () => {
      // Do not report short interruptions, such as a daemon restart.
      lostTimer ??= setTimeout(() => setConnection('lost'), 3_000);
    },
    // Make an arbitrary API call to check the session. A 401 response ends it.
    onRefused: () => void api.call(clusterTasks, {}).catch(() => undefined),
  });
  return () => {
    unsubscribe();
    stopRefreshing();
    clearTimeout(lostTimer);
    setConnection('connecting');
  };
}

/** Applies a server event. The payload formats are defined by `cluster.events`. */
function apply(type: Exclude<EventType, 'hello'>, data: unknown): void {
  switch (type) {
    case 'resource':
      pendingResources.set((data as ResourceChange).id, data as ResourceChange);
      return schedule();
    case 'task':
      pendingTasks.set((data as Task).upid, data as Task);
      return schedule();
    case 'config':
      return configChanged((data as { path: string }).path);
    case 'warning':
      void invalidate(nodeWarnings);
      refreshStatus();
  }
}
