/** Handlers for the requests of a second site. Each one checks what that site has been granted. */
import { X509Certificate } from 'node:crypto';
import { RyokanError } from '@ryokan/api/errors.ts';
import { joinHostPort } from '@ryokan/api/host-port.ts';
import type { ParamsOf, ResultOf } from '@ryokan/api/method.ts';
import { taskStatus } from '@ryokan/api/methods/node/tasks.ts';
import {
  type PartnerStatus,
  partnerBackups,
  partnerChunk,
  partnerFile,
  partnerKeys,
  partnerPair,
  partnerRelease,
  partnerReleases,
  partnerRelink,
  partnerReport,
  partnerStatus,
  partnerStorage,
  partnerUnpair,
} from '@ryokan/api/methods/sites/partner.ts';
import { siteRelease } from '@ryokan/api/methods/sites/sites.ts';
import type { SiteSummary } from '@ryokan/api/methods/sites/values.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { parseUpid } from '@ryokan/api/schema/upid.ts';
import { msg } from '@ryokan/api/text.ts';
import { rootUser } from '../../../access/user-config.ts';
import { backupState, lastGoodTime, storedTimes } from '../../../backup/core/guest-state.ts';
import { clusterClient } from '../../../cluster/rpc/cluster-client.ts';
import { isInDryRun, skipInDryRun } from '../../../config-store/dry-run.ts';
import { hasStandbyMark } from '../../../guests/core/config/standby-mark.ts';
import { guestOwner } from '../../../guests/core/guest-store.ts';
import { nodeAddress } from '../../../host/node-settings.ts';
import { apiVersion } from '../../../host/version.ts';
import { nowSeconds, requirePartner, vmidsByUid } from '../../../sites/documents.ts';
import { coversGuest, describeFailback, narrowFailback } from '../../../sites/failback.ts';
import { redeemInvitation, removePartner, siteOfUser } from '../../../sites/partners.ts';
import { planRelease, releasedGuests } from '../../../sites/release.ts';
import { needsReport, receiveReport } from '../../../sites/reports.ts';
import {
  authorizeSharedStorage,
  currentKeyOf,
  listSharedBackups,
  SharedBackupReader,
  sharedKeys,
  storageConfigOf,
} from '../../../sites/shared-backups.ts';
import { backupSearch } from '../../../sites/shared-guests.ts';
import { summarize } from '../../../sites/summary.ts';
import { followReinstalledSite } from '../../../standby/relink.ts';
import { isForNode, isShared } from '../../../storage/core/config/storage-config.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import { BytesReply, type Call, type HandlerTable } from '../../handler-table.ts';

export function partnerHandlers(table: HandlerTable, services: DaemonServices): void {
  const { store } = services;
  table.on(partnerPair, async (params, { user }) => {
    await redeemInvitation(store, siteOfUser(user), params['token-hash'], user);
    return null;
  });
  table.on(partnerUnpair, async (_params, { user }) => {
    await removePartner(store, siteOfUser(user), user);
    return null;
  });
  table.on(partnerStatus, (params, { user }) => statusFor(services, siteOfUser(user), params['report-hash']));
  table.on(partnerReport, async (params, { user }) => {
    const site = siteOfUser(user);
    // A site that can read no backups has no standbys, and must not be able to lock guests.
    if (requirePartner(store, site).withoutAnswer === undefined) return null;
    await receiveReport(store, site, params, user, backupSearch(services));
    const isRunning = (vmid: number) =>
      services.resources.get(`${guestOwner(store, vmid)?.type}/${vmid}`)?.status !== 'stopped';
    await narrowFailback(store, site, isRunning, user);
    return null;
  });
  const relink = async (params: ParamsOf<typeof partnerRelink>, { user }: Call) => {
    const site = siteOfUser(user);
    if (!requirePartner(store, site).failback)
      throw new RyokanError(
        'forbidden',
        msg`[site.relinkNeedsFailback] only a site that has been granted a failback may renew the pairing`,
      );
    await followReinstalledSite(services, { site, code: params['pairing-code'] }, user);
    if (!isInDryRun()) await services.sites.poll(site);
    return null;
  };
  table.on(partnerRelink, relink, { plan: async (params, call) => void (await relink(params, call)) });
  table.on(partnerKeys, (_params, { user }) =>
    sharedKeys(services, requirePartner(store, siteOfUser(user)).storages),
  );
  const release = (params: ParamsOf<typeof partnerRelease>, call: Call) =>
    startRelease(services, params, call);
  table.on(partnerRelease, release, { plan: async (params, call) => void (await release(params, call)) });
  table.on(partnerReleases, ({ upid }, { user }) => releaseState(services, siteOfUser(user), upid));
  backupHandlers(table, services);
}

