/**
 * Refetches the reports behind status badges. The server computes them on request and sends no events for them, so
 * they are refetched after any event that may have changed them, and once a minute.
 */
import { queryClient } from './query.ts';
import type { Resource, ResourceChange } from './rows.ts';

/** Method IDs. Importing the methods would add their schemas to the initial load. */
const statusMethodIds: ReadonlySet<string> = new Set([
  'backup.jobs',
  'cluster.backup-info.guests',
  'cluster.backup-info.not-backed-up',
  'cluster.health.report',
  'ha.status',
  'replication.jobs',
]);
/** Collects a burst of events, and is the minimum pause between two refreshes. */
const delayMs = 2_000;
const periodMs = 60_000;

/** Returns whether the changes concern more than usage figures. */
export function changesStatus(
  rows: readonly Resource[],
  changes: ReadonlyMap<string, ResourceChange>,
): boolean {
  const fields = ['status', 'node', 'hastate', 'ha-frozen', 'error', 'warning'] as const;
  let unchanged = 0;
  for (const row of rows) {
    const change = changes.get(row.id);
    if (change && !('removed' in change) && fields.every((field) => change[field] === row[field]))
      unchanged++;
  }
  return unchanged < changes.size;
}

let isRequested = false;
let isRunning = false;

/** Requests a refresh. A request during a refresh causes another one, because the responses may predate it. */
export function refreshStatus(): void {
  isRequested = true;
  if (!isRunning) void refreshWhileRequested();
}

async function refreshWhileRequested(): Promise<void> {
  isRunning = true;
  while (isRequested) {
    await new Promise((resolve) => setTimeout(resolve, delayMs));
    isRequested = false;
    await queryClient.invalidateQueries({
      predicate: ({ queryKey }) => statusMethodIds.has(String(queryKey[0])),
      refetchType: globalThis.document?.hidden ? 'none' : 'active',
    });
  }
  isRunning = false;
}

/** Refreshes periodically and when the tab becomes visible. Returns a function that stops it. */
export function keepStatusFresh(): () => void {
  const timer = setInterval(refreshStatus, periodMs);
  document.addEventListener('visibilitychange', refreshStatus);
  return () => {
    clearInterval(timer);
    document.removeEventListener('visibilitychange', refreshStatus);
  };
}
