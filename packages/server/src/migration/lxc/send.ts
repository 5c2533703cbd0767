/**
 * Source side of a container migration. Copies the files while the container is running, shuts it down and
 * sends the remaining changes. The target node then starts it.
 */
import { randomBytes } from 'node:crypto';
import { statSync } from 'node:fs';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { callNode } from '../../cluster/rpc/node-calls.ts';
import { guestLock } from '../../guests/core/guest-lock.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { mountOf } from '../../guests/lxc/copy/fill-volume.ts';
import { flushTree, type SentTree, sendTree } from '../../guests/lxc/copy/rsync.ts';
import { stagePath } from '../../guests/lxc/host-input.ts';
import { shutDown } from '../../guests/lxc/lifecycle/power.ts';
import { monitorProcess } from '../../guests/lxc/lifecycle/process.ts';
import { waitForImageUnmount } from '../../guests/lxc/volumes/foreign-use.ts';
import { MountNamespace } from '../../guests/lxc/volumes/mount-namespace.ts';
import type { MustWait } from '../../host/process/pause-when-full.ts';
import type { ReplicationJob } from '../../replication/jobs.ts';
import { becomeReplica } from '../../replication/target/replica.ts';
import { openStream } from '../../storage/streams/node-stream.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { targetMustWait } from '../../transfer/target-space.ts';
import {
  startTargetTask,
  type TargetTask,
  waitForTargetEndpoint,
  waitForTargetTask,
} from '../../transfer/target-task.ts';
import { lockForMigration } from '../handover.ts';
import type { TargetEndpoint } from '../qemu/offer.ts';
import { removeSourceVolumes, waitForConfigHandover } from '../qemu/source-cleanup.ts';
import { settleContainerUndo } from '../undo-names.ts';
import type { ContainerOffer } from './offer.ts';
import {
  type ContainerMigrationRequest,
  type MovingTree,
  planContainerMigration,
  usedVolumes,
} from './plan.ts';

export interface ContainerMigrationOptions extends ContainerMigrationRequest {
  /** Shutdown timeout in seconds, after which the container is killed. */
  readonly timeout: number;
  readonly network?: string | undefined;
  /** Rate limit in bytes per second, or undefined if unlimited. */
  readonly rateLimit?: number | undefined;
  /**
   * Replication job to the target node, and a function that updates the replica. `update` is called with the
   * container's lock held.
   */
  readonly replication?: { readonly job: ReplicationJob; update(): Promise<void> } | undefined;
}

/**
 * If a sync pass of the running container takes longer than this, another pass follows to reduce the
 * downtime.
 */
const resyncThresholdMs = 10_000;
const maxSyncPasses = 4;

export async function migrateContainer(
  services: GuestServices,
  options: ContainerMigrationOptions,
  task: TaskContext,
): Promise<void> {
  const { vmid, target, replication } = options;
  await guestLock(services, 'lxc', vmid, task, async () => {
    const { running, volumes, replicas } = await planContainerMigration(services, options);
    const volids = volumes.map(({ volid }) => volid);
    task.undo(settleContainerUndo, { vmid, running: running ? 1 : 0, volids: volids.join(' ') });
    const guest = await lockForMigration(services, 'lxc', vmid, task.user);
    const offer: ContainerOffer = {
      source: services.settings.node,
      digest: guest.digest,
      volumes,
      restart: running,
      ...(options.network === undefined ? {} : { network: options.network }),
      ...(replication ? { replication: replication.job.id } : {}),
    };
    const path = `/nodes/${target}/lxc/${vmid}/arrival`;
    const targetTask: TargetTask = { services, target, path, task };
    const upid = await startTargetTask(targetTask, offer);
    task.log(msg('migration.preparesContainer')`node '${target}' is preparing CT ${vmid}: ${upid}`);
    const endpoint = await waitForTargetEndpoint(targetTask, upid);
    const mustWait = targetMustWait(
      targetTask,
      volumes.map(({ storage }) => storage),
    );
    const sending = { services, options, volumes, endpoint, mustWait, task };
    if (running) {
      await replication?.update();
      await sendWhileRunning(sending);
    }
    const begin = performance.now();
    if (running) {
      await shutDown(services, vmid, { timeout: options.timeout, forceStop: true }, task);
      for (const { volid } of usedVolumes(guest.file)) await releaseImage(services, volid);
    }
    await replication?.update();
    await sendStopped(sending);
    await callNode(services, target, { method: 'DELETE', path }, task.signal);
    await waitForTargetTask(targetTask, upid);
    const interruption = Math.round(performance.now() - begin);
    if (running) task.log(msg('migration.interruption')`the container was down for ${interruption} ms`);
    await waitForConfigHandover(services, guest);
    task.keep();
    const isOver = replication?.job.removal !== undefined;
    if (replication && !isOver)
      await becomeReplica(services, replication.job, randomBytes(16).toString('hex'), {
        file: guest.file,
        volids: replicas,
      });
    await removeSourceVolumes(services, isOver ? [...volids, ...replicas] : volids, task);
    task.log(msg('migration.containerMoved')`CT ${vmid} is on node '${target}'`);
  });
}

