/**
 * Removes the managed Ceph cluster. One transaction deletes its documents and records its fsid as purged. Each node
 * then removes its own daemons and files, which it recognizes by that fsid, so an offline node can follow later.
 */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { messageOf, textOf } from '@ryokan/api/errors.ts';
import { cephMonList } from '@ryokan/api/methods/ceph/daemons.ts';
import { cephPurge } from '@ryokan/api/methods/ceph/setup.ts';
import { type AnyText, joinTexts, msg } from '@ryokan/api/text.ts';
import { documentsWhere } from '../../config-store/catalog/catalog.ts';
import { readDirOrEmpty, readTextIfPresent } from '../../host/files.ts';
import { readMounts } from '../../host/mount-table.ts';
import { isLabNode } from '../../host/node-settings.ts';
import { run } from '../../host/process/exec.ts';
import { listDefinitions } from '../../storage/core/config/definitions.ts';
import type { CephServices, CephTask } from '../ceph-services.ts';
import { cephQuery, invalidateCephCache } from '../command.ts';
import { fsidOf, hasMonitors, isCephManaged, isPurged, purgedPath } from '../config/documents.ts';
import {
  assertOwnsCephFolders,
  configurationLostError,
  hasLostMonitors,
  readLocalCopy,
  removeLocalFiles,
  requireCeph,
} from '../config/local-files.ts';
import { setMonitorAside } from '../daemons/destroy.ts';
import { recordedNode } from '../daemons/inventory.ts';
import { restoreManagerModules } from '../daemons/manager-modules.ts';
import {
  type CephDaemon,
  daemonFolder,
  daemonName,
  disableDaemon,
  localDaemons,
  stopDaemon,
  usesSystemd,
} from '../daemons/units.ts';
import { withCephLock } from '../lock.ts';
import { refuseOrWarn } from '../safety/ask.ts';
import { clusterNodes, type NodeClient } from './node-client.ts';
import { assertSetupNotRunning } from './record.ts';
import { managerPools } from './steps.ts';

export interface PurgeOptions {
  readonly crash?: boolean | undefined;
  readonly logs?: boolean | undefined;
  readonly override?: boolean | undefined;
}

/** Returns the fsid of this node's files if they belong to a purged cluster. */
function leftoverFsid({ store }: CephServices): string | undefined {
  const copy = readLocalCopy();
  const fsid = copy && fsidOf(copy);
  return isPurged(store, fsid) ? fsid : undefined;
}

const purgesCluster = (services: CephServices): boolean =>
  isCephManaged(services.store) && leftoverFsid(services) === undefined;

export async function checkPurge(
  services: CephServices,
  client: NodeClient,
  { override }: PurgeOptions,
): Promise<void> {
  assertOwnsCephFolders(services);
  // The node that purges the cluster calls this one right after its transaction.
  await services.membership.catchUp();
  if (!purgesCluster(services)) return;
  await Promise.all([
    assertSetupNotRunning(services.store, client),
    override || assertEmpty(services, client, false),
  ]);
}

async function assertEmpty(
  services: CephServices,
  client: NodeClient,
  override: boolean | undefined,
  task?: CephTask,
): Promise<void> {
  const storages = listDefinitions(services)
    .definitions.filter(({ type, properties }) => ['rbd', 'cephfs'].includes(type) && !properties.monhost)
    .map(({ storage }) => storage);
  const conf = requireCeph(services);
  // After the restore of an early backup, ceph.conf names no monitors although the cluster runs.
  const contents =
    hasMonitors(conf) || hasLostMonitors(conf)
      ? contentsOfCeph(task?.signal)
      : findUnlistedMonitors(clusterNodes(services), client);
  const reasons = await contents.catch((error: unknown): AnyText[] => {
    task?.signal.throwIfAborted();
    return [msg`[ceph.purgeUnknown] it may still hold data: ${textOf(error)}`];
  });
  if (storages.length > 0)
    reasons.push(msg`[ceph.purgeStorages] remove the storages ${storages.join(', ')} first`);
  if (reasons.length > 0)
    refuseOrWarn(
      msg`[ceph.purgeRefused] Ceph cannot be purged: ${joinTexts(reasons, '; ')}`,
      override,
      task?.warn,
    );
}

/** Asks the nodes, because this one cannot reach a monitor that ceph.conf does not name. */
export async function findUnlistedMonitors(nodes: readonly string[], client: NodeClient): Promise<AnyText[]> {
  const reasons = nodes.map(async (node) => {
    const monitors = await client.getOnce(node, cephMonList, { node }).catch((error: unknown) => {
      // Only the message of the refusal reaches this node.
      if (messageOf(error).includes('binary not installed')) return [];
      throw error;
    });
    if (!monitors.some(({ host, direxists }) => host === node && direxists)) return [];
    return msg`[ceph.purgeUnlistedMonitor] node '${node}' has a monitor that ceph.conf does not name, so Ceph may still hold data. Run 'pveceph init' on that node to recover the configuration`;
  });
  return (await Promise.all(reasons)).flat();
}

