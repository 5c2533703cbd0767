/** Adds, changes and removes the sites that this one polls. */
import { ParameterError, RyokanError, textOf } from '@ryokan/api/errors.ts';
import {
  type PartnerStatus,
  partnerPair,
  partnerStatus,
  partnerUnpair,
} from '@ryokan/api/methods/sites/partner.ts';
import { msg } from '@ryokan/api/text.ts';
import { clusterId } from '../cluster/cluster-id.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import { skipInDryRun } from '../config-store/dry-run.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { withTimeLimit } from '../host/net/sockets.ts';
import {
  createDefinition,
  type DefinitionContext,
  removeDefinition,
} from '../storage/core/config/definitions.ts';
import { readStorageConfig } from '../storage/core/config/relative-paths.ts';
import { SiteClient, type SiteLink } from '../storage/datastore/site/client.ts';
import { unusedName } from '../util/text/unused-name.ts';
import { linkNames, requireLink, sha256Hex } from './documents.ts';
import { decodePairingCode } from './pairing-code.ts';
import { newSecret } from './partners.ts';
import { clientOf, fetchKeys, learnFrom } from './poll.ts';
import { identifyPve } from './pve.ts';
import { siteOfStorage } from './standby-interface.ts';

/** Clients of the API give up after 30 s. */
export const requestTimeoutMs = 25_000;
const unpairTimeoutMs = 5000;

export const storagesOfSite = ({ store, paths }: Pick<DefinitionContext, 'store' | 'paths'>, site: string) =>
  readStorageConfig(store, paths).storages.filter((config) => siteOfStorage(config) === site);

/** The same cluster under two names would double its guests. The same name may be added again, to renew its token. */
async function assertNewSite(
  store: ConfigStore,
  site: string,
  { id, type }: Pick<SiteLink, 'id' | 'type'>,
  replaces = false,
) {
  if (id === (await clusterId(store, true)))
    throw new RyokanError(
      'parameter',
      msg`[site.isOwn] that is this site itself. Run the command at the other site`,
    );
  for (const name of linkNames(store)) {
    const link = requireLink(store, name);
    if (link.id === id && name !== site)
      throw new RyokanError('exists', msg`[site.known] that site has already been added as '${name}'`);
    if (name === site && ((link.id !== id && !replaces) || link.type !== type))
      throw new RyokanError(
        'exists',
        msg`[site.nameTaken] the name '${site}' belongs to another site. Choose another name. If that site was reinstalled, pair it with 'ryokan site pair ${site} --replace 1'`,
      );
  }
}

export interface PairRequest {
  readonly site: string;
  readonly code: string;
  readonly addresses?: readonly string[] | undefined;
  /** The site was reinstalled, so it has another ID than the link of that name. */
  readonly replaces?: boolean | undefined;
  /** Stores the token before the code is used up, so that a repetition can continue after any interruption. */
  readonly isResumable?: boolean;
}

/** Pairs with a main site, and returns the storages that read its backups. */
export async function pairSite(context: DefinitionContext, request: PairRequest): Promise<string[]> {
  const { store, author } = context;
  const { site } = request;
  const { id, authority, token, ...code } = decodePairingCode(request.code);
  const addresses = request.addresses ?? code.addresses;
  const invited: SiteLink = {
    type: 'ryokan',
    id,
    addresses,
    nodeAddresses: [],
    pins: [authority],
    token,
    keys: [],
  };
  await assertNewSite(store, site, invited, request.replaces);
  if (skipInDryRun(`pairs with the site at ${addresses.join(', ')}, and adds its storages`)) return [];
  // The code works only once, so make sure first that the token can be stored.
  await store.commit([], []);
  return withTimeLimit(requestTimeoutMs, undefined, async (signal) => {
    const secret = newSecret();
    const earlier = catalog.siteLink.inspect(store.get(catalog.siteLink.path(site))?.text ?? '').value;
    const link = { ...invited, token: token.replace(/:.*/, `:${secret}`) };
    const save = (value: SiteLink | null) =>
      store.commit(
        [],
        [{ path: catalog.siteLink.path(site), text: value && catalog.siteLink.format(value) }],
        { author },
      );
    if (request.isResumable) await save(link);
    try {
      await new SiteClient(site, () => invited).call(
        partnerPair,
        { 'token-hash': sha256Hex(secret) },
        signal,
      );
    } catch (error) {
      // Without a response, the site may have accepted the token.
      const isRefused = !(error instanceof RyokanError && error.code === 'unavailable');
      if (request.isResumable && isRefused) await save(earlier ?? null);
      throw error;
    }
    await save(link);
    try {
      await addSharedStorages(context, site, signal);
    } catch (cause) {
      throw new RyokanError(
        'failed',
        msg`[site.pairedWithoutStorage] site '${site}' is paired, but a storage could not be added: ${textOf(cause)}. Add it later with 'pvesm add site ID --site ${site} --datastore STORAGE'`,
        { cause },
      );
    }
    return storagesOfSite(context, site).map(({ storage }) => storage);
  });
}

