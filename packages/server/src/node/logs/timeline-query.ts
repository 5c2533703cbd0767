/** The query that all sources of the timeline answer, and the order of their entries. */
import type { ParamsOf } from '@ryokan/api/method.ts';
import type { clusterTimeline, TimelineEntry } from '@ryokan/api/methods/node/timeline.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { claimedSince } from '../../guests/core/claims/history.ts';
import type { Reader } from './shown-config.ts';

export type TimelineQuery = ParamsOf<typeof clusterTimeline> & { readonly limit: number };

const timeDigits = 15;

/** `key` tells entries of the same millisecond apart, on all nodes. */
export const entryId = (timeMs: number, key: string): string =>
  `${String(timeMs).padStart(timeDigits, '0')}-${key}`;

export const newestFirst = (a: Pick<TimelineEntry, 'id'>, b: Pick<TimelineEntry, 'id'>): number =>
  a.id < b.id ? 1 : a.id > b.id ? -1 : 0;

/** Returns the times in ms, both inclusive, between which the entries of the page lie. */
export function timeRange({ since = 0, until = Infinity, before }: TimelineQuery) {
  const max = 10 ** timeDigits;
  const beforeMs = before === undefined ? max : Number(before.slice(0, timeDigits));
  return { fromMs: Math.min(since * 1000, max), toMs: Math.min(until * 1000 + 999, beforeMs) };
}

export const isOnPage = ({ before }: TimelineQuery, id: string): boolean =>
  before === undefined || id < before;

export type GuestVisibility = (vmid: number, timeMs: number) => Promise<boolean>;

/**
 * Returns whether the reader may see what happened to a guest at a given time. A VMID can be reused, and its
 * permissions do not extend to the guests that had it before.
 */
export function guestVisibility(store: ConfigStore, reader: Reader): GuestVisibility {
  const seesAllGuests = reader.canEverywhere(['VM.Audit']);
  const claims = new Map<number, number>();
  return async (vmid, timeMs) => {
    if (seesAllGuests) return true;
    if (!reader.can(`/vms/${vmid}`, ['VM.Audit'])) return false;
    const sinceMs = claims.get(vmid) ?? (await claimedSince(store, vmid)) ?? Infinity;
    claims.set(vmid, sinceMs);
    return timeMs >= sinceMs;
  };
}
