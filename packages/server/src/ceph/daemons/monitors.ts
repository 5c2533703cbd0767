/** Creates monitors. The first one creates the cluster. */
import { lookup } from 'node:dns/promises';
import { existsSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { scopeOf } from '@ryokan/api/ip-address.ts';
import { msg } from '@ryokan/api/text.ts';
import { readMembers } from '../../cluster/members-document.ts';
import { update } from '../../config-store/store.ts';
import { writeFileAtomic } from '../../host/files.ts';
import { assignedAddresses } from '../../host/net/assigned-addresses.ts';
import { run } from '../../host/process/exec.ts';
import { runTool } from '../../host/process/tools.ts';
import type { CephServices, CephTask } from '../ceph-services.ts';
import { cephChange, changeTimeout } from '../command.ts';
import type { CephConf } from '../config/ceph-conf.ts';
import { cephDocuments, cephNetworks, fsidOf, hasMonitors } from '../config/documents.ts';
import { getOrCreateKeyring } from '../config/keys.ts';
import { hasLostMonitors, requireCeph, syncLocalFiles, updateCephConf } from '../config/local-files.ts';
import {
  addMonitorHosts,
  addressesIn,
  addressVector,
  bindOptions,
  chooseMonitorAddresses,
} from '../config/monitor-addresses.ts';
import { withCephLock } from '../lock.ts';
import { assertNotOlderThanCluster, isCephInstalled, programPath } from '../version.ts';
import {
  alreadyExists,
  assertIdIsFree,
  createDataFolder,
  isBegun,
  isComplete,
  startAndAwaitJoin,
} from './creation.ts';
import { daemonFolder, daemonName } from './daemon.ts';
import { ensureRuntimeFolders } from './detached.ts';
import { readMappedDaemons, recordedIds, recordedNode, type ServiceDaemon } from './inventory.ts';
import { buildKeyedDaemon } from './keyed-daemons.ts';
import { enableDaemon } from './units.ts';

export interface MonitorRequest {
  readonly id: string;
  /** By default, this node's address in the public network. */
  readonly addresses?: readonly string[] | undefined;
}

export const recordedAddresses = (conf: CephConf, id: string): string[] =>
  addressesIn(conf.get(`mon.${id}`, 'public_addrv') ?? conf.get(`mon.${id}`, 'public_addr') ?? '');

/** A ceph.conf that has lost its monitors would make a running cluster look like one that was never created. */
export function assertMonitorsNotLost(conf: CephConf): void {
  if (!hasLostMonitors(conf)) return;
  throw new RyokanError(
    'state',
    msg`[ceph.monitorsLost] /etc/pve/ceph.conf has no monitors, but this node's copy has. Run 'pveceph init' to recover it from the copy`,
  );
}

/** The crash key is the last step of creating the cluster. */
export const isClusterComplete = ({ store }: CephServices): boolean =>
  store.get(cephDocuments.crashKeyring) !== undefined;

/**
 * Throws if the monitor cannot be created on this node, and returns its addresses otherwise. It makes at most one
 * round of parallel requests to Ceph.
 */
export async function planMonitor(
  services: CephServices,
  request: MonitorRequest,
  signal?: AbortSignal,
): Promise<string[]> {
  const conf = requireCeph(services);
  const { node } = services.settings;
  const daemon = { type: 'mon', id: request.id } as const;
  if ((await isComplete(conf, daemon, node)) && isClusterComplete(services)) throw alreadyExists(daemon);
  assertMonitorsNotLost(conf);
  const isResumed = isBegun(conf, daemon, node);
  // Ceph may have no quorum until this monitor runs.
  if (isResumed && existsSync(daemonFolder(daemon))) return recordedAddresses(conf, daemon.id);
  const others = recordedIds(conf, 'mon').filter((id) => id !== daemon.id);
  if (!hasMonitors(conf) && others.length > 0)
    throw new RyokanError(
      'state',
      msg`[ceph.firstMonitorIncomplete] the creation of the first monitor, mon.${others.join(', ')}, was interrupted. Create it again on its node, or destroy it`,
    );
  await syncLocalFiles(services);
  // If configured monitors do not respond, this throws. A new first monitor would start a second cluster.
  const [mapped] = hasMonitors(conf)
    ? await Promise.all([readMappedDaemons('mon', signal), assertNotOlderThanCluster('ceph-mon', { signal })])
    : [[]];
  if (!isResumed) assertIdIsFree(conf, daemon, mapped);
  // A monitor that has lost its data has forgotten its votes, so it must be destroyed before it joins again.
  else if (mapped.some(({ name }) => name === daemon.id)) throw alreadyExists(daemon);
  const addresses = await chooseAddresses(services, conf, request);
  const used = [
    ...mapped.flatMap(({ addr }) => addressesIn(addr ?? '')),
    ...others.flatMap((id) => recordedAddresses(conf, id)),
  ];
  const taken = addresses.find((address) => used.includes(address));
  if (taken === undefined) return addresses;
  throw new RyokanError('exists', msg`[ceph.monitorAddressInUse] monitor address '${taken}' already in use`);
}

async function chooseAddresses(
  { store, settings }: CephServices,
  conf: CephConf,
  { addresses = [] }: MonitorRequest,
): Promise<string[]> {
  const networks = cephNetworks(conf, 'public');
  const local = assignedAddresses();
  if (addresses.length > 0 || networks.length > 0)
    return chooseMonitorAddresses({ networks, local, requested: addresses });
  const main =
    readMembers(store)?.nodes[settings.node]?.address ??
    (await lookup(settings.node).catch(() => undefined))?.address;
  if (main && scopeOf(main) === 'global')
    return chooseMonitorAddresses({ networks, local, requested: [main] });
  throw new RyokanError(
    'state',
    msg`[ceph.noPublicNetwork] Ceph has no public network. Set it with 'pveceph init --network CIDR', or specify 'mon-address'`,
  );
}

/** Takes the Ceph lock. Throws 'exists' if the monitor is already complete. */
export function createMonitor(
  services: CephServices,
  request: MonitorRequest,
  task: CephTask,
): Promise<void> {
  return withCephLock(services, task.signal, async (assertHeld) => {
    const daemon = { type: 'mon', id: request.id } as const;
    const addresses = await planMonitor(services, request, task.signal);
    task.log(msg`[ceph.creatingMonitor] creating ${daemonName(daemon)} at ${addresses.join(', ')}`);
    if (!existsSync(daemonFolder(daemon))) {
      await updateCephConf(services, task.user, (conf) =>
        record(conf, daemon, services.settings.node, addresses),
      );
      await createStore(services, daemon, addresses, task.signal);
    }
    assertHeld();
    // From here on, no other monitor can consider itself the first.
    await updateCephConf(services, task.user, (conf) => addMonitorHosts(conf, addresses));
    await startAndAwaitJoin(daemon, task);
    await enableDaemon(daemon);
    if (!isClusterComplete(services)) await completeCluster(services, daemon.id, task);
  });
}

function record(conf: CephConf, daemon: ServiceDaemon, node: string, addresses: readonly string[]): void {
  const section = daemonName(daemon);
  conf.set(section, 'host', node);
  conf.set(section, 'public_addr', addresses[0] ?? '');
  if (addresses.length > 1) conf.set(section, 'public_addrv', addressVector(addresses));
  else conf.delete(section, 'public_addrv');
  if (hasMonitors(conf) || cephNetworks(conf, 'public').length > 0) return;
  for (const [key, value] of bindOptions(addresses)) conf.set('global', key, value);
}

/** Creates the monitor's database, from the map and key of the running cluster if there is one. */
async function createStore(
  services: CephServices,
  daemon: ServiceDaemon,
  addresses: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const conf = requireCeph(services);
  const options = { signal, timeout: changeTimeout.ms() };
  await ensureRuntimeFolders();
  await createDataFolder(daemon, async (folder, owner) => {
    // `ceph-mon --mkfs` needs an empty folder, so its input is stored elsewhere.
    const input = await mkdtemp('/run/ceph/mkfs-');
    const [monmap, keyring] = [join(input, 'monmap'), join(input, 'keyring')];
    try {
      const vector = addressVector(addresses);
      const [keys] = hasMonitors(conf)
        ? await Promise.all([
            cephChange(['auth', 'get', 'mon.'], { signal }).then(({ stdout }) => stdout),
            cephChange(['mon', 'getmap', '-o', monmap], { signal }),
          ])
        : [
            initialKeys(services),
            await runTool(
              'monmaptool',
              ['--create', '--fsid', fsidOf(conf) ?? '', '--addv', daemon.id, vector, monmap],
              options,
            ),
          ];
      await writeFileAtomic(keyring, keys, { mode: 0o600 });
      await run('chown', ['-R', `${owner.uid}:${owner.gid}`, input], options);
      // Running as ceph gives the database and the log file the right owner.
      const args = [
        '--mkfs',
        '--id',
        daemon.id,
        '--mon-data',
        folder,
        '--monmap',
        monmap,
        '--keyring',
        keyring,
      ];
      await run(programPath('ceph-mon'), args, { ...options, ...owner, cwd: '/' });
    } finally {
      await rm(input, { recursive: true, force: true });
    }
  });
}

function initialKeys({ store }: CephServices): string {
  const [mon, admin] = [store.get(cephDocuments.monKeyring), store.get(cephDocuments.adminKeyring)];
  if (mon && admin) return `${mon.text}\n${admin.text}\n`;
  throw new RyokanError(
    'state',
    msg`[ceph.noMonitorKey] /etc/pve/${cephDocuments.monKeyring} is missing. Restore it, or run 'pveceph purge' and start again`,
  );
}

/** Applies the settings of a new cluster and creates its first manager. */
async function completeCluster(services: CephServices, id: string, task: CephTask): Promise<void> {
  const options = { signal: task.signal };
  const [crashKeyring, managers] = await Promise.all([
    getOrCreateKeyring('client.crash', { mon: 'profile crash', mgr: 'profile crash' }, options),
    readMappedDaemons('mgr', task.signal),
    cephChange(['config', 'set', 'mon', 'auth_allow_insecure_global_id_reclaim', 'false'], options),
    // The module is unused, and fails to load with the Python libraries of some distributions.
    cephChange(['mgr', 'module', 'disable', 'restful'], options).catch(() => task.signal.throwIfAborted()),
  ]);
  const manager = { type: 'mgr', id } as const;
  const owner = recordedNode(requireCeph(services), manager);
  if (!isCephInstalled('ceph-mgr'))
    task.warn(
      msg`[ceph.noManagerProgram] No manager was created. Install ceph-mgr and run 'pveceph mgr create'`,
    );
  else if (owner === undefined ? managers.length === 0 : owner === services.settings.node)
    await buildKeyedDaemon(services, manager, task);
  await update(services.store, cephDocuments.crashKeyring, () => crashKeyring, { author: task.user });
  await syncLocalFiles(services);
}
