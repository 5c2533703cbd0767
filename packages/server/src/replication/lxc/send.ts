/**
 * Source side of container replication. It sends the file trees from temporary storage snapshots, so that
 * they are consistent. Data that the target already has is not sent again.
 */
import { randomBytes } from 'node:crypto';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { readGuest } from '../../guests/core/guest-store.ts';
import { mountOf } from '../../guests/lxc/copy/fill-volume.ts';
import { withPointInTime } from '../../guests/lxc/copy/point-in-time.ts';
import { sendTree } from '../../guests/lxc/copy/rsync.ts';
import { isRunning } from '../../guests/lxc/lifecycle/process.ts';
import { assertContainerSupportsSnapshots } from '../../guests/lxc/snapshot/operations.ts';
import { MountNamespace } from '../../guests/lxc/volumes/mount-namespace.ts';
import { containerVolumes } from '../../guests/lxc/volumes/task-mount.ts';
import { openStream, type StreamAddress } from '../../storage/streams/node-stream.ts';
import type { TaskContext } from '../../tasks/task.ts';
import {
  startTargetTask,
  type TargetTask,
  waitForTargetEndpoint,
  waitForTargetTask,
} from '../../transfer/target-task.ts';
import { ByteReader } from '../../util/byte-reader.ts';
import type { ReplicationJob, ReplicationState } from '../jobs.ts';
import { readLine } from '../lines.ts';
import { olderNodeError, type SyncResult } from '../qemu/send.ts';
import { replicatedGuest } from '../source/volumes.ts';
import type { ReplicaOffer, ReplicaVolume } from '../target/receive.ts';
import { hasDisk, isSameReplicaSnapshot } from '../target/snapshots.ts';
import type { TreesGreeting } from './receive.ts';

/** Name of the temporary volume snapshots that the run reads from. */
const tempSnapshotName = 'replication';

/** Replicates a container. The caller must hold the guest lock. */
export async function sendContainer(
  services: GuestServices,
  job: ReplicationJob,
  state: ReplicationState,
  network: string | undefined,
  task: TaskContext,
): Promise<SyncResult> {
  const { id, vmid, target } = job;
  const { properties } = readGuest(services.store, 'lxc', services.settings.node, vmid).file;
  const { volumes, snapshots } = await replicatedGuest(services, 'lxc', vmid, job.removal !== undefined);
  const offer: ReplicaOffer = {
    vmid,
    volumes,
    snapshots,
    hadGuest: state.formerNode === target,
    isContainer: true,
    ...(network === undefined ? {} : { network }),
  };
  const path = `/nodes/${target}/replication/${id}/arrival`;
  const targetTask: TargetTask = { services, target, path, task };
  const upid = await startTargetTask(targetTask, offer);
  const { host, port = 0, key = '' } = await waitForTargetEndpoint(targetTask, upid);
  const address = { host, port, key };
  const control = await openStream(address, task.signal);
  let lastSync = Math.floor(Date.now() / 1000);
  try {
    const input = new ByteReader(control);
    const greeting = await readLine(input);
    if (!greeting.startsWith('{') && job.removal !== undefined) throw olderNodeError(target);
    // Nodes on older releases do not accept snapshots, so treat them all as already present.
    const known = greeting.startsWith('{') ? (JSON.parse(greeting) as TreesGreeting).snapshots : snapshots;
    const send = (sent: readonly ReplicaVolume[], snapshot?: string) =>
      sendTrees(services, job, sent, address, snapshot, task);
    for (const snapshot of snapshots) {
      if (known.some((existing) => isSameReplicaSnapshot(existing, snapshot))) continue;
      const sent = volumes.filter(({ volid }) => hasDisk(snapshot, volid));
      await send(sent, snapshot.name);
      control.write(`${JSON.stringify(snapshot)}\n`);
      await readLine(input);
    }
    const attached = new Set(containerVolumes(properties).map(({ key }) => key));
    const mounted = volumes.filter(({ key }) => attached.has(key));
    // Volumes that only snapshots refer to are never written, so they need no temporary snapshot.
    await send(volumes.filter((volume) => !mounted.includes(volume)));
    if (isRunning(services.paths, vmid)) {
      await assertContainerSupportsSnapshots(services, properties);
      lastSync = Math.floor(Date.now() / 1000);
      await withPointInTime(services, vmid, tempSnapshotName, mounted, task, (tempSnapshot) =>
        send(mounted, tempSnapshot),
      );
    } else await send(mounted);
    control.write(`${randomBytes(16).toString('hex')}\n`);
    await waitForTargetTask(targetTask, upid);
  } finally {
    control.destroy();
  }
  return { lastSync, volumes: volumes.map(({ volid }) => volid) };
}

async function sendTrees(
  services: GuestServices,
  { rate }: ReplicationJob,
  volumes: readonly ReplicaVolume[],
  address: StreamAddress,
  snapshot: string | undefined,
  task: TaskContext,
): Promise<void> {
  const { storage, paths } = services;
  const namespace = await MountNamespace.open([], paths.lxcRun);
  try {
    for (const [number, { key, volid, format }] of volumes.entries()) {
      const source =
        snapshot === undefined
          ? await storage.path(volid)
          : String((await storage.imageSource(volid, snapshot)).source.filename);
      const folder = namespace.folder(key);
      const access = snapshot === undefined ? 'rw' : 'ro';
      await namespace.mount([...(await mountOf(format, source, access)), folder]);
      const connection = await openStream(address, task.signal);
      const tree = { namespace: namespace.pid, folder, key, isInUse: false };
      const options = {
        signal: task.signal,
        rateLimit: rate === undefined ? undefined : rate * 1024 ** 2,
        onProgress: (fraction: number) => task.progress((number + fraction) / volumes.length, key),
      };
      try {
        await sendTree(connection, tree, options);
      } finally {
        connection.destroy();
        await namespace.unmount(folder);
      }
      const state = snapshot === undefined || snapshot === tempSnapshotName ? volid : `${volid}@${snapshot}`;
      task.log(msg('migration.copied')`copied '${state}'`);
    }
  } finally {
    namespace.close();
  }
}
