/** Destroys an OSD of this node or of a dead node, or the volumes that a removed OSD has left on this node. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { version } from '@ryokan/api/methods/cluster/cluster.ts';
import { msg } from '@ryokan/api/text.ts';
import { clusterClient } from '../../cluster/rpc/cluster-client.ts';
import { withTimeLimit } from '../../util/timeout.ts';
import type { CephServices, CephTask } from '../ceph-services.ts';
import { type CephOptions, cephChange, cephQuery } from '../command.ts';
import { requireCeph } from '../config/local-files.ts';
import { withCephLock } from '../lock.ts';
import { deletePool } from '../pools/destroy.ts';
import { disposablePools } from '../pools/manager-pool.ts';
import { assertSafe } from '../safety/ask.ts';
import type { OsdMap } from '../status/ceph-output.ts';
import { backendOf, withDiskLock } from './backends.ts';
import {
  type CrushNode,
  hostOf,
  inTask,
  osdDaemon,
  readCrushTree,
  readOsdMap,
  requireOsd,
} from './osd-map.ts';
import { eraseOsd, purgeOsd, stopOsdForGood } from './remove.ts';
import { forgetReplacement } from './replacement-record.ts';

export interface DestroyParams {
  readonly osdid: number;
  readonly cleanup?: boolean | undefined;
  readonly override?: boolean | undefined;
}

interface Target {
  /** A leftover has volumes on this node, but the cluster no longer knows it. */
  readonly kind: 'local' | 'remote' | 'leftover';
  readonly uuid: string;
  readonly host?: CrushNode | undefined;
  /** True if the cluster has no other OSD. */
  readonly isLast?: boolean;
  /** True if the OSD belongs to this node, but its data volume was not found. */
  readonly isDiskMissing?: boolean;
}

export async function checkOsdDestruction(services: CephServices, params: DestroyParams): Promise<void> {
  requireCeph(services);
  // The queries run in parallel to limit the response time. The refusal of `findTarget` is the more precise one.
  const safety = askCeph(services, params);
  safety.catch(() => {});
  const target = await findTarget(services, params);
  if (target.kind !== 'leftover') await safety;
}

const askCeph = (services: CephServices, { osdid, override = false }: DestroyParams, task?: CephTask) =>
  assertSafe(services, { action: 'destroy', daemons: [osdDaemon(osdid)], override }, task);

export async function destroyOsd(
  services: CephServices,
  params: DestroyParams,
  task: CephTask,
): Promise<void> {
  const { osdid: id, cleanup = false } = params;
  requireCeph(services);
  await withDiskLock(services, task.signal, async () => {
    const target = await withCephLock(services, task.signal, async (assertHeld) => {
      const found = await findTarget(services, params, inTask(task.signal));
      if (found.kind !== 'leftover') await askCeph(services, params, task);
      else
        task.warn(
          msg`[ceph.osdLeftoverOverride] ${task.user} erases the disks of the former osd.${id} without a check of their content`,
        );
      if (found.kind !== 'remote') await stopOsdForGood(id, task);
      assertHeld();
      if (found.kind !== 'leftover') await purgeOsd(services, id, task);
      if (found.isLast)
        await removeManagerPool(services, task).catch((error: unknown) => task.warn(textOf(error)));
      if (found.kind === 'remote' && found.host?.children?.length === 1) await removeHost(found.host, task);
      return found;
    });
    await forgetReplacement(services.store, id, target.uuid, task.user);
    if (target.isDiskMissing)
      task.warn(msg`[ceph.osdDiskMissing] The disk of osd.${id} was not found, so it was not erased`);
    if (target.kind !== 'remote') return eraseOsd(services, target.uuid, cleanup, task);
    if (target.host)
      task.log(
        msg`[ceph.osdRemoteNotErased] The disks on node '${target.host.name}' were not erased. If the node returns, destroy osd.${id} there too`,
      );
  });
}

/** The pool has lost its last copy, and would keep Ceph unhealthy on later OSDs. The manager creates it again. */
async function removeManagerPool({ store }: CephServices, task: CephTask): Promise<void> {
  const map = await cephQuery<OsdMap>(['osd', 'dump'], inTask(task.signal));
  for (const name of disposablePools(store, map)) await deletePool(task, name);
}

async function removeHost({ name }: CrushNode, task: CephTask): Promise<void> {
  await cephChange(['osd', 'crush', 'remove', name]);
  task.log(msg`[ceph.osdHostRemoved] removed the empty host '${name}' from the CRUSH map`);
}

/** Throws if the OSD is not in a state in which it can be destroyed through this node. */
async function findTarget(
  services: CephServices,
  { osdid: id, override }: DestroyParams,
  options?: CephOptions,
): Promise<Target> {
  const [map, tree, local] = await Promise.all([
    readOsdMap(options),
    readCrushTree(options),
    backendOf(services).list(),
  ]);
  const host = hostOf(tree, id);
  const mapped = map.osds.find(({ osd }) => osd === id);
  const isLocal = host?.name === services.settings.node || local.some(({ uuid }) => uuid === mapped?.uuid);
  const leftover = isLocal ? undefined : local.find((osd) => osd.id === id && osd.clusterFsid === map.fsid);
  // Ceph reuses IDs. An override that is meant for one of the two OSDs must not destroy the other.
  if (leftover && mapped && !mapped.up)
    throw new RyokanError(
      'state',
      msg`[ceph.osdAmbiguous] osd.${id} is down on another node, and this node has the disks of a former OSD with the same ID. Start osd.${id}, or destroy it through another node`,
    );
  if (leftover && override) return { kind: 'leftover', uuid: leftover.uuid };
  if (leftover)
    throw new RyokanError(
      'state',
      msg`[ceph.osdLeftover] this node has the disks of a former osd.${id}. Ceph no longer knows that OSD and cannot confirm that its data exists elsewhere. If all pools are healthy, root@pam can erase the disks with 'override'`,
    );
  const osd = requireOsd(map, id);
  // Clients match on the start of these messages.
  if (osd.in)
    throw new RyokanError('state', msg`[ceph.osdStillIn] osd is in use (in == 1). Mark osd.${id} out first`);
  if (osd.up)
    throw new RyokanError(
      'state',
      msg`[ceph.osdStillUp] osd is still running (up == 1). Stop osd.${id} first`,
    );
  if (!isLocal && host && (await isOnline(services, host.name))) throw onOtherNode(id, host.name);
  return {
    kind: isLocal ? 'local' : 'remote',
    uuid: osd.uuid,
    host,
    isLast: map.osds.length === 1,
    isDiskMissing: isLocal && !local.some(({ uuid, devices }) => uuid === osd.uuid && devices.block),
  };
}

export const onOtherNode = (id: number, node: string): RyokanError =>
  new RyokanError(
    'state',
    msg`[ceph.osdOtherNode] osd.${id} belongs to node '${node}'. Send the request to that node`,
  );

/** Mistaking a slow node for a dead one does no harm: its disks are just not erased. */
async function isOnline(services: CephServices, node: string): Promise<boolean> {
  const signal = withTimeLimit(new AbortController().signal, 2000);
  return clusterClient(services, { signal })
    .getOnce(node, version, {})
    .then(
      () => true,
      () => false,
    );
}
