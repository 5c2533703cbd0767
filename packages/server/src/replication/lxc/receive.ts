/**
 * Target side of container replication. Synchronizes the replica's file trees with the source's trees at one
 * point in time.
 */

import type { Server, TLSSocket } from 'node:tls';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { withTreeReceiver } from '../../guests/lxc/copy/tree-transfer.ts';
import { growUnmounted } from '../../guests/lxc/volumes/file-system.ts';
import { initEmptyVolume } from '../../guests/lxc/volumes/volumes.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { ReplicaSnapshot } from '../../transfer/increment/format.ts';
import { readLine } from '../../transfer/increment/lines.ts';
import { ByteReader } from '../../util/byte-reader.ts';
import type { ReplicaVolume } from '../protocol.ts';
import type { IncomingReplica } from '../strategy.ts';
import { mergeIncrement, withPointInTime, writeReplica } from '../target/replica.ts';
import { takeReplicaSnapshot } from '../target/snapshots.ts';
import { withSource } from '../target/source-connection.ts';
import {
  createReplicaCheckpoint,
  removeReplicaCheckpoint,
  supportsReplicaCheckpoint,
} from '../target/tree-snapshots.ts';
import type { StreamHeader, TreesGreeting, TreesPlan } from './protocol.ts';
import { describeReplica, receiveStream } from './stream-receiver.ts';
import { removeSyncPoints } from './sync-points.ts';

/**
 * Receives a container's file trees. The source keeps a control connection open for the whole run. Whenever
 * all trees match a snapshot, the source announces that snapshot on the control connection. At the end, the
 * source sends the ID of the point in time that the trees match.
 */
export async function receiveTrees(incoming: IncomingReplica): Promise<void> {
  const { services, job, offer, replica, fresh, task } = incoming;
  for (const { volid } of offer.volumes) await assertCheckpointSupported(services, volid);
  for (const volume of offer.volumes) await prepareTree(services, volume, fresh.includes(volume.key), task);
  for (const volid of replica.unfinished ?? []) await removeSyncPoints(services, volid, () => true);
  const greeting: TreesGreeting = {
    snapshots: replica.snapshots ?? [],
    replica: await describeReplica(incoming),
  };
  await createReplicaCheckpoint(services, job, replica);
  await writeReplica(services.paths, job, { ...replica, trees: 'syncing' });
  try {
    const { snapshots } = offer;
    const { moment, streamed } = await withSource(incoming, (control, server) =>
      receiveUpToPointInTime(incoming, server, control, greeting),
    );
    await writeReplica(services.paths, job, {
      ...withPointInTime(replica, { moment, snapshots }),
      trees: 'whole',
    });
    await removeReplicaCheckpoint(services, job, replica.volumes);
    for (const { volid } of offer.volumes)
      await removeSyncPoints(services, volid, (point) => !streamed[volid]?.includes(point)).catch(
        (error: unknown) => task.warn(textOf(error)),
      );
  } catch (error) {
    await mergeIncrement(services, job, task);
    throw error;
  }
}

async function assertCheckpointSupported(services: GuestServices, volid: string): Promise<void> {
  if (await supportsReplicaCheckpoint(services, volid)) return;
  throw new RyokanError(
    'unsupported',
    msg`[replication.noStates] '${volid}' is on a storage without snapshots. Containers can be replicated between storages with snapshots, such as btrfs, ZFS, LVM-thin and Ceph`,
  );
}

/** Grows a volume that is too small, and creates a file system on a new one. */
async function prepareTree(
  { storage }: GuestServices,
  { volid, format, size }: ReplicaVolume,
  isFresh: boolean,
  task: TaskContext,
): Promise<void> {
  const present = size > 0 ? (await storage.info(volid)).size : 0;
  // A new volume has the size of its oldest snapshot, or none on a storage without quotas.
  const isLarger = present < size && (!isFresh || present > 0);
  if (isLarger) await storage.resize(volid, size);
  if (format !== 'raw') return;
  if (isFresh) await initEmptyVolume({ storage }, volid, 'raw', []);
  else if (isLarger) await growUnmounted(await storage.path(volid), task);
}

/**
 * Receives trees and takes snapshots in between, until the source sends the final point-in-time ID. Returns
 * that ID and the source's plan.
 */
async function receiveUpToPointInTime(
  incoming: IncomingReplica,
  server: Server,
  control: TLSSocket,
  greeting: TreesGreeting,
): Promise<TreesPlan & { readonly moment: string }> {
  const { services, offer, task } = incoming;
  const input = new ByteReader(control);
  control.write(`${JSON.stringify(greeting)}\n`);
  const plan = JSON.parse(await readLine(input)) as TreesPlan;
  let response = 'ready';
  const copied = offer.volumes.filter(({ volid }) => !(volid in plan.streamed));
  const receiveState = async (): Promise<ReplicaSnapshot | string> => {
    control.write(`${response}\n`);
    for (;;) {
      const line = await readLine(input);
      if (!line.startsWith('{')) return line;
      const announced = JSON.parse(line) as ReplicaSnapshot | StreamHeader;
      if (!('step' in announced)) return announced;
      await receiveStream(incoming, announced, control, input);
    }
  };
  for (;;) {
    const state = await (copied.length === 0
      ? receiveState()
      : withTreeReceiver(services, server, copied, task.signal, (drain) => receiveState().finally(drain)));
    if (typeof state === 'string') return { ...plan, moment: state };
    await takeReplicaSnapshot(services, state);
    response = 'taken';
  }
}
