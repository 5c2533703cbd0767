/** Handlers with which an administrator pairs, lists and removes sites. */
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { joinHostPort } from '@ryokan/api/host-port.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import {
  siteAddPve,
  siteGuests,
  siteInvite,
  siteList,
  sitePair,
  siteRemove,
  siteStopWaiting,
  siteUpdate,
} from '@ryokan/api/methods/sites/sites.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg, withTexts } from '@ryokan/api/text.ts';
import { clusterId } from '../../../cluster/cluster-id.ts';
import { isInDryRun } from '../../../config-store/dry-run.ts';
import {
  linkNames,
  partnerNames,
  requirePartner,
  unknownSite,
  updateReport,
} from '../../../sites/documents.ts';
import { guestsForFailback, storageForFailback } from '../../../sites/failback.ts';
import { addPveSite, pairSite, removeLink, setAddresses } from '../../../sites/links.ts';
import { encodePairingCode } from '../../../sites/pairing-code.ts';
import { changeGrant, type Grant, invitePartner, removePartner } from '../../../sites/partners.ts';
import { withBootsAnswered } from '../../../sites/reports.ts';
import { assertShareable } from '../../../sites/shared-backups.ts';
import { siteGuestRows, siteRows } from '../../../sites/view.ts';
import { followReinstalledSite } from '../../../standby/relink.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import { type Call, type HandlerTable, Reply } from '../../handler-table.ts';
import { ownAuthority, ownEndpoint } from './partner.ts';

const listOf = (text: string | undefined) => (text === undefined ? undefined : [...new Set(splitList(text))]);

export function siteHandlers(table: HandlerTable, services: DaemonServices): void {
  const { store, paths, settings, sites } = services;
  const contextOf = ({ user }: Call) => ({ store, paths, node: settings.node, author: user });

  table.on(siteList, async ({ refresh }) => {
    if (refresh) await Promise.allSettled(linkNames(store).map(async (site) => sites.poll(site)));
    return siteRows(services);
  });
  table.on(siteGuests, ({ site }) => siteGuestRows(services, site));

  table.on(siteInvite, async (params, call) => {
    const failback = params.failback && guestsForFailback(services, params.site);
    const defaults = failback && {
      storage: params.storage || storageForFailback(services, params.site) || '',
      'without-answer': params['without-answer'] ?? 'wait',
    };
    const grant = grantOf(services, { ...params, ...defaults }, call);
    if (failback && !grant.storages?.length)
      throw new ParameterError({
        storage: msg`[site.failbackNeedsStorage] choose the storage with the backups of the guests for the failback`,
      });
    const { token, expires } = await invitePartner(
      store,
      params.site,
      { ...grant, failback, ...(failback && { allowsSwitch: true }) },
      call.user,
    );
    const id = (await clusterId(store, true)) ?? settings.node;
    const addresses = listOf(params.address) ?? [joinHostPort(ownEndpoint(services))];
    return { code: encodePairingCode({ id, addresses, authority: ownAuthority(services), token }), expires };
  });

  const pair = async (
    { site, 'pairing-code': code, address, replace }: ParamsOf<typeof sitePair>,
    call: Call,
  ) => {
    const request = { site, code, addresses: listOf(address) };
    const storages = await (replace
      ? followReinstalledSite(services, request, call.user)
      : pairSite(contextOf(call), request));
    if (!isInDryRun()) await sites.poll(site);
    return { storages };
  };
  table.on(sitePair, pair, { plan: async (params, call) => void (await pair(params, call)) });

  const addPve = async ({ address, ...params }: ParamsOf<typeof siteAddPve>, call: Call) => {
    await addPveSite(contextOf(call), { ...params, addresses: splitList(address) });
    if (!isInDryRun()) await sites.poll(params.site);
    return null;
  };
  table.on(siteAddPve, addPve, { plan: async (params, call) => void (await addPve(params, call)) });

  table.on(siteUpdate, async ({ site, address, ...params }, call) => {
    if (![...linkNames(store), ...partnerNames(store)].includes(site)) throw unknownSite(site);
    if (address !== undefined) await setAddresses(contextOf(call), site, splitList(address));
    if (Object.keys(params).length > 0)
      await changeGrant(store, site, grantOf(services, params, call), call.user);
    return null;
  });

  table.on(siteRemove, async ({ site }, call) => {
    const isLinked = linkNames(store).includes(site);
    if (!isLinked && !partnerNames(store).includes(site)) throw unknownSite(site);
    const isTold = !isLinked || (await removeLinkOf(services, site, call));
    await removePartner(store, site, call.user);
    if (isTold) return null;
    const warning = msg`[site.notTold] Site '${site}' could not be told. Remove this site there too, or it waits for a report after each boot`;
    return new Reply(null, withTexts({ warnings: [warning] }));
  });

  table.on(siteStopWaiting, async ({ site }, call) => {
    requirePartner(store, site);
    await updateReport(store, site, withBootsAnswered, call.user);
    return null;
  });
}

/** Without the link, the main site would never learn of a failover, and would start those guests again. */
function removeLinkOf(services: DaemonServices, site: string, call: Call): Promise<boolean> {
  const { store, paths, settings } = services;
  if (services.followedGuests?.(site).some(({ state }) => state === 'standby'))
    throw new RyokanError(
      'state',
      msg`[site.stillFollowed] a standby job keeps guests of site '${site}'. Remove the job first`,
    );
  return removeLink({ store, paths, node: settings.node, author: call.user }, site);
}

function grantOf(
  services: DaemonServices,
  params: Omit<ParamsOf<typeof siteUpdate>, 'site'>,
  call: Call,
): Grant {
  const storages = listOf(params.storage);
  for (const storage of storages ?? []) call.authorize(`/storage/${storage}`, ['Datastore.Allocate']);
  assertShareable(services, storages ?? []);
  return { storages, withoutAnswer: params['without-answer'], allowsSwitch: params['allow-switch'] };
}
