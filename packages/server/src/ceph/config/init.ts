/** Creates the configuration and the keys of a Ceph cluster. No daemon runs until the first monitor is created. */
import { randomUUID } from 'node:crypto';
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { formatIp, parseNetwork } from '@ryokan/api/ip-address.ts';
import { msg } from '@ryokan/api/text.ts';
import { readTextIfPresent } from '../../host/files.ts';
import { managesMachine } from '../../host/process/systemd.ts';
import type { CephServices } from '../ceph-services.ts';
import { cephQuery } from '../command.ts';
import { localDaemons } from '../daemons/daemon.ts';
import { labTuning } from '../lab-tuning.ts';
import { withCephLock } from '../lock.ts';
import { assertCephInstalled } from '../version.ts';
import { CephConf } from './ceph-conf.ts';
import {
  cephDocuments,
  cephNetworks,
  fsidOf,
  hasMonitors,
  isCephManaged,
  isPurged,
  readCephConf,
} from './documents.ts';
import { generateKeyring } from './keys.ts';
import {
  assertNoForeignFiles,
  assertOwnsCephFolders,
  hasLostMonitors,
  localCephFiles,
  readLocalCopy,
  syncLocalFiles,
} from './local-files.ts';
import {
  addressesIn,
  bindOptions,
  hasMixedFamilies,
  isInNetworks,
  mixedFamilies,
  monitorHostAddresses,
} from './monitor-addresses.ts';

export interface InitOptions {
  readonly network?: string | undefined;
  readonly clusterNetwork?: string | undefined;
  readonly size?: number | undefined;
  readonly minSize?: number | undefined;
  readonly disableCephx?: boolean | undefined;
}

type Documents = Record<string, string>;

/** A request waits for the lock, so the wait is shorter than the timeout of calls between nodes. */
const lockTimeoutMs = 20_000;

/** Idempotent: a further call keeps the fsid, the keys and the defaults, and changes only the given networks. */
export async function initCeph(services: CephServices, options: InitOptions, author: string): Promise<void> {
  const { store } = services;
  if (options.clusterNetwork && !options.network)
    throw new ParameterError({ network: msg`[ceph.networkRequired] is required with 'cluster-network'` });
  assertCephInstalled();
  assertOwnsCephFolders(services);
  const initialize = async () => {
    const conditions = Object.values(cephDocuments).map((path) => ({
      path,
      revision: store.get(path)?.revision ?? 0,
    }));
    const documents = await missingDocuments(services, options);
    const conf = new CephConf(documents[cephDocuments.conf] ?? store.get(cephDocuments.conf)?.text);
    assertNoForeignFiles(services, fsidOf(conf));
    const previousNetworks = allNetworks(conf);
    setNetworks(conf, options);
    await assertOsdsStayReachable(conf, previousNetworks);
    const writes = Object.entries({ ...documents, [cephDocuments.conf]: conf.toString() })
      .map(([path, text]) => ({ path, text }))
      .filter(({ path, text }) => store.get(path)?.text !== text);
    if (writes.length > 0) await store.commit(conditions, writes, { author });
    await syncLocalFiles(services);
  };
  await withCephLock(services, undefined, initialize, lockTimeoutMs);
}

async function missingDocuments(services: CephServices, options: InitOptions): Promise<Documents> {
  const conf = readCephConf(services.store);
  if (conf && isCephManaged(services.store))
    return hasLostMonitors(conf) ? ((await recoverDocuments(services, { isSameCluster: true })) ?? {}) : {};
  return (await recoverDocuments(services, { isSameCluster: false })) ?? createDocuments(services, options);
}

/**
 * Returns the documents from this node's copies unless their cluster was purged. The config store loses them when a
 * backup from before the setup is restored, and a new fsid would cut the nodes off from their data.
 */
async function recoverDocuments(
  { store }: CephServices,
  {
    isSameCluster,
  }: {
    isSameCluster: boolean;
  },
): Promise<Documents | undefined> {
  const conf = readLocalCopy();
  const adminKeyring = readTextIfPresent(localCephFiles.adminKeyring);
  if (!conf || !adminKeyring || !hasMonitors(conf) || isPurged(store, fsidOf(conf))) return undefined;
  // Such a node has usually left its cluster, whose other nodes still manage that Ceph.
  if (!isSameCluster && localDaemons().length === 0)
    throw new RyokanError(
      'state',
      msg`[ceph.copiedClusterWithoutDaemons] /etc/ceph describes a Ceph cluster that has no daemons on this node, as after the node has left its cluster. To create a new one, first move ceph.conf and ceph.client.admin.keyring out of /etc/ceph. To recover a lost configuration, run 'pveceph init' on a node with Ceph daemons`,
    );
  const crashKeyring = readTextIfPresent(localCephFiles.crashKeyring);
  return {
    [cephDocuments.conf]: conf.toString(),
    [cephDocuments.adminKeyring]: adminKeyring,
    ...(crashKeyring ? { [cephDocuments.crashKeyring]: crashKeyring } : {}),
  };
}

