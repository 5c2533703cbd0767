/**
 * Source side of a container migration. Copies the files while the container is running, shuts it down and
 * sends the remaining changes. The target node then starts it.
 */

import { randomBytes } from 'node:crypto';
import { lxcVolumesSent } from '@ryokan/api/methods/migration/lxc-migration.ts';
import { lxcVolumeKeys } from '@ryokan/api/schema/lxc-config.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { holdRunningShare } from '../../guests/core/quota/restart.ts';
import { awaitsRestart } from '../../guests/lxc/application/exit.ts';
import { forEachMountedTree, updateMountedTree } from '../../guests/lxc/copy/tree-transfer.ts';
import { stagePath } from '../../guests/lxc/host-input.ts';
import { monitorProcess } from '../../guests/lxc/lifecycle/process.ts';
import { waitForImageUnmount } from '../../guests/lxc/volumes/foreign-use.ts';
import { shutdownTimeoutOf } from '../../guests/startup-order.ts';
import type { MustWait } from '../../host/process/pause-when-full.ts';
import { usedVolumes } from '../../placement/lxc/volumes.ts';
import { replicationState } from '../../replication/jobs.ts';
import type { SentTree } from '../../storage/copy/files/nodes/tree-sender.ts';
import { flushTree } from '../../storage/copy/files/tree-place.ts';
import type { StreamAddress } from '../../storage/copy/streams/node-stream.ts';
import { catchUp } from '../../transfer/catch-up.ts';
import { streamAddressOf } from '../../transfer/endpoint.ts';
import { targetMustWait } from '../../transfer/target-space.ts';
import {
  startTargetTask,
  targetClient,
  waitForTargetEndpoint,
  waitForTargetTask,
} from '../../transfer/target-task.ts';
import { lockForMigration } from '../handover.ts';
import { SourceVolumesUndo } from '../left-volumes.ts';
import { departingVolumes, releaseSource } from '../release.ts';
import { updateReplica } from '../replica.ts';
import { defaultShutdownTimeoutSeconds } from '../request.ts';
import { withoutLeftBehind } from '../storages.ts';
import type { OutgoingMigration } from '../strategy.ts';
import { settleContainerUndo } from '../undo-names.ts';
import { mountedSharedVolumes } from './mounted-volumes.ts';
import type { ContainerOffer } from './offer.ts';
import { type MovingTree, planContainerMigration } from './plan.ts';

/**
 * If a sync pass of the running container takes longer than this, another pass follows to reduce the
 * downtime.
 */
const resyncThresholdMs = 10_000;