function backupHandlers(table: HandlerTable, services: DaemonServices): void {
  const reader = new SharedBackupReader(services);
  const covers = (backup: string, { user }: Call) =>
    coversGuest(services.store, siteOfUser(user), Number(backup.split('/')[1]));
  const authorize = (
    { storage, backup }: { readonly storage: string; readonly backup?: string },
    call: Call,
  ) => {
    authorizeSharedStorage(services, siteOfUser(call.user), storage);
    if (backup === undefined || covers(backup, call)) return;
    throw new RyokanError(
      'forbidden',
      msg`[site.backupNotShared] the backup '${backup}' is not part of the failback`,
    );
  };
  table.on(partnerStorage, (params, call) => {
    authorize(params, call);
    return storageState(services, params.storage);
  });
  table.on(partnerBackups, async (params, call) => {
    authorize(params, call);
    const backups = await listSharedBackups(services, params.storage, params.vmid);
    return backups.filter(({ backup }) => covers(backup, call));
  });
  table.on(partnerFile, async (params, call) => {
    authorize(params, call);
    return new BytesReply(await reader.filePart(params, params.file, params.offset));
  });
  table.on(partnerChunk, async (params, call) => {
    authorize(params, call);
    return new BytesReply(await reader.chunk(params, params.chunk));
  });
}

/** The authority is the last certificate of the node's chain. */
export const ownAuthority = ({ certificate: { cert } }: DaemonServices): string =>
  new X509Certificate(cert.slice(cert.lastIndexOf('-----BEGIN CERTIFICATE-----'))).fingerprint256;

export const ownEndpoint = ({ settings, certificate }: DaemonServices) => ({
  address: nodeAddress(settings),
  port: settings.port,
  fingerprint: certificate.fingerprint,
});

function statusFor(services: DaemonServices, site: string, reportHash: string | undefined): PartnerStatus {
  const { store, membership } = services;
  const { storages, withoutAnswer } = requirePartner(store, site);
  const nodes = membership.members ? Object.values(membership.members.nodes) : [ownEndpoint(services)];
  const summary = ownSummary(services);
  const canStoreReport = withoutAnswer !== undefined && summary.quorate === 1;
  services.sites.contacts.set(site, nowSeconds());
  const failback = describeFailback(services, site, () => services.sites.stateOf(site).isOnline === true);
  return {
    ...(failback && { failback }),
    summary,
    authority: ownAuthority(services),
    endpoints: nodes.map((node) => ({ address: joinHostPort(node), fingerprint: node.fingerprint })),
    storages: storages.map((storage) => {
      const key = currentKeyOf(services, storage);
      return { storage, ...(key?.length === 95 && { key }) };
    }),
    'needs-report': canStoreReport && needsReport(store, site, reportHash) ? 1 : 0,
  };
}

function ownSummary({ store, resources, health, quorum, membership }: DaemonServices): SiteSummary {
  const rows = resources
    .list()
    .filter(({ plugintype }) => plugintype !== 'site')
    .map((row) =>
      row.vmid !== undefined && hasStandbyMark(store, row.vmid) ? { ...row, lock: 'standby' } : row,
    );
  const open = health.findings().filter((finding) => finding['muted-until'] === undefined);
  return {
    ...summarize(rows, (vmid) => lastGoodTime(backupState(store, vmid))),
    version: apiVersion.product,
    quorate: !membership.members || quorum.hadQuorum ? 1 : 0,
    warnings: open.filter(({ severity }) => severity === 'warning').length,
    dangers: open.filter(({ severity }) => severity === 'danger').length,
  };
}

