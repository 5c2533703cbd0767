/** Connects the timeline of a guest that has returned from the trash under another VMID with that of its former VMID. */
import type { ResultOf } from '@ryokan/api/method.ts';
import type { clusterTimeline, TimelineEntry } from '@ryokan/api/methods/node/timeline.ts';
import type { Caller } from '../access/caller.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import type { ConfigStore, HistoryIndex } from '../config-store/store.ts';
import { claimPath, parseGuestPath } from '../guests/core/guest-store.ts';
import { currentIdentity, vmidWithUid } from '../guests/core/identity.ts';
import { newestFirst, type TimelineQuery } from '../node/logs/timeline-query.ts';
import { guestRevisions, type RecordedAction, recordedActions, revisionsWith } from './actions.ts';

type Page = ResultOf<typeof clusterTimeline>;

/** The time in which a guest had `vmid`, until it went to the trash. */
interface Period {
  readonly vmid: number;
  readonly presentVmid: number;
  readonly fromMs: number;
  readonly toMs: number;
  /** The tasks that have written the guest's config. */
  readonly upids: ReadonlySet<string | undefined>;
}

/** Returns the times between which the claim that existed at `timeMs` was held. */
function claimAround(index: HistoryIndex, vmid: number, timeMs: number) {
  const path = claimPath(vmid);
  const versions = index.times(path).toSorted(([a], [b]) => a - b);
  const isRelease = ([revision]: readonly [number, number]) => index.upTo(path, revision)[0]?.text === null;
  const end = versions.findIndex((version) => version[1] >= timeMs && isRelease(version));
  if (end < 1) return undefined;
  const start = versions.slice(0, end).findLastIndex(isRelease) + 1;
  const timeOf = (position: number) => versions[position]?.[1] ?? 0;
  // Rounded down like the start of the task that has created the guest, as far as the VMID was free.
  const fromMs = Math.max(Math.floor(timeOf(start) / 1000) * 1000, timeOf(start - 1) + 1);
  return { fromMs, toMs: timeOf(end) };
}

/** Returns the removed guest that an action has brought back. */
function restoredEntry(index: HistoryIndex, { operations, writes }: RecordedAction) {
  const write =
    operations.has('trash.restore') && writes.findLast(({ path }) => catalog.trashEntry.match(path));
  const text = write && index.upTo(write.path, write.revision)[0]?.text;
  const entry = text ? catalog.trashEntry.inspect(text).value : undefined;
  return entry?.kind === 'guest' ? entry : undefined;
}

/** Omits the guests that the caller may not see now. */
function formerPeriods(store: ConfigStore, caller: Caller): Period[] {
  const index = store.historyIndex;
  if (!index) return [];
  const periods = new Map<string, Period>();
  for (const action of recordedActions(store, revisionsWith(store, 'trash.restore'))) {
    const { guest, timeMs = 0 } = restoredEntry(index, action) ?? {};
    if (guest?.uid === undefined || currentIdentity(store, guest.vmid)?.uid === guest.uid) continue;
    const { vmid } = guest;
    const presentVmid = vmidWithUid(store, guest.uid);
    const claim = claimAround(index, vmid, timeMs);
    if (presentVmid === undefined || !claim || !caller.can(`/vms/${presentVmid}`, ['VM.Audit'])) continue;
    const hasWritten = ({ writes }: RecordedAction) =>
      writes.some(
        ({ path, time }) => time >= claim.fromMs && time <= claim.toMs && parseGuestPath(path)?.vmid === vmid,
      );
    const actions = recordedActions(store, guestRevisions(store, [vmid]));
    const upids = new Set(actions.filter(hasWritten).map(({ upid }) => upid));
    periods.set(`${vmid} ${claim.toMs}`, { vmid, presentVmid, ...claim, upids });
  }
  return [...periods.values()];
}

/** The start of a task is rounded down to seconds, and another guest may have had the VMID within that second. */
const isIn = ({ vmid, fromMs, toMs, upids }: Period, entry: TimelineEntry): boolean =>
  entry.vmid === vmid &&
  ((entry.task && upids.has(entry.task.upid)) ||
    (entry.time >= fromMs && entry.time + (entry.task ? 999 : 0) <= toMs));

/** Adds `present-vmid` to the older entries of such guests. The timeline of the present VMID includes those entries. */
export async function readAcrossVmids(
  store: ConfigStore,
  caller: Caller,
  query: TimelineQuery,
  read: (query: TimelineQuery) => Promise<Page>,
): Promise<Page> {
  const periods = formerPeriods(store, caller);
  const { since = 0, until = Infinity } = query;
  const readPeriod = async (period: Period) => {
    // A task that has claimed the VMID itself started a little earlier.
    const from = Math.max(since, Math.floor(period.fromMs / 1000) - 60);
    const to = Math.min(until, Math.floor(period.toMs / 1000));
    const page = await read({ ...query, vmid: period.vmid, since: from, until: to });
    return { ...page, entries: page.entries.filter((entry) => isIn(period, entry)) };
  };
  const own = periods.filter(({ presentVmid }) => presentVmid === query.vmid);
  const pages = await Promise.all([read(query), ...own.map(readPeriod)]);
  // Beyond the end of a part that has more entries, the result would have gaps.
  const end = pages
    .flatMap(({ next }) => next ?? [])
    .sort()
    .at(-1);
  const all = new Map(pages.flatMap((page) => page.entries).map((entry) => [entry.id, entry]));
  const entries = [...all.values()]
    .filter(({ id }) => id >= (end ?? ''))
    .sort(newestFirst)
    .slice(0, query.limit);
  const next = entries[query.limit - 1]?.id ?? end;
  return {
    entries: entries.map((entry) => {
      const period = periods.find((other) => isIn(other, entry));
      return period ? { ...entry, 'present-vmid': period.presentVmid } : entry;
    }),
    ...(next === undefined ? {} : { next }),
    missing: [...new Set(pages.flatMap(({ missing }) => missing))].sort(),
  };
}
