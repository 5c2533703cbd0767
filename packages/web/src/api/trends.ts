/**
 * Loads the last hour of guest metrics for sparklines. Table cells subscribe as they scroll into view. Their
 * requests are batched and repeated every minute while the page is visible.
 */
import type { ResultOf } from '@ryokan/api/method.ts';
import { clusterTrends } from '@ryokan/api/methods/node/metrics.ts';
import { useCallback, useSyncExternalStore } from 'react';
import { api } from './session.ts';

export type Trend = ResultOf<typeof clusterTrends>[number];

const batchDelayMs = 60;
const refreshMs = 60_000;

const trends = new Map<number, Trend>();
/** Redraw callbacks of the visible cells, by VMID. */
const subscribers = new Map<number, Set<() => void>>();
const queuedVmids = new Set<number>();
let batchTimer: ReturnType<typeof setTimeout> | undefined;
let refreshTimer: ReturnType<typeof setInterval> | undefined;

function enqueue(vmid: number): void {
  queuedVmids.add(vmid);
  if (batchTimer === undefined) batchTimer = setTimeout(() => void load(), batchDelayMs);
}

async function load(): Promise<void> {
  batchTimer = undefined;
  const vmids = [...queuedVmids].filter((vmid) => subscribers.has(vmid));
  queuedVmids.clear();
  if (vmids.length === 0) return;
  // If the request fails, the cells show their numbers without a chart.
  const found = await api.call(clusterTrends, { vmids: vmids.join(',') }).catch(() => []);
  for (const trend of found) {
    trends.set(trend.vmid, trend);
    for (const redraw of subscribers.get(trend.vmid) ?? []) redraw();
  }
}

function refresh(): void {
  if (document.visibilityState === 'visible') for (const vmid of subscribers.keys()) enqueue(vmid);
}

function addSubscriber(vmid: number, redraw: () => void): () => void {
  const cells = subscribers.get(vmid) ?? new Set();
  subscribers.set(vmid, cells.add(redraw));
  refreshTimer ??= setInterval(refresh, refreshMs);
  if (!trends.has(vmid)) enqueue(vmid);
  return () => {
    cells.delete(redraw);
    if (cells.size === 0) subscribers.delete(vmid);
    if (subscribers.size > 0) return;
    clearInterval(refreshTimer);
    refreshTimer = undefined;
    // Clear the cache so that the user sees fresh data on returning.
    trends.clear();
  };
}

export function useTrend(vmid: number): Trend | undefined {
  const subscribe = useCallback((redraw: () => void) => addSubscriber(vmid, redraw), [vmid]);
  return useSyncExternalStore(subscribe, () => trends.get(vmid));
}