/** Fetches the keys and addresses of a paired site, and adds the storages that it shares and this site lacks. */
export async function addSharedStorages(
  context: DefinitionContext,
  site: string,
  signal: AbortSignal,
): Promise<PartnerStatus> {
  const client = clientOf(context.store, site);
  const status = await client.call(partnerStatus, {}, signal);
  await fetchKeys(context.store, client, signal);
  await learnFrom(context.store, client, status, signal);
  for (const { storage } of status.storages) await addStorage(context, site, storage);
  return status;
}

async function addStorage(context: DefinitionContext, site: string, datastore: string): Promise<void> {
  if (storagesOfSite(context, site).some(({ properties }) => properties.datastore === datastore)) return;
  const taken = new Set(
    readStorageConfig(context.store, context.paths).storages.map(({ storage }) => storage),
  );
  const wanted = `${site}-${datastore}`.replace(/[._-]{1,128}$/, '');
  const storage = unusedName(wanted, (name) => taken.has(name));
  await createDefinition(context, 'site', storage, { site, datastore });
}

export interface PveRequest {
  readonly site: string;
  readonly addresses: readonly string[];
  readonly token: string;
  readonly fingerprint?: string | undefined;
}

export async function addPveSite({ store, author }: DefinitionContext, request: PveRequest): Promise<void> {
  const { site, addresses, token, fingerprint } = request;
  if (skipInDryRun(`connects to ${addresses.join(', ')}, and stores the token`)) return;
  const pins = fingerprint === undefined ? [] : [fingerprint.toUpperCase()];
  const unknown: SiteLink = { type: 'pve', id: '', addresses, nodeAddresses: [], pins, token, keys: [] };
  const client = new SiteClient(site, () => unknown);
  const identity = await withTimeLimit(requestTimeoutMs, undefined, (signal) => identifyPve(client, signal));
  const link = { ...unknown, ...identity };
  await assertNewSite(store, site, link);
  await catalog.siteLink.update(store, [site], () => link, { author });
}

export async function setAddresses(
  { store, author }: DefinitionContext,
  site: string,
  addresses: readonly string[],
): Promise<void> {
  if (!store.get(catalog.siteLink.path(site)))
    throw new ParameterError({
      address: msg`[site.hasNoAddress] this site does not connect to '${site}', so it needs no address for it`,
    });
  const edit = (link = requireLink(store, site)) => ({ ...link, addresses });
  await catalog.siteLink.update(store, [site], edit, { author });
}

/**
 * Removes the link and its storages. The backup keys stay, because copies may need them. Returns false if the main site
 * could not be told, which then still expects reports.
 */
export async function removeLink(context: DefinitionContext, site: string): Promise<boolean> {
  const { store, author } = context;
  const path = catalog.siteLink.path(site);
  const link = catalog.siteLink.inspect(store.get(path)?.text ?? '').value;
  for (const { storage } of storagesOfSite(context, site)) await removeDefinition(context, storage);
  await store.commit([], [{ path, text: null }], { author });
  if (link?.type !== 'ryokan' || skipInDryRun(`revokes the token at site '${site}'`)) return true;
  const client = new SiteClient(site, () => link);
  return withTimeLimit(unpairTimeoutMs, undefined, (signal) => client.call(partnerUnpair, {}, signal)).then(
    () => true,
    () => false,
  );
}
