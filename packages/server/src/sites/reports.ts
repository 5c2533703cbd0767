/** The report in which a second site tells the main site which guests it keeps ready and which it has taken over. */
import type { ParamsOf } from '@ryokan/api/method.ts';
import type { partnerReport } from '@ryokan/api/methods/sites/partner.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { hasStandbyMark, lockOriginal, updateOriginalMark } from '../guests/core/config/standby-mark.ts';
import {
  nowSeconds,
  type Report,
  reportOf,
  requirePartner,
  sha256Hex,
  updateReport,
  vmidsByUid,
  vmidsOf,
} from './documents.ts';
import type { SiteServices } from './services.ts';
import { type BackupSearch, sharedGuests } from './shared-guests.ts';

export type ReportParams = ParamsOf<typeof partnerReport>;

/** An unchanged report is repeated this often, so that all nodes of the main site know that the second one is alive. */
export const reportRefreshSeconds = 30 * 60;

const uidIn = (entry: string): string => entry.split(':')[0] ?? '';

export const hashOfReport = ({ standby, active }: ReportParams): string => sha256Hex(`${standby} ${active}`);

/** Builds the report of this site. A guest is active from the start of its failover until it is released for a failback. */
export function currentReport(services: SiteServices, site: string): ReportParams {
  const guests = services.followedGuests?.(site) ?? [];
  const byUid = guests.some(({ state }) => state === 'active') ? vmidsByUid(services.store) : undefined;
  const isLocked = (uid: string) => hasStandbyMark(services.store, byUid?.get(uid) ?? 0);
  // A uid comes from a backup of the other site, and a malformed one would make that site reject the whole report.
  const valid = guests.filter(({ uid }) => /^[\w-]{1,64}$/.test(uid));
  const active = valid.filter(
    ({ uid, state }) => state === 'failing-over' || (state === 'active' && !isLocked(uid)),
  );
  const activeUids = new Set(active.map(({ uid }) => uid));
  const listOf = (entries: readonly string[]) => [...new Set(entries)].sort().join(',');
  return {
    standby: listOf(valid.map(({ uid }) => uid).filter((uid) => !activeUids.has(uid))),
    active: listOf(active.map(({ uid, takeover = 0 }) => `${uid}:${takeover}`)),
  };
}

export function needsReport(store: ConfigStore, site: string, currentHash: string | undefined): boolean {
  const { hash, time = 0, boots } = reportOf(store, site);
  const isOld = Math.abs(nowSeconds() - time) > reportRefreshSeconds;
  return hash !== currentHash || isOld || Object.values(boots).some(({ isAnswered }) => !isAnswered);
}

/**
 * Stores a report, without the guests that were not shared with the site. Each failover locks its guest once, so that the guest stays unlocked after a failback or
 * `ryokan standby unlock`. The locks are written first, because storing the report ends the hold on starts.
 */
export async function receiveReport(
  store: ConfigStore,
  site: string,
  params: ReportParams,
  author: string,
  search: BackupSearch,
): Promise<void> {
  const [kept, reported] = [splitList(params.standby), splitList(params.active)];
  const shared = await sharedGuests(store, site, [...kept, ...reported.map(uidIn)], search);
  const known = new Set(reportOf(store, site).takeovers);
  const takeovers = reported.filter((entry) => known.has(entry) || shared.has(uidIn(entry)));
  const takenOver = takeovers.filter((entry) => !known.has(entry)).map(uidIn);
  const active = takeovers.map(uidIn).filter((uid) => shared.has(uid));
  const byUid = active.length > 0 ? vmidsByUid(store) : new Map<string, number>();
  for (const vmid of vmidsOf(byUid, takenOver)) await lockOriginal(store, vmid, site, author);
  // In a failback, the guests here have the only current data. An outdated report of the lost site must not stop them.
  if (!requirePartner(store, site).failback)
    for (const vmid of vmidsOf(byUid, active))
      await updateOriginalMark(store, vmid, author, ({ mustPause, isReleasing }) =>
        mustPause || isReleasing ? undefined : { mustPause: true },
      );
  const standby = kept.filter((uid) => shared.has(uid));
  const received = {
    standby,
    active,
    takeovers,
    shared: [...shared],
    hash: hashOfReport(params),
    time: nowSeconds(),
  };
  await updateReport(store, site, (report) => ({ ...withBootsAnswered(report), ...received }), author);
}

export const withBootsAnswered = (report: Report): Report => ({
  ...report,
  boots: Object.fromEntries(
    Object.entries(report.boots).map(([node, boot]) => [node, { ...boot, isAnswered: true }]),
  ),
});
