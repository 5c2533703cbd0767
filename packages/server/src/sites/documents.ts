/** Reads the documents about other sites. README.md explains the difference between a link and a partner. */
import { createHash } from 'node:crypto';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import type { DocumentKind } from '../config-store/catalog/define.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { usedVmids } from '../guests/core/guest-store.ts';
import { currentIdentity } from '../guests/core/identity.ts';
import type { SiteLink } from '../storage/datastore/site/client.ts';

export type Partner = NonNullable<ReturnType<typeof catalog.sitePartner.read>>;
export type Report = NonNullable<ReturnType<typeof catalog.siteReport.read>>;

const namesOf = (kind: Pick<DocumentKind, 'list' | 'match'>, store: ConfigStore): string[] =>
  kind.list(store).flatMap(({ path }) => kind.match(path)?.word ?? []);

export const linkNames = (store: ConfigStore): string[] => namesOf(catalog.siteLink, store);
export const partnerNames = (store: ConfigStore): string[] => namesOf(catalog.sitePartner, store);

export const unknownSite = (site: string): RyokanError =>
  new RyokanError(
    'not-found',
    msg`[site.missing] there is no site '${site}'. 'ryokan site list' shows the sites`,
  );

export function requireLink(store: ConfigStore, site: string): SiteLink {
  const link = catalog.siteLink.read(store, site);
  if (link) return link;
  throw new RyokanError(
    'not-found',
    msg`[site.notPaired] this site is not paired with a main site '${site}'. Pair it with 'ryokan site pair'`,
  );
}

export function requirePartner(store: ConfigStore, site: string): Partner {
  const partner = catalog.sitePartner.read(store, site);
  if (partner) return partner;
  throw new RyokanError(
    'not-found',
    msg`[site.notInvited] there is no second site '${site}'. Invite it with 'ryokan site invite'`,
  );
}

const emptyReport: Report = { standby: [], active: [], released: [], boots: {} };

export const reportOf = (store: ConfigStore, site: string): Report =>
  catalog.siteReport.read(store, site) ?? emptyReport;

/** Does nothing if the partner has been removed in the meantime. */
export async function updateReport(
  store: ConfigStore,
  site: string,
  edit: (report: Report) => Report,
  author: string,
): Promise<void> {
  const isKnown = () => store.get(catalog.sitePartner.path(site)) !== undefined;
  await catalog.siteReport.update(
    store,
    [site],
    (report) => (isKnown() ? edit(report ?? emptyReport) : null),
    {
      author,
    },
  );
}

export const sha256Hex = (text: string): string => createHash('sha256').update(text).digest('hex');

export const nowSeconds = (): number => Math.floor(Date.now() / 1000);

/** Maps the uid of each guest of the cluster to its VMID. */
export const vmidsByUid = (store: ConfigStore): Map<string, number> =>
  new Map(
    [...usedVmids(store)].flatMap((vmid) => {
      const uid = currentIdentity(store, vmid)?.uid;
      return uid === undefined ? [] : [[uid, vmid]];
    }),
  );

/** Returns the VMIDs of those guests that exist here, in ascending order. */
export const vmidsOf = (byUid: ReadonlyMap<string, number>, uids: readonly string[]): number[] =>
  [...new Set(uids)].flatMap((uid) => byUid.get(uid) ?? []).sort((a, b) => a - b);
