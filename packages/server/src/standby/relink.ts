/** Pairs a second site with a main site that was reinstalled, and points the standby jobs at its new storage. */
import type { BackupServices } from '../backup/core/services.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import { withValues } from '../config-store/documents/section-document.ts';
import { isInDryRun } from '../config-store/dry-run.ts';
import { type PairRequest, pairSite, requestTimeoutMs, storagesOfSite } from '../sites/links.ts';
import { decodePairingCode } from '../sites/pairing-code.ts';
import { statusOfSite } from '../sites/reconnect.ts';
import { removeDefinition } from '../storage/core/config/definitions.ts';
import { changeJob } from '../tasks/jobs/jobs.ts';
import { standbyJobsOf, standbySection } from './job.ts';

const maxAddresses = 8;

/** Returns the storages that read the site. The standbys and their recovery points stay as they are. */
export async function followReinstalledSite(
  { store, paths, settings }: BackupServices,
  request: PairRequest,
  author: string,
): Promise<string[]> {
  const { site, code } = request;
  const context = { store, paths, node: settings.node, author };
  // Behind NAT, the site does not know the address at which it has been reached so far.
  const known = catalog.siteLink.read(store, site)?.addresses ?? [];
  const candidates = [...new Set([...decodePairingCode(code).addresses, ...known])].slice(0, maxAddresses);
  await pairSite(context, { site, code, addresses: request.addresses ?? candidates, replaces: true });
  if (isInDryRun()) return [];
  const { storages: offered } = await statusOfSite(store, site, AbortSignal.timeout(requestTimeoutMs));
  const all = storagesOfSite(context, site);
  const current = all.filter(({ properties }) =>
    offered.some(({ storage }) => storage === properties.datastore),
  );
  const successor = current[0]?.storage;
  if (successor === undefined) return [];
  for (const { storage } of all.filter((config) => !current.includes(config))) {
    for (const { id } of standbyJobsOf(store).filter(({ source }) => source === storage))
      await changeJob(store, standbySection, id, (job) => withValues(job, { source: [successor] }), author);
    await removeDefinition(context, storage);
  }
  return current.map(({ storage }) => storage);
}