async function contentsOfCeph(signal: AbortSignal | undefined): Promise<AnyText[]> {
  const [map, fileSystems] = await Promise.all([
    cephQuery<{ pools: { pool_name: string }[]; osds: { osd: number }[] }>(['osd', 'dump'], { signal }),
    cephQuery<{ standbys: { name: string }[] }>(['fs', 'dump'], { signal }),
  ]);
  const pools = map.pools.map(({ pool_name }) => pool_name).filter((name) => !managerPools.includes(name));
  const daemons = [
    ...map.osds.map(({ osd }) => `osd.${osd}`),
    ...fileSystems.standbys.map(({ name }) => `mds.${name}`),
  ];
  return [
    ...(pools.length > 0 ? [msg`[ceph.purgePools] destroy the pools ${pools.join(', ')} first`] : []),
    ...(daemons.length > 0 ? [msg`[ceph.purgeDaemons] destroy ${daemons.join(', ')} first`] : []),
  ];
}

export async function purgeCeph(
  services: CephServices,
  client: NodeClient,
  options: PurgeOptions,
  task: CephTask,
): Promise<void> {
  if (!purgesCluster(services)) return purgeNode(services, options, task);
  await withCephLock(services, task.signal, async (assertHeld) => {
    await assertEmpty(services, client, options.override, task);
    assertHeld();
    await deleteDocuments(services, task.user);
    const others = clusterNodes(services).filter((node) => node !== services.settings.node);
    const params = { crash: options.crash === true, logs: options.logs === true };
    await Promise.all(
      others.map(async (node) => {
        try {
          await client.waitForTask(await client.send(node, cephPurge, { node, ...params }), task.warn);
        } catch (error) {
          task.warn(
            msg`[ceph.purgeNodeLeft] Node '${node}' still has its part of Ceph. Run 'pveceph purge' on it later: ${textOf(error)}`,
          );
        }
      }),
    );
    await purgeNode(services, options, task);
  });
}

async function deleteDocuments(services: CephServices, author: string): Promise<void> {
  const { store } = services;
  const fsid = fsidOf(requireCeph(services)) ?? '';

  const writes = [
    ...documentsWhere(store, ({ scope }) => scope === 'ceph').map(({ path }) => ({ path, text: null })),
    { path: purgedPath, text: `${store.get(purgedPath)?.text ?? ''}${fsid}\n` },
  ];
  const conditions = writes.map(({ path }) => ({ path, revision: store.get(path)?.revision ?? 0 }));
  await store.commit(conditions, writes, { author });
}

async function purgeNode(
  services: CephServices,
  { crash, logs }: PurgeOptions,
  task: CephTask,
): Promise<void> {
  const fsid = leftoverFsid(services);
  if (fsid === undefined) {
    if (readLocalCopy() && localDaemons().length > 0) throw configurationLostError();
    return task.log(msg`[ceph.purgeNothing] This node has nothing of a purged Ceph cluster`);
  }
  for (const daemon of localDaemons().reverse()) await removeDaemon(services, daemon, fsid, task);
  await rm('/var/lib/ceph/bootstrap-osd/ceph.keyring', { force: true });
  // A lab node shares /usr with its host, whose own manager may need the repair.
  if (!isLabNode(services.settings)) await restoreManagerModules();
  if (crash)
    for (const folder of ['crash', 'crash/posted']) await emptyFolder(`/var/lib/ceph/${folder}`, 'posted');
  if (logs) await emptyFolder('/var/log/ceph');
  // These files come last, because they identify the leftovers if the purge is interrupted.
  await removeLocalFiles(services);
  invalidateCephCache();
  task.log(msg`[ceph.purged] Ceph is removed from this node. Its packages stay installed`);
}

/** The disk of an OSD is left as it is. Its folder holds only links to the disk. */
async function removeDaemon(
  { settings }: CephServices,
  daemon: CephDaemon,
  fsid: string,
  task: CephTask,
): Promise<void> {
  const folder = daemonFolder(daemon);
  const read = (name: string) => readTextIfPresent(join(folder, name))?.trim();
  if ((read('ceph_fsid') ?? fsid) !== fsid)
    return task.warn(
      msg`[ceph.purgeForeignDaemon] ${daemonName(daemon)} belongs to another Ceph cluster and stays`,
    );
  task.log(msg`[ceph.purgeRemoves] Removing ${daemonName(daemon)}`);
  await disableDaemon(daemon);
  await stopDaemon(daemon);
  // The folder of a monitor has no file `ceph_fsid`, so only ceph.conf shows that it belongs to this cluster.
  const conf = readLocalCopy();
  const isRecorded = conf !== undefined && recordedNode(conf, daemon) === settings.node;
  if (daemon.type === 'mon' && !isRecorded) return setMonitorAside(daemon, task);
  if (daemon.type === 'osd' && usesSystemd() && read('fsid'))
    await run('systemctl', ['disable', `ceph-volume@lvm-${daemon.id}-${read('fsid')}.service`]);
  if ((await readMounts()).some(({ point }) => point === folder)) await run('umount', [folder]);
  await rm(folder, { recursive: true, force: true });
}

async function emptyFolder(folder: string, except?: string): Promise<void> {
  for (const name of readDirOrEmpty(folder))
    if (name !== except) await rm(join(folder, name), { recursive: true, force: true });
}