/** One node serves a shared storage, and preferably this one. Of a local storage, each node has its own backups. */
function storageState(services: DaemonServices, storage: string): ResultOf<typeof partnerStorage> {
  const { settings, membership, peers, resources } = services;
  const config = storageConfigOf(services, storage);
  const others = Object.keys(membership.members?.nodes ?? {}).filter(
    (node) => node !== settings.node && peers.isOnline(node),
  );
  const rowOf = (node: string) => resources.get(`storage/${node}/${storage}`);
  const configured = [settings.node, ...others].filter((node) => config && isForNode(config, node));
  // A storage that was added a moment ago has not been measured yet.
  const available = configured.filter((node) => rowOf(node)?.status === 'available');
  const usable = available.length > 0 ? available : configured;
  if (!config || usable.length === 0)
    throw new RyokanError(
      'unavailable',
      msg`[site.storageOffline] no node that is online has the storage '${storage}'`,
    );
  const nodes = isShared(config) ? usable.slice(0, 1) : usable;
  const sum = (field: 'maxdisk' | 'disk') =>
    nodes.reduce((total, node) => total + (rowOf(node)?.[field] ?? 0), 0);
  return {
    total: sum('maxdisk'),
    used: sum('disk'),
    avail: Math.max(0, sum('maxdisk') - sum('disk')),
    nodes,
  };
}

async function startRelease(
  { store, tasks }: DaemonServices,
  { storage, uids, 'backup-only': isBackupOnly = false }: ParamsOf<typeof partnerRelease>,
  { user }: Call,
): Promise<ResultOf<typeof partnerRelease>> {
  const site = siteOfUser(user);
  authorizeSharedStorage({ store }, site, storage);
  const released = releasedGuests(store, site).filter((guest) => guest.storage === storage);
  const wanted = [...new Set(splitList(uids))].filter((uid) => !released.some((guest) => guest.uid === uid));
  if (wanted.length === 0) return {};
  const { allowsSwitch, failback } = requirePartner(store, site);
  if (!allowsSwitch)
    throw new RyokanError(
      'forbidden',
      msg`[site.switchNotAllowed] the second site may not shut down guests. At the main site, run 'ryokan site release ${site}' first, or 'ryokan site set ${site} --allow-switch 1'`,
    );
  const byUid = vmidsByUid(store);
  const vmids = wanted.map((uid) => {
    const vmid = byUid.get(uid);
    // Otherwise the site could obtain a backup of a guest that nobody has shared with it.
    const wasBackedUp = storedTimes(backupState(store, vmid ?? 0)).some(([name]) => name === storage);
    if (vmid !== undefined && (failback?.includes(uid) ?? wasBackedUp)) return vmid;
    throw new RyokanError(
      'not-found',
      msg`[site.guestNotShared] no guest with the ID '${uid}' has been backed up to '${storage}'`,
    );
  });
  planRelease(store, { site, vmids, storage });
  if (skipInDryRun(`releases the guests ${vmids.join(', ')}`)) return {};
  const running = tasks
    .list({ source: 'active', typefilter: 'siterelease' })
    .rows.find(({ id }) => id === site);
  return {
    upid:
      running?.upid ??
      (await tasks.start(
        siteRelease,
        { site, storage, vmid: vmids.join(','), 'backup-only': isBackupOnly },
        rootUser,
      )),
  };
}

async function releaseState(
  services: DaemonServices,
  site: string,
  upid: string | undefined,
): Promise<ResultOf<typeof partnerReleases>> {
  const task = upid === undefined ? undefined : parseUpid(upid);
  const { status, exitstatus } =
    upid !== undefined && task?.type === 'siterelease' && task.id === site
      ? await clusterClient(services).getOnce(task.node, taskStatus, { node: task.node, upid })
      : { status: 'stopped', exitstatus: undefined };
  if (status !== 'stopped') return { running: 1, guests: [] };
  if (task && task.node !== services.settings.node) await services.membership.catchUp();
  return {
    running: 0,
    ...(exitstatus && { error: exitstatus.slice(0, 2000) }),
    guests: releasedGuests(services.store, site).map(({ uid, storage, backup, wasStopped }) => ({
      uid,
      storage,
      backup,
      'was-stopped': wasStopped ? 1 : 0,
    })),
  };
}