async function createDocuments(services: CephServices, options: InitOptions): Promise<Documents> {
  const conf = readCephConf(services.store) ?? new CephConf();
  if (fsidOf(conf) || hasMonitors(conf))
    throw new RyokanError(
      'state',
      msg`[ceph.confWithoutKey] /etc/pve/ceph.conf describes a Ceph cluster, but /etc/pve/priv/ceph.client.admin.keyring is missing. Restore the key, or remove ceph.conf if nothing uses it`,
    );
  const size = options.size ?? 3;
  // The default of 2 must not prevent a size of 1.
  const minSize = Math.min(options.minSize ?? 2, size);
  const authentication = options.disableCephx ? 'none' : 'cephx';
  const settings = {
    fsid: randomUUID(),
    auth_client_required: authentication,
    auth_cluster_required: authentication,
    auth_service_required: authentication,
    mon_allow_pool_delete: 'true',
    // The manager imports even modules that are turned off. This one fails on Debian 13 and leaves a crash report.
    mgr_disabled_modules: 'restful',
    osd_pool_default_size: String(size),
    osd_pool_default_min_size: String(minSize),
    ...(managesMachine(services.paths) ? {} : labTuning),
  };
  for (const [key, value] of Object.entries(settings))
    if (conf.get('global', key) === undefined) conf.set('global', key, value);
  setDaemonTimeouts(conf);
  const all = 'allow *';
  const [adminKeyring, monKeyring] = await Promise.all([
    generateKeyring('client.admin', { mds: all, mgr: all, mon: all, osd: all }),
    generateKeyring('mon.', { mon: all }),
  ]);
  return {
    [cephDocuments.conf]: conf.toString(),
    [cephDocuments.adminKeyring]: adminKeyring,
    [cephDocuments.monKeyring]: monKeyring,
  };
}

/**
 * By default, a daemon exits if it finds no quorum within 5 minutes of its start, and systemd gives up after three
 * starts in 30 minutes. A node that boots long before the others would then keep its OSDs down.
 */
export function setDaemonTimeouts(conf: CephConf): void {
  const option = 'client_mount_timeout';
  for (const section of ['mgr', 'osd', 'mds'])
    if (conf.get(section, option) === undefined) conf.set(section, option, '3600');
}

/** Clears the host bits, as in `10.0.0.5/24`. */
function canonicalNetwork(text: string): string {
  const network = parseNetwork(text);
  return network ? `${formatIp({ family: network.family, value: network.first })}/${network.prefix}` : text;
}

export function setNetworks(conf: CephConf, { network, clusterNetwork }: InitOptions): void {
  if (!network) return;
  if (clusterNetwork && hasMixedFamilies([network, clusterNetwork]))
    throw new ParameterError({ 'cluster-network': mixedFamilies });
  // Running OSDs replicate over a separate cluster network, which the firewall would close if it were replaced.
  const keepsClusterNetwork =
    !clusterNetwork &&
    hasMonitors(conf) &&
    cephNetworks(conf, 'cluster').some((other) => !cephNetworks(conf, 'public').includes(other));
  const outside = monitorHostAddresses(conf).filter((address) => !isInNetworks(address, [network]));
  if (outside.length > 0)
    throw new RyokanError(
      'state',
      msg`[ceph.monitorsOutsideNetwork] the monitors at ${outside.join(', ')} are not in ${network}. To move Ceph, list both networks as public_network in /etc/pve/ceph.conf and replace the monitors one at a time`,
    );
  conf.set('global', 'public_network', canonicalNetwork(network));
  if (!keepsClusterNetwork)
    conf.set('global', 'cluster_network', canonicalNetwork(clusterNetwork ?? network));
  for (const [key, value] of bindOptions(cephNetworks(conf, 'public'))) conf.set('global', key, value);
}

const allNetworks = (conf: CephConf): string[] => [
  ...new Set([...cephNetworks(conf, 'public'), ...cephNetworks(conf, 'cluster')]),
];

/** The firewall follows ceph.conf at once, but an OSD keeps its addresses until it restarts. */
async function assertOsdsStayReachable(conf: CephConf, previousNetworks: readonly string[]): Promise<void> {
  const open = allNetworks(conf);
  const closed = previousNetworks.filter(
    (network) => !open.includes(canonicalNetwork(network)) && !open.includes(network),
  );
  if (closed.length === 0 || !hasMonitors(conf)) return;
  const { osds } = await cephQuery<{ osds: { public_addr?: string; cluster_addr?: string }[] }>([
    'osd',
    'dump',
  ]);
  const addresses = osds
    .flatMap((osd) => [osd.public_addr ?? '', osd.cluster_addr ?? ''])
    .flatMap(addressesIn);
  if (!addresses.some((address) => isInNetworks(address, closed) && !isInNetworks(address, open))) return;
  throw new RyokanError(
    'state',
    msg`[ceph.osdsInOldNetwork] OSDs still use ${closed.join(', ')}, which the firewall would close. List the new network before the old one as public_network or cluster_network in /etc/pve/ceph.conf, restart the OSDs one at a time, and then remove the old network`,
  );
}
