/** One poll of another site: fetches its summary, sends the report and keeps the link current. */
import {
  maxBackupKeys,
  type PartnerStatus,
  partnerKeys,
  partnerReport,
  partnerStatus,
} from '@ryokan/api/methods/sites/partner.ts';
import type { SiteSummary } from '@ryokan/api/methods/sites/values.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { retainKey } from '../storage/core/driver-host.ts';
import { parseKeyFile } from '../storage/datastore/data-key.ts';
import { SiteClient, type SiteLink } from '../storage/datastore/site/client.ts';
import { requireLink } from './documents.ts';
import { pollPve } from './pve.ts';
import { currentReport, hashOfReport } from './reports.ts';
import type { SiteServices } from './services.ts';

const author = 'site poll';

export const clientOf = (store: ConfigStore, site: string): SiteClient =>
  new SiteClient(site, () => requireLink(store, site));

/** Without quorum, the store may be outdated and cannot be written, so only the summary is fetched. */
export async function pollSite(
  services: SiteServices,
  client: SiteClient,
  { hasQuorum, signal }: { readonly hasQuorum: boolean; readonly signal: AbortSignal },
): Promise<SiteSummary> {
  const { store } = services;
  const { site } = client;
  if (requireLink(store, site).type === 'pve') {
    const { summary, nodeAddresses } = await pollPve(client, signal);
    if (hasQuorum) await updateLink(store, site, { nodeAddresses });
    return summary;
  }
  if (!hasQuorum) return (await client.call(partnerStatus, {}, signal)).summary;
  const status = await client.call(
    partnerStatus,
    { 'report-hash': hashOfReport(currentReport(services, site)) },
    signal,
  );
  // The report is built again, because it must be newer than the boot that asks for it.
  if (status['needs-report']) await client.call(partnerReport, currentReport(services, site), signal);
  await learnFrom(store, client, status, signal);
  return status.summary;
}

/** Stores the addresses and certificates of the site's nodes, and any backup key that is new. */
export async function learnFrom(
  store: ConfigStore,
  client: SiteClient,
  { authority, endpoints, storages }: PartnerStatus,
  signal: AbortSignal,
): Promise<void> {
  const link = requireLink(store, client.site);
  const leaves = endpoints.map(({ fingerprint }) => fingerprint.toUpperCase());
  const pins = [...new Set([authority.toUpperCase(), ...leaves])].sort();
  // Each node has its own authority. A change of the responding node alone is no reason to write.
  const isCurrent = leaves.every((pin) => link.pins.includes(pin)) && link.pins.length === pins.length;
  const nodeAddresses = endpoints.map(({ address }) => address).sort();
  await updateLink(store, client.site, isCurrent ? { nodeAddresses } : { nodeAddresses, pins });
  const lacksKey = storages.some(({ key }) => key !== undefined && !link.keys.includes(key));
  if (lacksKey && link.keys.length < maxBackupKeys) await fetchKeys(store, client, signal);
}

/** Only adds keys, each under its own fingerprint, so that the site cannot replace a key here. */
export async function fetchKeys(store: ConfigStore, client: SiteClient, signal: AbortSignal): Promise<void> {
  const keys = new Set(requireLink(store, client.site).keys);
  for (const file of await client.call(partnerKeys, {}, signal)) {
    if (keys.size >= maxBackupKeys) break;
    const key = parseKeyFile(file);
    await retainKey(store, key, author);
    keys.add(key.fingerprint);
  }
  await updateLink(store, client.site, { keys: [...keys] });
}

async function updateLink(store: ConfigStore, site: string, changes: Partial<SiteLink>): Promise<void> {
  const link = requireLink(store, site);
  if (JSON.stringify({ ...link, ...changes }) === JSON.stringify(link)) return;
  await catalog.siteLink.update(store, [site], (stored) => (stored ? { ...stored, ...changes } : null), {
    author,
  });
}
