/** The main site's pairing for a failback: it gets access to the second site, and lets that site read it again. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type PartnerStatus, partnerRelink, partnerStatus } from '@ryokan/api/methods/sites/partner.ts';
import { siteInvite } from '@ryokan/api/methods/sites/sites.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import { clusterClient } from '../cluster/rpc/cluster-client.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../config-store/store.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { withTimeLimit } from '../host/net/sockets.ts';
import type { DefinitionContext } from '../storage/core/config/definitions.ts';
import type { TaskContext } from '../tasks/task.ts';
import { type Partner, partnerNames, requirePartner } from './documents.ts';
import { addSharedStorages, pairSite, requestTimeoutMs } from './links.ts';
import { decodePairingCode } from './pairing-code.ts';
import { changeGrant } from './partners.ts';
import { clientOf } from './poll.ts';

export const statusOfSite = (store: ConfigStore, site: string, signal: AbortSignal): Promise<PartnerStatus> =>
  withTimeLimit(requestTimeoutMs, signal, (limit) => clientOf(store, site).call(partnerStatus, {}, limit));

/** Uses the code only if the present token is not accepted, because an earlier attempt may have redeemed it. */
export async function connectForFailback(
  context: DefinitionContext,
  site: string,
  code: string | undefined,
  address: string | undefined,
  task: TaskContext,
): Promise<PartnerStatus> {
  const { store } = context;
  const link = catalog.siteLink.read(store, site);
  if (code !== undefined) {
    const isSameSite = link?.id === decodePairingCode(code).id;
    if (!isSameSite || !(await statusOfSite(store, site, task.signal).catch(() => undefined))) {
      const addresses = address === undefined ? undefined : splitList(address);
      await pairSite(context, { site, code, addresses, isResumable: true });
      task.log(msg`[site.paired] paired with site '${site}'`);
    }
  } else if (!link)
    throw new RyokanError(
      'not-found',
      msg`[site.failbackNeedsCode] this site has no access to a site '${site}'. Run 'ryokan site invite NAME --failback 1' there, and pass its code with --pairing-code`,
    );
  return withTimeLimit(requestTimeoutMs, task.signal, (limit) => addSharedStorages(context, site, limit));
}

interface Renewal extends Pick<Partner, 'withoutAnswer'> {
  readonly allowsSwitch: boolean | undefined;
  /** Returns the storage to share if the site has none yet. */
  storage(): Promise<string>;
}

/** Pairs the second site with this one again, unless its polls arrive. A failure must not keep the guests from returning. */
export async function renewPairing(
  services: GuestServices,
  site: string,
  { failback }: PartnerStatus,
  renewal: Renewal,
  task: TaskContext,
): Promise<void> {
  const { store, settings } = services;
  if (!failback) return;
  const hash = failback['token-hash'];
  const known = hash && partnerNames(store).find((name) => requirePartner(store, name).tokenHash === hash);
  if (known && failback.polls) return;
  const name = known || site;
  try {
    const client = clusterClient(services, { user: task.user, signal: task.signal });
    const { code } = await client.send(settings.node, siteInvite, { site: name });
    const { storages, withoutAnswer = 'wait' } = requirePartner(store, name);
    const grant = {
      storages: storages.length > 0 ? storages : [await renewal.storage()],
      withoutAnswer: renewal.withoutAnswer ?? withoutAnswer,
      allowsSwitch: renewal.allowsSwitch,
    };
    await changeGrant(store, name, grant, task.user);
    await clientOf(store, site).call(partnerRelink, { 'pairing-code': code }, task.signal);
    task.log(
      msg`[site.pairedAgain] site '${site}' is paired with this site again, and keeps its standbys from the backups on: ${grant.storages.join(', ')}`,
    );
  } catch (error) {
    task.signal.throwIfAborted();
    task.warn(
      msg`[site.notPairedAgain] site '${site}' could not be paired with this site again, so its standbys get no updates: ${textOf(error)}. Run 'ryokan site invite ${name} --address HOST:PORT' here, and 'ryokan site pair NAME --replace 1' there`,
    );
  }
}