async function releaseImage({ storage }: GuestServices, volid: string): Promise<void> {
  const path = await storage.path(volid);
  if (statSync(path, { throwIfNoEntry: false })?.isFile()) await waitForImageUnmount(path);
}

interface SendContext {
  readonly services: GuestServices;
  readonly options: ContainerMigrationOptions;
  readonly volumes: readonly MovingTree[];
  readonly endpoint: TargetEndpoint;
  readonly mustWait: MustWait;
  readonly task: TaskContext;
}

/**
 * Syncs the volumes from the running container's mounts. Unused and pending volumes are sent after the
 * shutdown.
 */
async function sendWhileRunning(sending: SendContext): Promise<void> {
  const { services, options, volumes, task } = sending;
  const mounted = volumes.filter(({ key }) => !key.startsWith('unused'));
  if (mounted.length === 0) return;
  for (let copies = 1; copies <= maxSyncPasses; copies++) {
    const begin = performance.now();
    for (const volume of mounted) {
      const monitor = monitorProcess(services.paths, options.vmid);
      // The container has exited on its own.
      if (!monitor) return;
      const place = { namespace: monitor.pid, folder: stagePath(volume.key) };
      // Flush first. Changes made in memory get their mtime at writeback, and only after that does a further
      // change update the mtime again.
      await flushTree(place);
      await send(sending, volume, { ...place, isInUse: true });
    }
    const elapsedMs = performance.now() - begin;
    task.log(
      msg(
        'migration.copiedRunning',
      )`copied the files of the running container in ${Math.round(elapsedMs / 1000)} s`,
    );
    if (elapsedMs < resyncThresholdMs) return;
  }
}

async function sendStopped(sending: SendContext): Promise<void> {
  const { services, volumes, task } = sending;
  if (volumes.length === 0) return;
  const namespace = await MountNamespace.open([], services.paths.lxcRun);
  try {
    for (const volume of volumes) {
      const folder = namespace.folder(volume.key);
      const path = await services.storage.path(volume.volid);
      await namespace.mount([...(await mountOf(volume.format, path, 'rw')), folder]);
      try {
        await send(sending, volume, { namespace: namespace.pid, folder, isInUse: false });
      } finally {
        await namespace.unmount(folder);
      }
      task.log(msg('migration.copied')`copied '${volume.volid}'`);
    }
  } finally {
    namespace.close();
  }
}

async function send(
  { volumes, endpoint, mustWait, options, task }: SendContext,
  { key, volid }: MovingTree,
  place: Omit<SentTree, 'key'>,
): Promise<void> {
  const { host, port = 0, key: secret = '' } = endpoint;
  const connection = await openStream({ host, port, key: secret }, task.signal);
  const done = volumes.findIndex((volume) => volume.key === key);
  const note = msg('migration.copying')`copying '${parseVolumeId(volid).name}'`;
  try {
    await sendTree(
      connection,
      { ...place, key },
      {
        signal: task.signal,
        mustWait,
        rateLimit: options.rateLimit,
        onProgress: (fraction) => task.progress((done + fraction) / volumes.length, note),
      },
    );
  } finally {
    connection.destroy();
  }
}