export async function sendContainer(migration: OutgoingMigration): Promise<void> {
  const { services, guest, request, replica, target, task } = migration;
  const { vmid, network } = request;
  const timeout =
    request.shutdownTimeoutSeconds ?? shutdownTimeoutOf(services.store, vmid, defaultShutdownTimeoutSeconds);
  const { running, volumes: planned, replicas } = await planContainerMigration(migration);
  const volumes = await Promise.all(
    planned.map(async (tree) => ({
      ...tree,
      room: tree.size || (await guest.driver.volumes.requiredImageSize(services, tree.volid)),
    })),
  );
  const volids = volumes.map(({ volid }) => volid);
  if (running) holdRunningShare(services, vmid, { wasRunning: true });
  const sources = { copied: volids, replicated: replicas };
  const volumesUndo = new SourceVolumesUndo(task, 'lxc', vmid, departingVolumes(migration, sources));
  task.undo(settleContainerUndo, { vmid, running: running ? 1 : 0 });
  const origin = await lockForMigration(services, 'lxc', vmid, task.user);
  const offer: ContainerOffer = {
    source: services.settings.node,
    digest: origin.textHash,
    volumes,
    restart: running,
    awaitsRestart: awaitsRestart(services, vmid),
    ...(network === undefined ? {} : { network }),
    ...(replica ? { replication: replica.job.id } : {}),
  };
  // The replica comes first. The target gives the other volumes the first free names, which the replica may need.
  if (running || volumes.length > 0) await updateReplica(migration);
  const upid = await startTargetTask(migration, offer);
  volumesUndo.setTargetTask(upid);
  task.log(msg`[migration.preparesContainer] node '${target}' is preparing CT ${vmid}: ${upid}`);
  const address = streamAddressOf(await waitForTargetEndpoint(migration, upid));
  const mustWait = targetMustWait(
    migration,
    volumes.map(({ storage }) => storage),
  );
  const sending: SendContext = { ...migration, volumes, address, mustWait };
  const firstPass = running ? Math.floor(Date.now() / 1000) : 0;
  if (running) await sendWhileRunning(sending);
  const begin = performance.now();
  if (running) {
    await guest.shutdown({ timeout, forceStop: true, warnIfForced: true });
    const present = await withoutLeftBehind(services, guest, usedVolumes(origin.file));
    for (const { volid } of present) await waitForImageUnmount(await services.storage.path(volid));
  } else {
    for (const image of await mountedSharedVolumes(services, vmid, origin.file))
      await waitForImageUnmount(image);
  }
  await updateReplica(migration);
  // The local volumes stay at the point in time of that run, which names their sync points.
  const moment =
    (replica && replicationState(services.store, replica.job.id).moment) ?? randomBytes(16).toString('hex');
  await sendStopped(sending, firstPass);
  await targetClient(migration).send(target, lxcVolumesSent, { node: target, vmid });
  await waitForTargetTask(migration, upid);
  const interruption = Math.round(performance.now() - begin);
  if (running) task.log(msg`[migration.interruption] the container was down for ${interruption} ms`);
  await releaseSource(migration, origin, { ...sources, moment }, volumesUndo);
  task.log(msg`[migration.containerMoved] CT ${vmid} is on node '${target}'`);
}

interface SendContext extends OutgoingMigration {
  readonly volumes: readonly MovingTree[];
  readonly address: StreamAddress;
  readonly mustWait: MustWait;
}

/**
 * Syncs the volumes from the running container's mounts. Unused and pending volumes are sent after the
 * shutdown.
 */
async function sendWhileRunning(sending: SendContext): Promise<void> {
  const { services, guest, volumes, task } = sending;
  const mounted = volumes.filter(({ key }) => lxcVolumeKeys.some((mount) => mount === key));
  if (mounted.length === 0) return;
  await catchUp(resyncThresholdMs, async () => {
    const begin = performance.now();
    for (const volume of mounted) {
      const monitor = monitorProcess(services.paths, guest.vmid);
      // The container has exited on its own.
      if (!monitor) return false;
      const place = { namespace: monitor.pid, folder: stagePath(volume.key) };
      // Flush before syncing. A change made in memory gets its mtime at writeback. Until that writeback,
      // further changes do not update the mtime.
      await flushTree(place);
      await send(sending, volume, { ...place, key: volume.key, isInUse: true });
    }
    const elapsedMs = performance.now() - begin;
    task.log(
      msg`[migration.copiedRunning] copied the files of the running container in ${Math.round(elapsedMs / 1000)} s`,
    );
    return true;
  });
}

async function sendStopped(sending: SendContext, since: number): Promise<void> {
  const { services, volumes, task } = sending;
  await forEachMountedTree(services, volumes, undefined, async (tree, volume) => {
    await send(sending, volume, tree, since);
    task.log(msg`[migration.copied] copied '${volume.volid}'`);
  });
}

function send(
  { volumes, address, mustWait, rateLimit, task }: SendContext,
  volume: MovingTree,
  tree: SentTree,
  since = 0,
): Promise<void> {
  const done = volumes.indexOf(volume);
  const note = msg`[migration.copying] copying '${parseVolumeId(volume.volid).name}'`;
  return updateMountedTree(address, tree, since, {
    signal: task.signal,
    mustWait,
    rateLimit,
    onProgress: (fraction) => task.progress((done + fraction) / volumes.length, note),
  });
}
