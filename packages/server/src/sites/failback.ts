/**
 * The access that a former main site gets for a failback. It covers only the guests that have failed over from that
 * site, and ends for each of them when it has failed back.
 */
import { ParameterError } from '@ryokan/api/errors.ts';
import type { PartnerStatus } from '@ryokan/api/methods/sites/partner.ts';
import { msg } from '@ryokan/api/text.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { currentIdentity } from '../guests/core/identity.ts';
import { reportOf, requirePartner, sha256Hex, vmidsByUid } from './documents.ts';
import { changeGrant } from './partners.ts';
import { releasedGuests } from './release.ts';
import type { SiteServices } from './services.ts';

/** Returns the uids of the guests that have failed over from the site. Throws if a failback cannot be granted. */
export function guestsForFailback(services: SiteServices, site: string): string[] {
  // An interrupted failback has locked its guests, which then no longer count as active.
  const returning = catalog.sitePartner.read(services.store, site)?.failback ?? [];
  const uids = (services.followedGuests?.(site) ?? [])
    .filter(({ uid, state }) => state === 'active' || returning.includes(uid))
    .map(({ uid }) => uid);
  if (uids.length === 0)
    throw new ParameterError({
      failback: msg`[site.nothingToFailBack] no guest has failed over from a site '${site}'. Use the name under which this site is paired with it`,
    });
  if (reportOf(services.store, site).standby.some((uid) => !uids.includes(uid)))
    throw new ParameterError({
      failback: msg`[site.followsOthers] site '${site}' keeps standbys of other guests, which would lose their updates. Use its present access for the failback`,
    });
  return [...new Set(uids)];
}

/** Returns the storage that a failback shares by default: that of the recovery points, which every second site has. */
export function storageForFailback(services: SiteServices, site: string): string | undefined {
  const granted = catalog.sitePartner.read(services.store, site);
  if (granted?.failback) return granted.storages[0];
  return services.followedGuests?.(site).find(({ state, points }) => state === 'active' && points)?.points;
}

/** Describes the failback to the site that has been granted one. `isPolled` is true if this site's polls reach it. */
export function describeFailback(
  services: SiteServices,
  site: string,
  isPolled: () => boolean,
): PartnerStatus['failback'] {
  const { store } = services;
  const { failback } = requirePartner(store, site);
  if (!failback) return undefined;
  const former = new Map(services.followedGuests?.(site).map(({ uid, sourceVmid }) => [uid, sourceVmid]));
  const secret = catalog.siteLink.read(store, site)?.token.split(':')[1];
  return {
    guests: failback.map((uid) => {
      const vmid = former.get(uid);
      return { uid, ...(vmid !== undefined && { vmid }) };
    }),
    ...(secret !== undefined && { 'token-hash': sha256Hex(secret) }),
    polls: secret !== undefined && isPolled() ? 1 : 0,
  };
}

/** Returns whether the access of the site covers the guest with this VMID. */
export function coversGuest(store: ConfigStore, site: string, vmid: number): boolean {
  return requirePartner(store, site).failback?.includes(currentIdentity(store, vmid)?.uid ?? '') ?? true;
}

/**
 * Ends the access to the guests that the last report names as failed back, and to those that no longer exist. A guest that
 * still runs here stays covered, because the finding that it runs twice needs the report.
 */
export async function narrowFailback(
  store: ConfigStore,
  site: string,
  isRunning: (vmid: number) => boolean,
  author: string,
): Promise<void> {
  const { failback } = requirePartner(store, site);
  if (!failback) return;
  const [{ active }, byUid] = [reportOf(store, site), vmidsByUid(store)];
  // The run state is cached, and may not show the shutdown of a released guest yet.
  const released = releasedGuests(store, site).map(({ uid }) => uid);
  const left = failback.filter((uid) => {
    const vmid = byUid.get(uid);
    return vmid !== undefined && (!active.includes(uid) || (!released.includes(uid) && isRunning(vmid)));
  });
  if (left.length === failback.length) return;
  await changeGrant(store, site, left.length > 0 ? { failback: left } : { storages: [] }, author);
}
