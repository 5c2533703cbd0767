/**
 * Loads the last hour of guest metrics for sparklines. Table cells subscribe as they scroll into view. Their
 * requests are batched and repeated every minute while the page is visible.
 */
import type { ResultOf } from '@ryokan/api/method.ts';
import { clusterTrends } from '@ryokan/api/methods/node/metrics.ts';
import { useCallback, useSyncExternalStore } from 'react';
import { api } from './session.ts';

export type Trend = ResultOf<typeof clusterTrends>[number];

const gatherMs = 60;
const refreshMs = 60_000;

const trends = new Map<number, Trend>();
/** Redraw callbacks of the visible cells, by VMID. */
const shown = new Map<number, Set<() => void>>();
const asked = new Set<number>();
let gathering: ReturnType<typeof setTimeout> | undefined;
let refreshing: ReturnType<typeof setInterval> | undefined;

function ask(vmid: number): void {
  asked.add(vmid);
  if (gathering === undefined) gathering = setTimeout(() => void load(), gatherMs);
}

async function load(): Promise<void> {
  gathering = undefined;
  const vmids = [...asked].filter((vmid) => shown.has(vmid));
  asked.clear();
  if (vmids.length === 0) return;
  // If the request fails, the cells show their numbers without a chart.
  const found = await api.call(clusterTrends, { vmids: vmids.join(',') }).catch(() => []);
  for (const trend of found) {
    trends.set(trend.vmid, trend);
    for (const redraw of shown.get(trend.vmid) ?? []) redraw();
  }
}

function refresh(): void {
  if (document.visibilityState === 'visible') for (const vmid of shown.keys()) ask(vmid);
}

function show(vmid: number, redraw: () => void): () => void {
  const cells = shown.get(vmid) ?? new Set();
  shown.set(vmid, cells.add(redraw));
  refreshing ??= setInterval(refresh, refreshMs);
  if (!trends.has(vmid)) ask(vmid);
  return () => {
    cells.delete(redraw);
    if (cells.size === 0) shown.delete(vmid);
    if (shown.size > 0) return;
    clearInterval(refreshing);
    refreshing = undefined;
    // Clear the cache so that the user sees fresh data on returning.
    trends.clear();
  };
}

export function useTrend(vmid: number): Trend | undefined {
  const subscribe = useCallback((redraw: () => void) => show(vmid, redraw), [vmid]);
  return useSyncExternalStore(subscribe, () => trends.get(vmid));
}
